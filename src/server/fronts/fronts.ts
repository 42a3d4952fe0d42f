import { Worker } from "node:worker_threads";
import { type Condition } from "../../base/conditions/condition.ts";
import { assert } from "../../base/assert.ts";
import { Budget } from "../../transport/admission/mod.ts";
import { newTally } from "../../base/tally.ts";
import { type ClientAddress, type ClientServerOptions, divide, logProblems, type Outage } from "../../http/mod.ts";
import type { Logger } from "../../io/log.ts";
import { systemClock, systemEntropy, systemWaker, threadUrl } from "../../io/system/mod.ts";
import { CoreRelay, type LinkEnd, linkEnds } from "../../transport/rpc/relay/mod.ts";
import type { RefusedHandshake, Security } from "../../transport/tls/mod.ts";
import type { BudgetSettings } from "../../config/mod.ts";
import type { Metric } from "../../observability/prometheus/mod.ts";
import type { FrontMetrics, FrontSetup, FrontUrls, Order, PortSharing, Report } from "./messages.ts";
import { frontMetrics } from "./metrics.ts";
import { urlsAfterFirst } from "./ports.ts";

/** How often the core thread looks whether a member that has sent its clients away serves again. */
const SERVING_LOOK_MS = 10;

export interface FrontsOptions extends FrontUrls {
  readonly count: number;
  /** `--socket-reuse-port` */
  readonly sharesPorts: boolean;
  readonly budget: BudgetSettings;
  readonly security: Security | undefined;
  readonly log: Logger;
  readonly onHandshakeRefused: ((refused: RefusedHandshake) => void) | undefined;
}

/** All front threads, in the place of one ClientServer. */
export class Fronts {
  readonly budget: Budget;
  addresses: readonly ClientAddress[] = [];
  readonly #options: FrontsOptions;
  readonly #fronts: readonly Front[];
  readonly #isRefusing = sharedCell();
  #isServing = () => true;

  private constructor(options: FrontsOptions) {
    const { count, budget, security } = options;
    const tally = newTally(new Int32Array(systemEntropy.fill(new Uint8Array(4)).buffer)[0]);
    const setup = { tally, budget, security: security?.options, isRefusing: this.#isRefusing };
    this.#options = options;
    this.budget = new Budget(budget.bytesMax, budget.limits, tally);
    this.#fronts = Array.from({ length: count }, (_, number) => new Front(number, setup, this.#onReport));
  }

  /** As `ClientServer.open`. */
  static async open(options: FrontsOptions): Promise<Fronts> {
    const { urls, httpUrls, count, sharesPorts } = options;
    const fronts = new Fronts(options);
    const [first, ...others] = fronts.#fronts;
    try {
      fronts.addresses = await first.listen({ urls, httpUrls }, sharesPorts ? "any" : count > 1 ? "first" : "none");
      for (const front of others) await front.listen(urlsAfterFirst(options, fronts.addresses), "any");
    } catch (error) {
      await fronts.stop(0);
      throw error;
    }
    return fronts;
  }

  start(options: ClientServerOptions): void {
    const { clock, isServing = () => true } = options;
    const { plan, methods } = divide(options);
    logProblems(this.budget, options.log);
    this.#isServing = isServing;
    this.#tellServing();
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

  sendAway(): void {
    this.#tellServing();
    for (const front of this.#fronts) front.tell({ kind: "send away" });
  }

  /** The threads stay, idle, until the process ends. */
  async stop(deadlineMs: number): Promise<void> {
    await Promise.all(this.#fronts.map((front) => front.ask({ kind: "stop", deadlineMs })));
  }

  metrics(): Metric[] {
    return frontMetrics(this.#fronts);
  }

  #tellServing(): void {
    const isServing = this.#isServing();
    Atomics.store(this.#isRefusing, 0, isServing ? 0 : 1);
    if (!isServing) systemClock.after(SERVING_LOOK_MS, () => this.#tellServing());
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

/** One thread. */
class Front {
  /** The core thread's end of the rings. */
  readonly end: LinkEnd;
  relay: CoreRelay | undefined;
  statistics: FrontMetrics | undefined;
  onResponse: (report: Report) => void = () => {};
  readonly #worker: Worker;

  constructor(
    number: number,
    shared: Omit<FrontSetup, "end" | "unreadCount">,
    onReport: (front: Front, report: Report) => void,
  ) {
    const [coreEnd, end] = linkEnds();
    const setup: FrontSetup = { ...shared, end, unreadCount: sharedCell() };
    this.end = coreEnd;
    this.#worker = new Worker(threadUrl("server/fronts/front_thread"), { name: `front ${number}`, workerData: setup });
    this.#worker.on("message", (report: Report) => {
      Atomics.sub(setup.unreadCount, 0, 1);
      onReport(this, report);
    });
    // These two are not caught, so they end the process as a fault on this thread does.
    this.#worker.on("error", (fault: Error | undefined) => {
      const error = new Error(`front thread ${number}: ${fault?.message ?? fault}`);
      throw Object.assign(error, { stack: fault?.stack });
    });
    this.#worker.on("exit", () => {
      throw new Error(`front thread ${number} has ended`);
    });
  }

  tell(order: Order): void {
    this.#worker.postMessage(order);
  }

  /** For orders that get a response, one at a time. */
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
}

function sharedCell(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(4));
}
