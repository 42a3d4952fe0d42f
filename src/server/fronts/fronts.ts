/** Starts the front threads, and chooses the thread for each new connection. */

import { FRONT_THREAD_SIZE } from "../../base/limits.ts";
import type { Tally } from "../../base/tally.ts";
import { NO_REVOCATIONS, type Revocations } from "../../base/tls/revocations.ts";
import type { BudgetSettings } from "../../config/mod.ts";
import type { Census, FrontPlan, OfferingListener } from "../../http/mod.ts";
import { within } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { Detach } from "../../io/net.ts";
import { systemClock, systemWaker } from "../../io/system/mod.ts";
import { TaskGroup } from "../../io/tasks.ts";
import type { Metric } from "../../observability/prometheus/mod.ts";
import type { Budget } from "../../transport/admission/mod.ts";
import type { Method } from "../../transport/rpc/call/mod.ts";
import { CoreRelay, Mirror, mirrorMemory, type RelayedServices } from "../../transport/rpc/relay/mod.ts";
import type { CertificateUse, RefusedHandshake, Security, TlsContents } from "../../transport/tls/mod.ts";
import type { ClientRecord } from "../clients/recent_clients.ts";
import { Front } from "./front.ts";
import type { FrontUrls, Report, StateOrder } from "./messages.ts";
import { frontMetrics } from "./metrics.ts";
import { FrontSupervisor } from "./supervisor.ts";

/**
 * With `auto`, the core thread serves this many cleartext connections itself. A lone client thus waits for no second
 * thread, and a quiet member starts none. TLS always goes to a front, because a connection cannot move once it turns out
 * to be busy: two connections of Kubernetes' load took a third of the core thread's time.
 */
const CORE_CONNECTIONS_MAX = 2;
/**
 * With `auto`, another thread starts once each has a number of connections. Three threads can keep the core thread busy
 * with calls, and each further one costs it a wake-up for every batch. So more start only for crowds, whose handshakes
 * and events need them.
 */
const EARLY_THREAD_COUNT = 3;
const CONNECTIONS_PER_THREAD = { early: 2, further: 50 };
/** After a thread has failed to start, no other starts for this long. */
const RESTART_DELAY_MS = 60_000;
/** How long a stopping member waits for its front threads to end. */
const EXIT_MS = 500;
/** How often the threads get changed revocations, for the connections that they already have. */
const REVOCATIONS_LOOK_MS = 500;

export interface FrontsOptions extends FrontUrls {
  readonly countMax: number;
  /** Whether threads start as connections arrive. Otherwise all start at once, and serve every TCP connection. */
  readonly isOnDemand: boolean;
  /** The core thread's budget, and what the other threads need for theirs. */
  readonly budget: Budget;
  readonly settings: BudgetSettings;
  readonly tally: Tally;
  readonly security: Security | undefined;
  readonly log: Logger;
  readonly onHandshakeRefused: ((refused: RefusedHandshake) => void) | undefined;
}

export class Fronts {
  readonly supervisor: FrontSupervisor;
  readonly #options: FrontsOptions;
  readonly #fronts = new Set<Front>();
  readonly #state = new Map<StateOrder["kind"], StateOrder>();
  readonly #tasks = new TaskGroup(systemClock);
  #services: RelayedServices | undefined = undefined;
  #mirror: Mirror | undefined = undefined;
  #startedCount = 0;
  #mayStartMs = -Infinity;
  #passedCount = 0;
  #sharedRevocations: Revocations = NO_REVOCATIONS;

