import { Worker } from "node:worker_threads";
import { type Condition } from "../../base/conditions/condition.ts";
import { assert } from "../../base/assert.ts";
import { within } from "../../io/clock.ts";
import { Budget } from "../../transport/admission/mod.ts";
import { newTally } from "../../base/tally.ts";
import { type ClientAddress, type ClientServerOptions, divide, logProblems, type Outage } from "../../http/mod.ts";
import type { Logger } from "../../io/log.ts";
import { systemClock, systemEntropy, systemWaker, threadUrl } from "../../io/system/mod.ts";
import { TaskGroup } from "../../io/tasks.ts";
import { CoreRelay, type LinkEnd, linkEnds } from "../../transport/rpc/relay/mod.ts";
import type { CertificateUse, RefusedHandshake, Security } from "../../transport/tls/mod.ts";
import type { BudgetSettings } from "../../config/mod.ts";
import type { Metric } from "../../observability/prometheus/mod.ts";
import type { FrontMetrics, FrontSetup, FrontUrls, Order, PortSharing, Report } from "./messages.ts";
import { frontMetrics } from "./metrics.ts";
import { urlsAfterFirst } from "./ports.ts";
import { FrontSupervisor } from "./supervisor.ts";

/** How long after the deadline of a stop a thread may report that it has drained. */
const DRAIN_GRACE_MS = 300;
/** How long a stopping member waits for its front threads to end. */
const EXIT_MS = 500;
/** How long a starting member waits for the threads that an earlier member of this process has left running. */
const LEFTOVER_EXIT_MS = 10_000;

/** Threads whose member has stopped, until they have ended. They may still listen on the client port. */
const leftovers = new Set<Front>();

export interface FrontsOptions extends FrontUrls {
  readonly count: number;
  /** The value of `--socket-reuse-port`. */
  readonly sharesPorts: boolean;
  readonly budget: BudgetSettings;
  readonly security: Security | undefined;
  readonly log: Logger;
  readonly onHandshakeRefused: ((refused: RefusedHandshake) => void) | undefined;
}

/** Manages all front threads, and offers the same methods as a single ClientServer. */
export class Fronts {
  readonly budget: Budget;
  readonly supervisor: FrontSupervisor;
  addresses: readonly ClientAddress[] = [];
  readonly #options: FrontsOptions;
  readonly #fronts: readonly Front[];
  readonly #tasks = new TaskGroup(systemClock);

