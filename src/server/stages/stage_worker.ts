/** The core thread's handle on the thread of one stage. */

import { Worker } from "node:worker_threads";
import { assert } from "../../base/assert.ts";
import type { File } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { Bell, bellEnds, type Stage, type StageJob, type StageMemory } from "../../io/stages/mod.ts";
import { systemWaker, threadCpuSeconds, threadUrl } from "../../io/system/mod.ts";
import { receivedError } from "./errors.ts";
import type { JobReport, Order, Report, SocketReport, StageSetup } from "./messages.ts";

export class StageWorker implements Stage {
  readonly name: string;
  onSocketReport: ((report: SocketReport) => void) | undefined = undefined;
  /** The bell of the streams that lead to the thread. */
  readonly bell: Bell;
  readonly #log: Logger;
  readonly #setup: StageSetup;
  readonly #jobs = new Map<number, (report: JobReport) => void>();
  readonly #memoryIds = new Map<StageMemory, number>();
  #worker: Worker | undefined = undefined;
  #state: "unused" | "starting" | "running" | "refused" | "stopped" = "unused";
  #threadId = 0;
  #lastJobId = 0;

  constructor(name: string, log: Logger) {
    const [own, other] = bellEnds();
    this.name = name;
    this.bell = new Bell(own, systemWaker);
    this.#log = log;
    this.#setup = { bell: other };
  }

  get hasThread(): boolean {
    return this.#worker !== undefined;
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
    if (this.#state !== "stopped") this.#worker!.postMessage(order);
  }

  takes(file: File): boolean {
    return file.lend !== undefined && this.tryStart() && this.#state === "running";
  }

  run<Input, Output>(job: StageJob<Input, Output>, input: Input, memory: StageMemory, file: File): Promise<Output> {
    assert(this.#state === "running", "a job is given to a stage that takes it");
    return memory.lend(async () => {
      const { output, error } = await file.lend!((loan) => {
        const id = ++this.#lastJobId;
        const buffer = this.#memoryIds.has(memory) ? undefined : memory.buffer;
        if (buffer !== undefined) this.#memoryIds.set(memory, id);
        this.tell({
          kind: "job",
          id,
          name: job.name,
          input,
          memoryId: this.#memoryIds.get(memory)!,
          buffer,
          file: loan,
        });
        return new Promise<JobReport>((resolve) => this.#jobs.set(id, resolve));
      });
      if (error !== undefined) throw receivedError(error);
      return output as Output;
    });
  }

  /** Ends the thread, and with it its connections. No job may be in progress. */
  async terminate(): Promise<void> {
    this.#state = "stopped";
    this.bell.close();
    await this.#worker?.terminate();
  }

  #start(): void {
    const { name } = this;
    try {
      this.#worker = new Worker(threadUrl("server/stages/stage_thread"), { name, workerData: this.#setup });
    } catch (error) {
      this.#state = "refused";
      const fields = { thread: name, error: (error as Error).message };
      return this.#log.warn("a thread cannot start; the main thread does its work", fields);
    }
    this.#state = "starting";
    this.#log.info("started a thread", { thread: name });
    this.#worker.on("message", this.#onReport);
    // The errors that these two listeners throw are uncaught, and so end the process like a fault on this thread.
    this.#worker.on("error", (fault: Error | undefined) => {
      if (this.#state === "stopped") return;
      throw Object.assign(new Error(`the ${name} thread: ${fault?.message ?? fault}`), { stack: fault?.stack });
    });
    this.#worker.on("exit", () => {
      if (this.#state !== "stopped") throw new Error(`the ${name} thread has ended`);
    });
  }

  readonly #onReport = (report: Report): void => {
    if (this.#state === "stopped") return;
    if (report.kind === "running") {
      this.#state = "running";
      this.#threadId = report.threadId;
    } else if (report.kind !== "job done") this.onSocketReport!(report);
    else {
      this.#jobs.get(report.id)!(report);
      this.#jobs.delete(report.id);
    }
  };
}
