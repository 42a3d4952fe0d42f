/**
 * Runs a member's archiver as a child process, so that its failures do not affect the member, and restarts it whenever
 * it exits. The member responds to the archiver's status request about once a second, and writes a copy of its database
 * when the archiver asks for one.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { statSync } from "node:fs";
import type { ArchiverMetrics } from "../../backup/mod.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { Backoff } from "../../base/time/backoff.ts";
import {
  BACKUP_LAST_ROUND_MS,
  BACKUP_POLL_MS,
  BACKUP_RETRY_MS,
  BACKUP_RETRY_MS_MAX,
  FILE_READ_SIZE,
} from "../../base/limits.ts";
import { within } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { ownCommand, systemClock, systemDisk } from "../../io/system/mod.ts";
import { TaskGroup } from "../../io/tasks.ts";
import type { Member } from "../../member/mod.ts";
import type { Metric } from "../../observability/prometheus/mod.ts";
import { type FromArchiver, type MemberResponse, receive, send } from "./channel.ts";
import { backupMetrics } from "./metrics.ts";
import type { BackupSettings } from "../../config/mod.ts";

export interface SupervisorParts {
  readonly settings: BackupSettings;
  readonly dataDirectory: string;
  /** Empty if the WAL is inside the data directory. */
  readonly walDirectory: string;
  readonly member: Member;
  readonly log: Logger;
}

/** An archiver that has sent no statistics for this many times BACKUP_POLL_MS counts as unresponsive. */
const OLD_ROUNDS = 5;
/** An archiver that has not exited this long after it was asked to is killed. */
const STOP_MS = BACKUP_LAST_ROUND_MS + 2000;

const NO_STATISTICS: ArchiverMetrics = {
  isOnDuty: false,
  timeline: "",
  firstMs: 0,
  restorableMs: 0,
  lagMs: 0,
  lagSize: 0,
  baseMs: 0,
  verifiedMs: 0,
  isEmpty: false,
};

export class BackupSupervisor {
  readonly #parts: SupervisorParts;
  #child: ChildProcess | undefined;
  readonly #tasks = new TaskGroup(systemClock);
  readonly #backoff = new Backoff(BACKUP_RETRY_MS, BACKUP_RETRY_MS_MAX);
  #statistics: ArchiverMetrics | undefined;
  #toldMs = performance.now();
  /** The failure counts of earlier archiver processes, and of the current one. */
  #failuresBefore = 0;
  #failures = 0;
  /** Whether the last round has failed, or the archiver has exited since. */
  #isFailing = false;
  /** The member's state when it began to serve, and the monotonic time of that. */
  #first: { readonly index: number; readonly revision: number; readonly ms: number } | undefined;

