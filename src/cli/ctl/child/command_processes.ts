/** Finds and stops the processes of a command that `lock` runs. */

import { Buffer } from "node:buffer";
import { execFileSync, spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { attempt } from "../../../base/errors/attempt.ts";
import { timerDelay } from "../../../base/time/timers.ts";
import { ignoresSignal } from "../../../io/system/mod.ts";

const POLL_MS = 50;
/** Limits the search for processes that were started during the previous search. */
const FREEZE_ROUNDS_MAX = 100;

/**
 * The command shares the process group of `lock`, in order to keep the terminal, so the group cannot be signaled. Its
 * processes are the descendants of the first one, and on Linux of the guard, which adopts those whose parent has ended.
 * In case the guard was killed or is no subreaper, they also include all that have the lock's key in their environment.
 */
export class CommandProcesses {
  #pids: readonly number[] = [];
  /** The processes that were in the process group of this process at the last `update`. */
  #inGroup: ReadonlySet<number> = new Set();
  readonly #variable: Buffer;
  readonly #reaperPid: number | undefined;

  /**
   * `key` is the value of ETCD_LOCK_KEY. It contains the lease's ID, so no other command has it. `reaperPid` is the guard,
   * if that is the command's parent.
   */
  constructor(key: Uint8Array, reaperPid: number | undefined) {
    this.#reaperPid = reaperPid;
    this.#variable = Buffer.concat([Buffer.from("ETCD_LOCK_KEY="), key, Buffer.of(0)]);
  }

  onStarted(pid: number): void {
    this.#pids = [...this.#pids, pid];
  }

  /** Finds the processes that run now, and remembers them for the time when their parents have ended. */
  update(): readonly number[] {
    const running = attempt(() => processTable().filter(({ state }) => !state.startsWith("Z")));
    if (running === undefined) return this.#pids = this.#pids.filter((pid) => attempt(() => process.kill(pid, 0)));
    const known = running.filter(({ pid, parent }) =>
      parent === this.#reaperPid || this.#pids.includes(pid) || this.#hasVariable(pid)
    );
    const tree = new Set(known.map(({ pid }) => pid));
    for (const member of tree) for (const { pid, parent } of running) if (parent === member) tree.add(pid);
    this.#pids = [...tree];
    const ownGroup = running.find(({ pid }) => pid === process.pid)?.group;
    this.#inGroup = new Set(running.filter(({ group }) => group === ownGroup).map(({ pid }) => pid));
    return this.#pids;
  }

  /** Whether a signal to this process's group reaches `pid`. Programs such as `timeout` leave the group. */
  sharesGroup(pid: number): boolean {
    return this.#inGroup.has(pid);
  }

  /** Waits until no process runs, or until the `performance.now()` time `untilMs`. */
  async untilEnded(untilMs = Infinity): Promise<void> {
    while (this.update().length > 0 && performance.now() < untilMs) {
      await delay(timerDelay(Math.min(POLL_MS, untilMs - performance.now())));
    }
  }

  /** Sends SIGTERM to all processes, and kills those that still run after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    if (process.platform !== "win32") {
      const untilMs = performance.now() + graceMs;
      signalAll(this.update(), "SIGTERM");
      await this.untilEnded(untilMs);
    }
    this.kill();
  }

  /** Freezes the processes first, so that none starts a child that the search has missed. */
  kill(): void {
    if (process.platform === "win32") {
      for (const pid of this.#pids) spawnSync("taskkill", ["/T", "/F", "/PID", String(pid)]);
      return;
    }
    const frozen = new Set<number>();
    for (let round = 0; round < FREEZE_ROUNDS_MAX; round++) {
      const found = this.update().filter((pid) => !frozen.has(pid));
      if (found.length === 0) break;
      signalAll(found, "SIGSTOP");
      for (const pid of found) frozen.add(pid);
    }
    signalAll([...frozen], "SIGKILL");
  }

  #hasVariable(pid: number): boolean {
    return attempt(() => readFileSync(`/proc/${pid}/environ`).includes(this.#variable)) === true;
  }
}

/** Whether the process ignores `signal`. Only Linux tells, so this is true elsewhere. */
export function mayIgnore(pid: number, signal: NodeJS.Signals): boolean {
  return ignoresSignal(pid, signal) ?? true;
}

export function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  // A process may have exited, or belong to another user.
  for (const pid of pids) attempt(() => process.kill(pid, signal));
}

interface ProcessRow {
  readonly pid: number;
  readonly state: string;
  readonly parent: number;
  readonly group: number;
}

function processTable(): ProcessRow[] {
  const rowOf = ([pid, state, parent, group]: string[]): ProcessRow => ({
    pid: Number(pid),
    state,
    parent: Number(parent),
    group: Number(group),
  });
  if (process.platform !== "linux") {
    const lines = execFileSync("ps", ["-A", "-o", "pid=,state=,ppid=,pgid="], { encoding: "utf8" }).trim().split("\n");
    return lines.map((line) => rowOf(line.trim().split(/\s+/)));
  }
  return readdirSync("/proc").filter((name) => /^\d+$/.test(name)).flatMap((pid) => {
    const stat = attempt(() => readFileSync(`/proc/${pid}/stat`, "latin1"));
    return stat === undefined ? [] : rowOf([pid, ...stat.replace(/^.*\) /s, "").split(" ", 3)]);
  });
}