  private constructor(options: FrontsOptions) {
    const { count, budget, security } = options;
    const tally = newTally(new Int32Array(systemEntropy.fill(new Uint8Array(4)).buffer)[0]);
    const setup = { tally, budget, security: security?.options };
    this.#options = options;
    this.budget = new Budget(budget.bytesMax, budget.limits, tally);
    this.#fronts = Array.from({ length: count }, (_, number) => new Front(number, setup, this.#onReport));
    this.supervisor = new FrontSupervisor(this.#fronts, this.#tasks, options.log);
  }

  /** Starts the threads and opens the client port on each, like `ClientServer.open`. */
  static async open(options: FrontsOptions): Promise<Fronts> {
    const { urls, httpUrls, count, sharesPorts } = options;
    if (!await terminateWithin(LEFTOVER_EXIT_MS, [...leftovers])) {
      throw new Error("a front thread of the previous member has not ended; restart the process");
    }
    const fronts = new Fronts(options);
    const [first, ...others] = fronts.#fronts;
    try {
      fronts.addresses = await first.listen({ urls, httpUrls }, sharesPorts ? "any" : count > 1 ? "first" : "none");
      for (const front of others) await front.listen(urlsAfterFirst(options, fronts.addresses), "any");
    } catch (error) {
      await fronts.stop(0);
      await fronts.terminate();
      throw error;
    }
    return fronts;
  }

  start(options: ClientServerOptions): void {
    const { clock } = options;
    const { plan, methods } = divide(options);
    logProblems(this.budget, options.log);
    for (const front of this.#fronts) {
      front.relay = new CoreRelay({ end: front.end, waker: systemWaker, clock, methods, budget: this.budget });
      front.tell({ kind: "start", plan });
    }
  }

  reportWaiting(conditions: readonly Condition[], metrics?: string): void {
    for (const front of this.#fronts) front.tell({ kind: "waiting", conditions, metrics });
  }

  setOutage(outage: Outage | undefined): void {
    for (const front of this.#fronts) front.tell({ kind: "outage", outage });
  }

  /**
   * Drains the threads, like `ClientServer.stop`. No call reaches the member afterwards, even from a thread that has
   * stalled.
   */
  async stop(deadlineMs: number): Promise<void> {
    this.#tasks.stop();
    await Promise.all(this.#fronts.map(async (front, number) => {
      if (await front.stop(deadlineMs)) return;
      this.#options.log.warn("a front thread does not respond; stopping without it", { front: number });
    }));
  }

  /** Ends the threads after `stop`: with `--cluster-peers` the process outlives its member. */
  async terminate(): Promise<void> {
    await terminateWithin(EXIT_MS, this.#fronts);
  }

  /** The expiring certificates of the threads' clients. */
  get certificates(): CertificateUse[] {
    return this.#fronts.flatMap(({ statistics }) => statistics?.certificates ?? []);
  }

  metrics(): Metric[] {
    return frontMetrics(this.#fronts);
  }

  readonly #onReport = (front: Front, report: Report): void => {
    const { log, security, onHandshakeRefused } = this.#options;
    switch (report.kind) {
      case "log":
        return log[report.level](report.message, report.fields);
      case "handshake refused":
        return onHandshakeRefused?.(report.refused);
      case "files changed":
        security?.lookAtFiles();
        return this.#fronts.forEach((each) => each.tell({ kind: "look at files" }));
      case "statistics":
        front.statistics = report.statistics;
        return;
      default:
        return front.onResponse(report);
    }
  };
}

/** The core thread's handle on one front thread. */
class Front {
  /** The core thread's end of the shared-memory ring buffers that carry calls between the two threads. */
  readonly end: LinkEnd;
  relay: CoreRelay | undefined;
  statistics: FrontMetrics | undefined;
  onResponse: (report: Report) => void = () => {};
  readonly #worker: Worker;
  #drained: Promise<unknown> | undefined;
  #termination: Promise<unknown> | undefined;
  #reportCount = 0;
  #isStopped = false;

  constructor(
    number: number,
    shared: Omit<FrontSetup, "end" | "unreadCount">,
    onReport: (front: Front, report: Report) => void,
  ) {
    const [coreEnd, end] = linkEnds();
    const setup: FrontSetup = { ...shared, end, unreadCount: new Int32Array(new SharedArrayBuffer(4)) };
    this.end = coreEnd;
    this.#worker = new Worker(threadUrl("server/fronts/front_thread"), { name: `front ${number}`, workerData: setup });
    this.#worker.on("message", (report: Report) => {
      Atomics.sub(setup.unreadCount, 0, 1);
      this.#reportCount++;
      if (!this.#isStopped || report.kind === "stopped") onReport(this, report);
    });
    // The errors that these two listeners throw are uncaught, and so end the process like a fault on this thread.
    this.#worker.on("error", (fault: Error | undefined) => {
      if (this.#isStopped) return;
      const error = new Error(`front thread ${number}: ${fault?.message ?? fault}`);
      throw Object.assign(error, { stack: fault?.stack });
    });
    this.#worker.on("exit", () => {
      if (!this.#isStopped) throw new Error(`front thread ${number} has ended`);
    });
  }

  /**
   * A counter that changes while the thread runs. An idle thread sends statistics on a timer. A thread that is too busy
   * for the timer still increments the relay's wake-up counter.
   */
  get progress(): number {
    return this.#reportCount + Atomics.load(this.end.ownBell, 0);
  }

  tell(order: Order): void {
    if (!this.#isStopped) this.#worker.postMessage(order);
  }

  /** Sends an order and resolves to its response. Only one may be outstanding at a time. */
  ask(order: Order): Promise<Report> {
    this.tell(order);
    return new Promise((resolve) => this.onResponse = resolve);
  }

  async listen(urls: FrontUrls, sharing: PortSharing): Promise<readonly ClientAddress[]> {
    const report = await this.ask({ kind: "listen", sharing, ...urls });
    if (report.kind === "cannot listen") throw new Error(report.reason);
    assert(report.kind === "listening", "a front responds to the request that it was sent");
    return report.addresses;
  }

  /** Returns whether the thread has drained in time. */
  async stop(deadlineMs: number): Promise<boolean> {
    this.#drained = this.ask({ kind: "stop", deadlineMs });
    const hasDrained = await resolvesWithin(deadlineMs + DRAIN_GRACE_MS, this.#drained);
    this.#isStopped = true;
    this.relay?.close();
    leftovers.add(this);
    return hasDrained;
  }

  /**
   * Ends the thread once it has drained. One that stays stalled ends only with the process: when the runtime tries to
   * interrupt a thread that the system does not run, the core thread can block too.
   */
  async terminate(): Promise<void> {
    await this.#drained;
    await (this.#termination ??= this.#worker.terminate());
    leftovers.delete(this);
  }
}

function terminateWithin(delayMs: number, fronts: readonly Front[]): Promise<boolean> {
  return resolvesWithin(delayMs, Promise.all(fronts.map((front) => front.terminate())));
}

async function resolvesWithin(delayMs: number, promise: Promise<unknown>): Promise<boolean> {
  return await within(systemClock, delayMs, promise.then(() => true)) ?? false;
}
