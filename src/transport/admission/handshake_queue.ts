import { RingBuffer } from "../../base/ring_buffer.ts";
import type { Clock } from "../../io/clock.ts";
import type { Handshake } from "../../io/net.ts";
import { Scheduler } from "./scheduler.ts";
import { TimeAccount } from "./time_account.ts";

/**
 * The maximum number of incoming TLS handshakes that begin per event-loop iteration. Bun advances five per iteration,
 * the newest first. If more than that began, the older ones would starve until their timeout. The fifth is left for
 * this thread's outgoing connections.
 */
export const HANDSHAKES_PER_ITERATION = 4;
/**
 * The maximum number of handshakes per lane (see LANES) that have left the queue and wait in the scheduler. They are
 * limited because they might all begin at once.
 */
export const HANDSHAKES_SCHEDULED_MAX = 64;
/** A handshake is overdue this long after it began. gRPC's clients dial a second member after 250 ms. */
export const HANDSHAKE_OVERDUE_MS = 100;
/** A source (usually a client address) with this many overdue handshakes may not begin another. */
export const HANDSHAKES_OVERDUE_MAX = 8;
/**
 * After this long a handshake no longer counts as overdue, so silent clients cannot block others behind the same proxy.
 */
export const HANDSHAKE_IGNORED_MS = 500;

/**
 * The queue has a lane for each class of connection. "guests" are likely browsers at addresses from which no user has
 * called (see `Newcomers`). "others" have no client account: peers, metrics and refused connections.
 */
const LANES = ["clients", "guests", "others"] as const;
type LaneName = typeof LANES[number];

class Lane {
  readonly sources = new RingBuffer<HandshakeSource>();
  scheduledCount = 0;

  get isOpen(): boolean {
    return this.scheduledCount < HANDSHAKES_SCHEDULED_MAX;
  }
}

/**
 * The waiting TLS handshakes and the CPU time account of one client address. In the queue's lane "others" (see LANES),
 * one source stands for a whole listener.
 */
export class HandshakeSource {
  readonly lane: LaneName;
  readonly time: TimeAccount;
  readonly waiting: RingBuffer<Handshake> = new RingBuffer();
  overdueCount = 0;
  /** True while the source waits in the queue or in the scheduler. */
  isQueued = false;

  constructor(lane: LaneName, parent?: TimeAccount) {
    this.lane = lane;
    this.time = new TimeAccount(parent);
  }
}

const queues = new WeakMap<Clock, HandshakeQueue>();

/**
 * The TLS handshakes that wait to begin on one thread. A few begin in each iteration, in the order of arrival, and each
 * in its source's share of CPU time. 10,000 of them take seconds, so a strict FIFO would let a crowd shut out everyone
 * else:
 *
 * - A source is in the queue at most once, so a flood from one address delays only that address.
 * - Lanes take turns, so peers do not wait for clients, nor services for guests.
 * - Each iteration begins with the newest source, so a health probe need not wait for a crowd that came before it.
 *
 * A source also waits while its clients are slow to finish their handshakes. If more began, all would finish late, and
 * each client would meanwhile dial another member. With 2,000 clients on two cores, that rule shortened a failover from
 * 5.4 s to 4.7 s.
 */
export class HandshakeQueue {
  readonly #clock: Clock;
  readonly #lanes: Readonly<Record<LaneName, Lane>> = { clients: new Lane(), guests: new Lane(), others: new Lane() };
  #laneIndex = 0;
  /** The last source that arrived after this iteration's quota of handshakes was used up. It is in no lane yet. */
  #newest: HandshakeSource | undefined = undefined;
  #turnsLeft = HANDSHAKES_PER_ITERATION;
  /** How many times the runtime has read input for a TLS handshake in this event-loop iteration. */
  #readCount = 0;
  #isIterationDeferred = false;