  constructor(parts: SupervisorParts) {
    this.#parts = parts;
    // The server reports a start that fails.
    parts.member.whenReady.then(() => this.#noteFirstState(), () => {});
    this.#start();
  }

  get statistics(): ArchiverMetrics & {
    readonly location: string;
    readonly keyFile: string;
    readonly failureCount: number;
  } {
    const silentMs = performance.now() - this.#toldMs;
    const failureCount = this.#failuresBefore + this.#failures;
    const { address: location, keyFile } = this.#parts.settings;
    const statistics = { ...this.#statistics ?? NO_STATISTICS, location, keyFile, failureCount };
    return silentMs > OLD_ROUNDS * BACKUP_POLL_MS ? { ...statistics, lagMs: statistics.lagMs + silentMs } : statistics;
  }

  metrics(): Metric[] {
    return backupMetrics(this.statistics, this.statistics.failureCount, this.#isFailing);
  }

  /**
   * Waits until the archiver has stored every applied entry, or has given up. Call it after the last response to a
   * client.
   */
  async stop(): Promise<void> {
    this.#tasks.stop();
    if (this.#child === undefined) this.#start();
    const child = this.#child!;
    const exited = new Promise((resolve) => child.once("exit", resolve).once("error", resolve));
    send(child.stdin!, { kind: "stop" });
    const timer = setTimeout(() => child.kill("SIGKILL"), STOP_MS);
    await exited;
    clearTimeout(timer);
  }

  #start(): void {
    const { settings, dataDirectory, walDirectory, log } = this.#parts;
    const [program, ...args] = ownCommand();
    const wal = walDirectory === "" ? [] : ["--wal-dir", walDirectory];
    // The archiver inherits the working directory, which its user may be unable to enter by its path. If that was deleted,
    // the archiver runs in "/", because the runtime cannot start in a deleted directory.
    const cwd = attempt(() => statSync(".").nlink) === 0 ? "/" : undefined;
    const child = spawn(
      program,
      [...args, "backup", "run", "--for-parent", "--data-dir", dataDirectory, ...wal, ...settings.args],
      // The archiver inherits standard error, since it writes there only when it dies. The process is detached, so that
      // Ctrl-C reaches only the member, which then stops the archiver.
      { stdio: ["pipe", "pipe", "inherit"], detached: true, windowsHide: true, cwd },
    );
    this.#child = child;
    // Ignore the errors of writes to an archiver that is exiting.
    child.stdin!.on("error", () => {});
    receive<FromArchiver>(child.stdout!, (message) => void this.#take(child, message));
    const onEnd = (reason: string) => {
      if (this.#child !== child) return;
      this.#child = undefined;
      this.#failuresBefore += this.#failures + 1;
      this.#failures = 0;
      this.#isFailing = true;
      if (this.#tasks.isStopped) return;
      const pauseMs = this.#backoff.next();
      log.warn("the archiver exited; restarting it", { "reason": reason, "after-ms": pauseMs });
      this.#tasks.after(pauseMs, () => this.#start());
    };
    child.once("error", (error) => onEnd(error.message));
    child.once("exit", (code, signal) => onEnd(`${signal ?? `exit code ${code}`}`));
  }

  async #take(child: ChildProcess, message: FromArchiver): Promise<void> {
    const { log } = this.#parts;
    if (message.kind === "figures") {
      this.#statistics = message.figures;
      this.#failures = message.failureCount;
      this.#isFailing = message.isFailing;
      this.#toldMs = performance.now();
      if (message.failureCount === 0) this.#backoff.reset();
    } else if (message.kind === "log") {
      const { level, message: text, fields } = message;
      log[level === "fatal" ? "error" : level](text, fields);
    } else {
      const { id } = message;
      try {
        const value = message.kind === "status"
          ? await this.#status(message.waitMs)
          : await this.#saveDatabase(message.path);
        send(child.stdin!, { kind: "answer", id, ...(value !== undefined && { value }) });
      } catch (error) {
        send(child.stdin!, { kind: "answer", id, error: (error as Error).message });
      }
    }
  }

  async #noteFirstState(): Promise<void> {
    const { isCurrent, appliedIndex: index, revision } = await this.#status(BACKUP_POLL_MS);
    if (isCurrent) this.#first = { index, revision, ms: systemClock.monotonicMs() };
  }

  async #status(waitMs: number): Promise<MemberResponse> {
    const { member } = this.#parts;
    // The read is skipped without a leader. Otherwise it would wait, and be logged as slow, every second.
    const read = () => new Promise((resolve) => member.linearizableRead((error) => resolve(error === undefined)));
    const isCurrent = member.raftStatus.leader !== 0n && await within(systemClock, waitMs, read()) === true;
    const { leader, term, appliedIndex } = member.raftStatus;
    const first = this.#first;
    return {
      clusterId: String(member.clusterId),
      memberId: String(member.id),
      isLeader: leader === member.id,
      isCurrent,
      term,
      appliedIndex,
      revision: member.facade.usage.revision,
      members: {
        peerUrls: member.members.flatMap(({ peerUrls }) => peerUrls),
        memberIds: member.members.map(({ id }) => id.toString(16)),
      },
      memberNames: Object.fromEntries(member.members.map(({ id, name }) => [id.toString(16), name])),
      databaseSize: member.databaseSizes.total,
      start: first && { index: first.index, revision: first.revision, ageMs: systemClock.monotonicMs() - first.ms },
    };
  }

  async #saveDatabase(path: string): Promise<undefined> {
    const snapshot = await this.#parts.member.openSnapshot();
    try {
      const file = await systemDisk.open(path, { write: true });
      try {
        // Set the size first, because XFS preallocates up to twice the size of a growing file.
        await file.truncate(snapshot.size);
        const block = new Uint8Array(Math.min(FILE_READ_SIZE, snapshot.size));
        for (let position = 0; position < snapshot.size;) {
          const count = await snapshot.read(block, position);
          await file.write(block.subarray(0, count), position);
          position += count;
        }
      } finally {
        await file.close();
      }
    } finally {
      await snapshot.close();
    }
  }
}
