/** The call counters of one method. They are plain numbers, so a call costs only a few additions. */

import { Histogram } from "../../../base/histogram.ts";
import type { Clock } from "../../../io/clock.ts";

/** The number of gRPC status codes, from OK to UNAUTHENTICATED. */
const CODE_COUNT = 17;

/** The histogram's bucket bounds in seconds, as in etcd's gRPC metrics library. */
const CALL_SECONDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export class CallMetrics {
  startedCount = 0;
  /** The number of messages received. The next fields hold their total bytes, and the same for sent messages. */
  receivedCount = 0;
  receivedSize = 0;
  sentCount = 0;
  sentSize = 0;
  /** Calls that have ended, by their status code. */
  readonly endedCounts: number[] = new Array<number>(CODE_COUNT).fill(0);
  /** The latency of completed calls, if it is measured. */
  readonly seconds: Histogram | undefined;
  readonly #clock: Clock | undefined;

  /** Creates the counters. A histogram of call durations is kept only if `clock` is given. */
  constructor(clock?: Clock) {
    this.#clock = clock;
    this.seconds = clock && new Histogram(CALL_SECONDS);
  }

  /** Counts a started call. Returns a non-negative value that must be passed to `end`. */
  begin(): number {
    this.startedCount++;
    return this.#clock === undefined ? 0 : this.#clock.monotonicMs();
  }

  end(code: number, begun: number): void {
    this.endedCounts[code]++;
    if (this.#clock !== undefined) this.seconds!.observe((this.#clock.monotonicMs() - begun) / 1000);
  }

  received(size: number): void {
    this.receivedCount++;
    this.receivedSize += size;
  }

  sent(size: number): void {
    this.sentCount++;
    this.sentSize += size;
  }
}

/** Placeholder counters for calls that are left out of the metrics. */
export const UNCOUNTED = new CallMetrics();