  /** Returns the handshake queue for `clock`, creating it on first use. All listeners of a thread thus share one. */
  static of(clock: Clock): HandshakeQueue {
    let queue = queues.get(clock);
    if (queue === undefined) queues.set(clock, queue = new HandshakeQueue(clock));
    return queue;
  }

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(source: HandshakeSource, handshake: Handshake): void {
    source.waiting.push(handshake);
    if (this.#turnsLeft > 0) {
      this.#enqueue(source);
      this.#giveTurns();
    } else if (needsPlace(source)) {
      if (this.#newest !== undefined) this.#lanes[this.#newest.lane].sources.push(this.#newest);
      this.#newest = source;
      source.isQueued = true;
    }
  }

  #enqueue(source: HandshakeSource): void {
    if (!needsPlace(source)) return;
    source.isQueued = true;
    this.#lanes[source.lane].sources.push(source);
    this.#deferIteration();
  }

  #deferIteration(): void {
    if (this.#isIterationDeferred) return;
    this.#isIterationDeferred = true;
    this.#clock.defer(this.#onIteration);
  }

  readonly #onIteration = (): void => {
    const newest = this.#newest;
    this.#newest = undefined;
    this.#isIterationDeferred = false;
    // If the runtime has continued its maximum number of handshakes, it may have a backlog, and must catch up first.
    // One handshake may still begin, or clients that trickle their handshakes could stop the queue.
    this.#turnsLeft = this.#readCount > HANDSHAKES_PER_ITERATION ? 1 : HANDSHAKES_PER_ITERATION;
    this.#readCount = 0;
    if (newest !== undefined) {
      const lane = this.#lanes[newest.lane];
      if (lane.isOpen && this.#turnsLeft > 1) this.#giveTurn(newest);
      else lane.sources.push(newest);
    }
    this.#giveTurns();
  };

  #giveTurns(): void {
    while (this.#turnsLeft > 0) {
      const source = this.#takeNext();
      if (source === undefined) return;
      this.#giveTurn(source);
    }
  }

  #takeNext(): HandshakeSource | undefined {
    for (let count = 0; count < LANES.length; count++) {
      this.#laneIndex = (this.#laneIndex + 1) % LANES.length;
      const { sources, isOpen } = this.#lanes[LANES[this.#laneIndex]];
      if (isOpen && sources.size > 0) return sources.shift();
    }
    return undefined;
  }

  #giveTurn(source: HandshakeSource): void {
    const scheduler = Scheduler.of(this.#clock);
    const lane = this.#lanes[source.lane];
    this.#deferIteration();
    if (scheduler.tryRun(source.time)) {
      if (this.#beginNext(source)) this.#turnsLeft--;
      return;
    }
    this.#turnsLeft--;
    lane.scheduledCount++;
    scheduler.later(source.time, () => {
      lane.scheduledCount--;
      this.#beginNext(source);
      this.#giveTurns();
    });
  }

  /** Begins the source's next handshake. Returns false if it ended at once, usually because its client had left. */
  #beginNext(source: HandshakeSource): boolean {
    let isOverdue = false;
    let isPending = true;
    const forget = (): void => {
      timer.cancel();
      if (isOverdue) source.overdueCount--;
      isOverdue = isPending = false;
      this.#enqueue(source);
    };
    let timer = this.#clock.after(HANDSHAKE_OVERDUE_MS, () => {
      isOverdue = true;
      source.overdueCount++;
      timer = this.#clock.after(HANDSHAKE_IGNORED_MS - HANDSHAKE_OVERDUE_MS, forget);
    });
    source.waiting.shift()!(forget, () => {
      this.#readCount++;
      this.#deferIteration();
    });
    source.isQueued = false;
    this.#enqueue(source);
    return isPending;
  }
}

function needsPlace({ isQueued, waiting, overdueCount }: HandshakeSource): boolean {
  return !isQueued && waiting.size > 0 && overdueCount < HANDSHAKES_OVERDUE_MAX;
}