  constructor(options: FrontsOptions) {
    this.#options = options;
    this.supervisor = new FrontSupervisor(this.#tasks, options.log);
    options.security?.onFilesReloaded((contents) => this.#shareFiles(contents));
    for (let i = 0; !options.isOnDemand && i < options.countMax; i++) this.#startThread();
  }

  /** The bytes of memory that the running threads may take. */
  get memorySize(): number {
    return this.#fronts.size * FRONT_THREAD_SIZE;
  }

  /** Whether a thread has failed to start so recently that no other may. */
  get isStartFailing(): boolean {
    return systemClock.monotonicMs() < this.#mayStartMs;
  }

  /** The expiring certificates of the threads' clients. */
  get certificates(): CertificateUse[] {
    return [...this.#fronts].flatMap(({ statistics }) => statistics?.certificates ?? []);
  }

  /** Lists the connections of each thread that has some. The item of one that does not respond is undefined. */
  censuses(filter: string): Promise<Census | undefined>[] {
    return [...this.#fronts].filter((front) => front.connectionCount > 0).map((front) => front.census(filter));
  }

  /** Returns the recent clients of each thread. The item of one that does not respond is undefined. */
  records(): Promise<ClientRecord | undefined>[] {
    return Array.from(this.#fronts, (front) => front.record());
  }

  /** Passes a connection, which the budget has counted, to a thread. Returns false if the core thread has to serve it. */
  tryTake({ position, isSecure }: OfferingListener, detach: Detach): boolean {
    const { budget, isOnDemand } = this.#options;
    if (isOnDemand && !isSecure && budget.connections.own - this.#passedCount <= CORE_CONNECTIONS_MAX) return false;
    const front = this.#chooseThread();
    const connection = front && detach();
    if (front === undefined || connection === undefined) return false;
    const isNewcomer = budget.newcomers.has(connection.remoteAddress);
    budget.newcomers.delete(connection.remoteAddress);
    this.#passedCount++;
    this.#shareRevocations();
    front.adopt({ kind: "adopt", connection, position, isNewcomer });
    return true;
  }

  start(plan: FrontPlan, methods: readonly Method[]): void {
    this.#services = { waker: systemWaker, clock: systemClock, methods, budget: this.#options.budget };
    for (const front of this.#fronts) this.#connect(front);
    this.#shareRevocations();
    this.tellState({ kind: "start", plan });
    const { security, countMax } = this.#options;
    if (security !== undefined && countMax > 0) this.#tasks.every(REVOCATIONS_LOOK_MS, () => this.#shareRevocations());
  }

  tellState(order: StateOrder): void {
    this.#state.set(order.kind, order);
    for (const front of this.#fronts) front.tell(order);
  }

  /** Drains the threads, like `ClientServer.stop`. */
  async stop(deadlineMs: number): Promise<void> {
    this.#tasks.stop();
    await Promise.all(Array.from(this.#fronts, async (front) => {
      if (await front.stop(deadlineMs)) return;
      this.#options.log.warn("a front thread does not respond; stopping without it", { front: front.number });
    }));
  }

  /** Ends the threads after `stop`: with `--cluster-peers` the process outlives its member. */
  async terminate(): Promise<void> {
    await within(systemClock, EXIT_MS, Promise.all(Array.from(this.#fronts, (front) => front.terminate())));
  }

  metrics(): Metric[] {
    return this.#fronts.size === 0 ? [] : frontMetrics([...this.#fronts]);
  }

  /** Gives all threads the TLS files that one of them has reloaded. */
  #shareFiles(contents: TlsContents): void {
    this.#options.security?.adopt(contents);
    for (const front of this.#fronts) front.tell({ kind: "files changed", contents });
  }

  #shareRevocations(): void {
    const revocations = this.#options.security?.revocations() ?? NO_REVOCATIONS;
    if (revocations === this.#sharedRevocations) return;
    this.#sharedRevocations = revocations;
    this.tellState({ kind: "revocations", revocations });
  }

  #chooseThread(): Front | undefined {
    let least: Front | undefined;
    for (const front of this.#fronts) {
      if (!this.supervisor.isSilent(front) && front.connectionCount < (least?.connectionCount ?? Infinity)) {
        least = front;
      }
    }
    const countMax = CONNECTIONS_PER_THREAD[this.#fronts.size < EARLY_THREAD_COUNT ? "early" : "further"];
    const hasRoom = least !== undefined && least.connectionCount < countMax;
    return hasRoom || !this.#mayStartThread() ? least : this.#startThread() ?? least;
  }

  #mayStartThread(): boolean {
    return this.#fronts.size < this.#options.countMax && !this.isStartFailing;
  }

  /** Returns undefined if the system refuses another thread. */
  #startThread(): Front | undefined {
    const { urls, httpUrls, settings, tally, security, log } = this.#options;
    const mirror = (this.#mirror ??= new Mirror(mirrorMemory())).memory;
    const setup = {
      urls,
      httpUrls,
      settings,
      tally,
      mirror,
      security: security?.currentOptions,
    };
    let front: Front;
    try {
      front = new Front(this.#startedCount++, setup, this.#onReport);
    } catch (error) {
      return void this.#onStartFailed((error as Error).message);
    }
    log.info("started a front thread", { front: front.number });
    this.#fronts.add(front);
    this.supervisor.add(front, front.number);
    this.#connect(front);
    for (const order of this.#state.values()) front.tell(order);
    return front;
  }

  #connect(front: Front): void {
    if (this.#services === undefined) return;
    front.relay = new CoreRelay({ ...this.#services, end: front.end, mirror: this.#mirror! });
  }

  #onStartFailed(error: string): void {
    this.#options.log.warn("a front thread cannot start; other threads serve the clients", { error });
    this.#mayStartMs = systemClock.monotonicMs() + RESTART_DELAY_MS;
  }

  async #discard(front: Front, error: string): Promise<void> {
    this.#onStartFailed(error);
    this.#fronts.delete(front);
    this.supervisor.delete(front);
    await front.stop(EXIT_MS);
    await front.terminate();
  }

  readonly #onReport = (front: Front, report: Report): void => {
    const { log, budget, onHandshakeRefused } = this.#options;
    switch (report.kind) {
      case "closed":
        this.#passedCount--;
        return budget.disconnect(report.remoteAddress);
      case "log":
        return log[report.level](report.message, report.fields);
      case "handshake refused":
        return onHandshakeRefused?.(report.refused);
      case "files changed":
        return this.#shareFiles(report.contents);
      case "statistics":
        front.statistics = report.statistics;
        return;
      case "cannot serve":
        return void this.#discard(front, report.reason);
    }
  };
}
