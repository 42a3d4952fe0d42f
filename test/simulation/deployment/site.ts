/** One deployment: its machines, the ledger, and the means by which clients, events and the operator reach them. */

import { openTransports } from "../../../src/client/grpc/mod.ts";
import type { Init, Method } from "../../../src/client/messages/mod.ts";
import { Caller, EtcdError } from "../../../src/client/mod.ts";
import type { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { FAULT_TEXT, QUARANTINE_TEXT } from "../../harness/fault_texts.ts";
import { Cloud, type CommandResult, Computer, type Exit, type LogLine, Process } from "../os/mod.ts";
import { resultOf, startCommand } from "../os/mod.ts";
import { Coverage } from "../world/coverage.ts";
import type { Random } from "../world/random.ts";
import { Story } from "../world/story.ts";
import { DnsCache } from "./dns_cache.ts";
import { Episode } from "./episode.ts";
import { EXEMPTIONS, type Lapse } from "./exemptions.ts";
import { Ledger, tokensInBackup, tokensOn } from "./ledger.ts";
import { Machine, SERVICE_NAME } from "./machine.ts";
import type { Setup } from "./setup.ts";
import { type Rule, Violation } from "./violation.ts";

const MACHINE_COUNT = 5;
const CALL_TIMEOUT_MS = 3000;
/** No command of a run needs longer. */
const COMMAND_MS_MAX = 120_000;
/** The errors with which a member may end by itself, if that is excused. */
const EXITS: readonly [RegExp, Lapse][] = [
  [/no space left|ENOSPC/i, "exit for disk space"],
  [/raise the memory limit/, "exit for memory"],
  [/cannot restore/, "failed restore"],
];

export class Site {
  readonly setup: Setup;
  readonly random: Random;
  readonly cloud: Cloud;
  readonly story: Story;
  readonly coverage = new Coverage();
  readonly ledger = new Ledger();
  readonly dnsCache: DnsCache = new DnsCache(this);
  readonly machines: readonly Machine[];
  /** The operator's computer, and the process on it in which clients, events and the judge run. */
  readonly laptop: Computer;
  readonly lab: Process;
  staging: Machine | undefined;
  episode: Episode;
  /** The configured number of voters, and the number of machines that run. */
  size: number;
  replicas: number;
  /** Counts the times that the cluster's data may have taken another course. */
  generation = 0;
  /** In hexadecimal, when the cluster was last whole. */
  clusterId = "";
  /** From then on, nothing has given the backup a reason for a new timeline. Undefined: nothing ever has. */
  continuousSinceMs: number | undefined;
  /** Of the autopilots of `machines`, by their logs. */
  actionCount = 0;
  /** The highest limit under which a member of `machines` has run. */
  memoryLimitMax = 0;
  violation: Violation | undefined;
  readonly #callers = new Map<string, Caller>();

  constructor(setup: Setup, random: Random, tellsStory: boolean) {
    this.setup = setup;
    this.random = random.branch("site");
    this.size = this.replicas = setup.size;
    this.episode = new Episode(setup.size);
    this.cloud = new Cloud(random.branch("cloud"), {
      onLog: (process, line) => this.#onLog(process, line),
      onExit: (process, exit) => this.#onExit(process, exit),
    });
    this.story = new Story(tellsStory, () => this.nowMs);
    this.laptop = new Computer(this.cloud, "laptop");
    this.lab = new Process(this.laptop, []);
    this.machines = Array.from(
      { length: MACHINE_COUNT },
      (_, i) => new Machine(this, `${SERVICE_NAME}-${i}${setup.domain}`),
    );
    this.cloud.services.set(SERVICE_NAME, () => this.running.map(({ computer }) => computer));
  }

  get nowMs(): number {
    return this.cloud.scheduler.nowMs;
  }

  /** The machines that are in use. */
  get running(): Machine[] {
    return this.machines.slice(0, this.replicas);
  }

  /** The flag that makes a command ask all of them. */
  get endpoints(): string[] {
    return ["--endpoints", this.running.map(({ endpoint }) => endpoint).join()];
  }

  /** Another cluster than that of `clusterId` may have written to the backup. */
  get mayHaveSeveralClusters(): boolean {
    return this.generation > 0 || this.staging !== undefined || this.episode.hadConflict || this.episode.hadReplacement;
  }

  excuses(lapse: Lapse, computer?: Computer): boolean {
    return EXEMPTIONS.some(({ excuses, applies }) => excuses.includes(lapse) && applies(this, computer));
  }

  tell(text: () => string): void {
    this.story.tell(text);
  }

  /** Records the first violation. The run ends a moment later. */
  fail(rule: Rule, text: string): void {
    if (this.violation !== undefined) return;
    this.violation = new Violation(rule, text);
    this.tell(() => `VIOLATION ${this.violation!.message}`);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.lab.time.after(delayMs, resolve));
  }

  /** Whether `isDone` became true within the time. */
  async until(timeoutMs: number, pauseMs: number, isDone: () => Promise<boolean>): Promise<boolean> {
    for (const endMs = this.nowMs + timeoutMs; !await isDone(); await this.sleep(pauseMs)) {
      if (this.nowMs >= endMs) return false;
    }
    return true;
  }

  /** Runs `keelson ARGS`. `onStart` may disturb it. */
  async run(
    args: readonly string[],
    computer = this.laptop,
    onStart?: (process: Process) => void,
  ): Promise<CommandResult> {
    const process = startCommand(computer, args);
    const timer = this.lab.time.after(
      COMMAND_MS_MAX,
      () => this.fail("command", `keelson ${args.join(" ")} does not end`),
    );
    onStart?.(process);
    const result = await resultOf(process);
    timer.cancel();
    if (!args.includes("json")) {
      this.tell(() =>
        `${computer.name}$ keelson ${args.join(" ")} -> ${result.code}\n${result.stdout}${result.stderr}`
      );
    }
    return result;
  }

  /** One RPC to one member. */
  async call<Request, Response>(
    { computer: { address } }: Machine,
    method: Method<Request, Response>,
    request: Init<Request>,
    timeoutMs = CALL_TIMEOUT_MS,
  ): Promise<Response | EtcdError> {
    const caller = this.#callers.get(address) ?? new Caller(openTransports([`${address}:2379`], {}), {
      connectTimeoutMs: 0,
    });
    this.#callers.set(address, caller);
    try {
      return await caller.call(method, request, { signal: AbortSignal.timeout(timeoutMs) });
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      // The exception of a handler reaches only its client, as an ordinary error.
      if (FAULT_TEXT.test(error.message)) this.fail("crash", `${method.path}: ${error.message}`);
      // The machine may be gone without a word, so later calls take a new connection.
      if (error.status === "DEADLINE_EXCEEDED" && this.#callers.get(address) === caller) {
        this.#callers.delete(address);
        this.lab.time.after(4 * CALL_TIMEOUT_MS, () => caller.close());
      }
      return error;
    }
  }

  /** Cuts a machine's power, and gives it another volume. */
  replaceVolume(machine: Machine, volume: SimulatedDisk = machine.computer.newVolume()): void {
    const lost = tokensOn(machine.computer.volume);
    machine.computer.mount(volume);
    this.episode.touched.add(machine);
    this.onDestroyed(lost);
  }

  onDestroyed(lost: ReadonlySet<string>): void {
    this.ledger.noteDestroyed(lost);
    if (!this.excuses("operator")) return;
    const disks = this.running.map(({ computer }) => tokensOn(computer.volume));
    this.ledger.forgiveDestroyed(disks, tokensInBackup(this.cloud.objects));
  }

  #onLog({ computer, args }: Process, { level, message, fields }: LogLine): void {
    const kind = message.replace(/\b[0-9a-f]{12,16}\b/g, "a member").replace(/\d+/g, "N");
    if (level !== "info" || fields?.action) {
      this.coverage.count(`log: ${kind}${fields?.action ? `: ${fields.action}` : ""}`);
    }
    if (fields?.action && computer !== this.staging?.computer) this.actionCount++;
    const machine = this.machines.find((one) => one.computer === computer);
    if (machine !== undefined) this.memoryLimitMax = Math.max(this.memoryLimitMax, computer.memoryLimit);
    const text = (): string => `${computer.name}: ${level} ${message} ${fieldsText(fields)}`;
    this.tell(text);
    // The archiver and the autopilot log an error and retry, whatever it is.
    if (fields !== undefined && level !== "info" && FAULT_TEXT.test(text())) this.fail("crash", text());
    // No event damages data, and a member that repairs itself has still served wrong data.
    if (QUARANTINE_TEXT.test(message)) this.fail("diverged", text());
    if (machine !== undefined && / is held\b/.test(`${fields?.reason}`) && !this.excuses("operator")) {
      this.fail("harm", `a member is held, although no data is in conflict: ${text()}`);
    }
    if (level !== "fatal") return;
    const lapse = EXITS.find(([error]) => error.test(text()))?.[1];
    if (lapse === undefined || !this.excuses(lapse, computer)) this.fail("crash", `${text()} (${args[0]})`);
  }

  #onExit({ computer, args, stderr }: Process, { code, signal }: Exit): void {
    const command = args[0]?.startsWith("--") ? "the member" : `keelson ${args.slice(0, 2).join(" ")}`;
    if (command === "the member") this.tell(() => `${computer.name} ends: ${signal ?? code}`);
    // A restore keeps all keys in memory, and they may have been written under a higher limit.
    const mayNotFit = command === "keelson backup restore" && this.excuses("exit for memory", computer);
    if (signal === "out of memory" && !mayNotFit) {
      this.fail("memory", `${command} on ${computer.name} exceeds its limit of ${computer.memoryLimit} bytes`);
    }
    if (FAULT_TEXT.test(stderr.text) || /^\s+at |not simulated/m.test(stderr.text)) {
      this.fail("crash", `${command}: ${stderr.text}`);
    }
  }
}

function fieldsText(fields: LogLine["fields"]): string {
  return JSON.stringify(
    fields ?? {},
    (_, value) => value instanceof Error ? value.message : typeof value === "bigint" ? `${value}` : value,
  );
}
