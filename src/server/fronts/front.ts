/** The core thread's handle on one front thread. */

import { Worker } from "node:worker_threads";
import { CENSUS_MS_MAX } from "../../base/limits.ts";
import type { Census } from "../../http/mod.ts";
import { within } from "../../io/clock.ts";
import type { DetachedConnection } from "../../io/net.ts";
import { interruptConnection, systemClock, threadUrl } from "../../io/system/mod.ts";
import { type CoreRelay, type LinkEnd, linkEnds } from "../../transport/rpc/relay/mod.ts";
import type { ClientRecord } from "../clients/recent_clients.ts";
import type { Adoption, FrontMetrics, FrontSetup, Order, Report } from "./messages.ts";

type Reply = Extract<Report, { kind: "census" | "record" }>;

/** How long after the deadline of a stop a thread may report that it has drained. */
const DRAIN_GRACE_MS = 300;

export class Front {
  readonly number: number;
  /** The core thread's end of the shared-memory ring buffers that carry calls between the two threads. */
  readonly end: LinkEnd;
  relay: CoreRelay | undefined;
  statistics: FrontMetrics | undefined;
  connectionCount = 0;
  readonly #worker: Worker;
  /** The thread's connections by remote address. A client may use one address and port for several listeners. */
  readonly #connections = new Map<string, DetachedConnection>();
  readonly #drained = Promise.withResolvers<true>();
  readonly #questions = new Map<number, (reply: Reply) => void>();
  #questionCount = 0;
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
    this.number = number;
    this.end = coreEnd;
    this.#worker = new Worker(threadUrl("server/fronts/front_thread"), { name: `front ${number}`, workerData: setup });
    this.#worker.on("message", (report: Report) => {
      Atomics.sub(setup.unreadCount, 0, 1);
      this.#reportCount++;
      if (report.kind === "stopped") this.#drained.resolve(true);
      if (report.kind === "census" || report.kind === "record") this.#questions.get(report.id)?.(report);
      if (report.kind === "closed") this.#onClosed(report.remoteAddress);
      if (!this.#isStopped) onReport(this, report);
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

  adopt(adoption: Adoption): void {
    this.connectionCount++;
    this.#connections.set(adoption.connection.remoteAddress, adoption.connection);
    this.tell(adoption);
  }

  /** Lists the thread's connections, like `OpenConnections.census`. Returns undefined if it does not respond. */
  async census(filter: string): Promise<Census | undefined> {
    return (await this.#ask<"census">({ kind: "census", id: this.#questionCount++, filter }))?.census;
  }

  /** Returns the thread's recent clients once it has loaded the secret file, or undefined if it does not respond. */
  async record(): Promise<ClientRecord | undefined> {
    return (await this.#ask<"record">({ kind: "record", id: this.#questionCount++ }))?.record;
  }

  async #ask<Kind extends Reply["kind"]>(
    order: Order & { readonly kind: Kind; readonly id: number },
  ): Promise<Extract<Reply, { kind: Kind }> | undefined> {
    const replied = new Promise<Reply>((resolve) => this.#questions.set(order.id, resolve));
    this.tell(order);
    const reply = await within(systemClock, CENSUS_MS_MAX, replied);
    this.#questions.delete(order.id);
    return reply as Extract<Reply, { kind: Kind }> | undefined;
  }

  /** Their calls end too. Otherwise a client that has gone elsewhere would still be granted the lock that it waited for. */
  interruptConnections(): void {
    this.relay?.abortCalls();
    for (const connection of this.#connections.values()) interruptConnection(connection);
  }

  /** Returns whether the thread has drained in time. No call of it reaches the member afterwards, even if it has not. */
  async stop(deadlineMs: number): Promise<boolean> {
    this.tell({ kind: "stop", deadlineMs });
    const hasDrained = await within(systemClock, deadlineMs + DRAIN_GRACE_MS, this.#drained.promise) ?? false;
    this.#isStopped = true;
    this.relay?.close();
    if (!hasDrained) this.interruptConnections();
    return hasDrained;
  }

  /**
   * Ends the thread once it has drained. One that stays stalled ends only with the process: when the runtime tries to
   * interrupt a thread that the system does not run, the core thread can block too.
   */
  async terminate(): Promise<void> {
    await this.#drained.promise;
    await (this.#termination ??= this.#worker.terminate());
  }

  #onClosed(remoteAddress: string): void {
    this.connectionCount--;
    this.#connections.delete(remoteAddress);
  }
}
