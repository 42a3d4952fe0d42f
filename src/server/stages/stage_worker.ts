/** The core thread's handle on the thread of one stage. */

import { Worker } from "node:worker_threads";
import { assert } from "../../base/assert.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { File, FileLoan } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { Bell, bellEnds, type Stage, type StageJob, type StageMemory } from "../../io/stages/mod.ts";
import { systemWaker, threadCpuSeconds, threadUrl } from "../../io/system/mod.ts";
import { receivedError } from "./errors.ts";
import type { JobReport, Order, Report, SocketReport, StageSetup } from "./messages.ts";
import { watchForStall } from "./stall_watch.ts";

/** The core thread's side of the sockets that a stage has. */
export interface SocketOwner {
  onReport(report: SocketReport): void;
  /** The thread has stopped running. Its sockets carry nothing until it runs again. */
  onStalled(): void;
  /** The thread has failed before it read any order. */
  onStartFailed(): void;
}

export class StageWorker implements Stage {
  readonly name: string;
  /** Set for a stage that has sockets, which is always watched for a stall. Any other is watched while it has a job. */
  sockets: SocketOwner | undefined = undefined;
  /** The bell of the streams that lead to the thread. */
  readonly bell: Bell;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #setup: StageSetup;
  readonly #jobs = new Map<number, (report: JobReport) => void>();
  readonly #memoryIds = new Map<StageMemory, number>();
  #worker: Worker | undefined = undefined;
  #state: "unused" | "starting" | "running" | "stalled" | "refused" | "stopped" = "unused";
  #stallWatch: Timer | undefined = undefined;
  #threadId = 0;
  #lastJobId = 0;

  constructor(name: string, log: Logger, clock: Clock) {
    const [own, other] = bellEnds();
    this.name = name;
    this.bell = new Bell(own, systemWaker);
    this.#log = log;
    this.#clock = clock;
    this.#setup = { bell: other };
  }

  get hasThread(): boolean {
    return this.#worker !== undefined;
  }

  /** Whether the core thread does this stage's work, because the thread is stalled or could not start. */
  get isFailing(): boolean {
    return this.#state === "stalled" || this.#state === "refused";
  }

  get cpuSeconds(): number {
    return threadCpuSeconds(this.#threadId);
  }

  /** Starts the thread if necessary. Returns whether it will get the orders that are sent from now on. */
  tryStart(): boolean {
    if (this.#state === "unused") this.#start();
    return this.#state === "starting" || this.#state === "running";
  }

  tell(order: Order): void {
    if (this.#state !== "stopped") this.#worker?.postMessage(order);
  }

  takes(file?: File): boolean {
    return (file === undefined || file.lend !== undefined) && this.tryStart() && this.#state === "running";
  }

  run<Input, Output>(job: StageJob<Input, Output>, input: Input, memory: StageMemory, file?: File): Promise<Output> {
    assert(this.#state === "running", "a job is given to a stage that takes it");
    const order = (loan?: FileLoan): Promise<JobReport> => {
      const id = ++this.#lastJobId;
      const buffer = this.#memoryIds.has(memory) ? undefined : memory.buffer;
      if (buffer !== undefined) this.#memoryIds.set(memory, id);
      this.tell({ kind: "job", id, name: job.name, input, memoryId: this.#memoryIds.get(memory)!, buffer, file: loan });
      this.#watch();
      return new Promise((resolve) => this.#jobs.set(id, resolve));
    };
    return memory.lend(async () => {
      const { output, error } = await (file === undefined ? order() : file.lend!(order));
      if (error !== undefined) throw receivedError(error);
      return output as Output;
    });
  }

  /** Ends the thread, and with it its connections. No job with a file may be in progress, and no other will end. */
  async terminate(): Promise<void> {
    this.#state = "stopped";
    this.#stallWatch?.cancel();
    this.bell.close();
    await this.#worker?.terminate();
  }

  #start(): void {
    const { name } = this;
    try {
      this.#worker = new Worker(threadUrl("server/stages/stage_thread"), { name, workerData: this.#setup });
    } catch (error) {
      return this.#onStartFailed((error as Error).message);
    }
    this.#state = "starting";
    this.#log.info("started a thread", { thread: name });
    this.#worker.on("message", this.#onReport);
    this.#worker.on("error", (fault: Error | undefined) => this.#onEnd(`${fault?.message ?? fault}`, fault?.stack));
    this.#worker.on("exit", () => this.#onEnd("it has ended", undefined));
  }

  /** The error that this throws is uncaught, and so ends the process like a fault on the core thread. */
  #onEnd(reason: string, stack: string | undefined): void {
    if (this.#state === "stopped" || this.#state === "refused") return;
    if (this.#state === "starting") return this.#onStartFailed(reason);
    throw Object.assign(new Error(`the ${this.name} thread: ${reason}`), { stack });
  }

  #onStartFailed(error: string): void {
    this.#state = "refused";
    this.#worker = undefined;
    this.#log.warn("a thread cannot start; the main thread does its work", { thread: this.name, error });
    this.sockets?.onStartFailed();
  }

  #watch(): void {
    if (this.#state !== "stopped") this.#stallWatch ??= watchForStall(this.#clock, this.bell, this.#onStallChange);
  }

  #endJob(report: JobReport): void {
    this.#jobs.get(report.id)!(report);
    this.#jobs.delete(report.id);
    if (this.sockets !== undefined || this.#jobs.size > 0) return;
    this.#stallWatch!.cancel();
    this.#stallWatch = undefined;
    if (this.#state === "stalled") this.#onStallChange(false);
  }

  readonly #onStallChange = (isStalled: boolean): void => {
    this.#state = isStalled ? "stalled" : "running";
    if (!isStalled) return this.#log.info("a stalled thread runs again", { thread: this.name });
    this.#log.warn("a thread has stalled; the main thread takes over its work", { thread: this.name });
    this.sockets?.onStalled();
  };

  readonly #onReport = (report: Report): void => {
    if (this.#state === "stopped") return;
    if (report.kind === "running") {
      this.#state = "running";
      this.#threadId = report.threadId;
      if (this.sockets !== undefined) this.#watch();
    } else if (report.kind === "job done") this.#endJob(report);
    else this.sockets!.onReport(report);
  };
}
