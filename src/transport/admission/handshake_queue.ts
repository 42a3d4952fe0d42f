import { RingBuffer } from "../../base/ring_buffer.ts";
import type { Job } from "../../base/steps.ts";
import type { Clock } from "../../io/clock.ts";
import type { Handshake } from "../../io/net.ts";
import { Scheduler } from "./scheduler.ts";
import { TimeAccount } from "./time_account.ts";

/** A handshake is overdue this long after it began. gRPC's clients dial a second member after 250 ms. */
export const HANDSHAKE_OVERDUE_MS = 100;
/** With so many overdue, no further one begins. */
export const HANDSHAKES_OVERDUE_MAX = 8;
/** After this long it no longer counts: silent clients must not shut out the others behind the same proxy. */
export const HANDSHAKE_IGNORED_MS = 500;

/**
 * The TLS handshakes of one client address. They begin in order, in its share of the thread's time, and only as fast as
 * earlier ones end.
 *
 * All clients of a failed member arrive at once. If their handshakes all began, they would all end late, and each client
 * would meanwhile make a second one with another member. One that waits here costs nothing when its client closes it.
 *
 * With 2,000 clients on two cores, all watch again 4.7 s after the leader is killed, and 5.4 s with the scheduler alone.
 */
export class HandshakeQueue implements Job {
  readonly #clock: Clock;
  readonly #time: TimeAccount;
  readonly #waiting = new RingBuffer<Handshake>();
  #overdueCount = 0;
  #isSubmitted = false;

  constructor(clock: Clock, parent?: TimeAccount) {
    this.#clock = clock;
    this.#time = new TimeAccount(parent);
  }

  add(handshake: Handshake): void {
    this.#waiting.push(handshake);
    if (this.#waiting.size === 1 && this.#mayBegin && Scheduler.of(this.#clock).tryRun(this.#time)) this.#beginNext();
    else this.#submit();
  }

  step(): "running" | "done" {
    if (this.#mayBegin) this.#beginNext();
    this.#isSubmitted = this.#mayBegin;
    return this.#isSubmitted ? "running" : "done";
  }

  get #mayBegin(): boolean {
    return this.#waiting.size > 0 && this.#overdueCount < HANDSHAKES_OVERDUE_MAX;
  }

  #submit(): void {
    if (this.#isSubmitted || !this.#mayBegin) return;
    this.#isSubmitted = true;
    Scheduler.of(this.#clock).submit(this.#time, this);
  }

  #beginNext(): void {
    let isOverdue = false;
    const forget = (): void => {
      timer.cancel();
      if (isOverdue) this.#overdueCount--;
      isOverdue = false;
      this.#submit();
    };
    let timer = this.#clock.after(HANDSHAKE_OVERDUE_MS, () => {
      isOverdue = true;
      this.#overdueCount++;
      timer = this.#clock.after(HANDSHAKE_IGNORED_MS - HANDSHAKE_OVERDUE_MS, forget);
    });
    this.#waiting.shift()!(forget);
  }
}
