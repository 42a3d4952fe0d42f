/**
 * Sends heartbeats to idle streams while this server is ready, so that clients detect a failure by silence alone. Each
 * round of heartbeats requires one successful linearizable read. Without that read, a member that still hears from its
 * leader but cannot keep up would look healthy.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import { jobOf } from "../base/steps.ts";
import { Watch } from "../gen/etcdserverpb/watch_pb.ts";
import type { Clock, Timer } from "../io/clock.ts";
import { Scheduler } from "../transport/admission/mod.ts";
import { type Method, pathOf, type StreamCall } from "../transport/rpc/call/mod.ts";
import type { ResponseStream } from "./implementation.ts";

/**
 * The interval between heartbeats. It must not change, because released clients suspect that a member has failed once a
 * heartbeat is half a second late.
 */
const INTERVAL_MS = 2000;
/**
 * The interval of the timer that checks whether heartbeats are due. If the read that precedes them has failed, as in an
 * election, it is repeated at the next tick.
 */
const TICK_MS = 100;
const STREAMS_PER_STEP = 32;
/** With this metadata, a stream of etcd's Watch gets empty responses as heartbeats. */
const HEARTBEATS_METADATA = "keelson-heartbeats";

export class FrequentHeartbeats {
  readonly #clock: Clock;
  readonly #checkCluster: () => Promise<void>;
  readonly #heartbeats = new Map<ResponseStream, Uint8Array>();
  #timer: Timer | undefined = undefined;
  #dueMs = 0;
  #isRunning = false;

  constructor(clock: Clock, checkCluster: () => Promise<void>) {
    this.#clock = clock;
    this.#checkCluster = checkCluster;
  }

  /** Sends `heartbeat` on the stream until it is closed. */
  add(call: ResponseStream, heartbeat: Uint8Array): void {
    if (this.#timer === undefined) this.#schedule();
    this.#timer ??= this.#clock.every(TICK_MS, () => this.#tick());
    this.#heartbeats.set(call, heartbeat);
  }

  /** Returns `methods`, with etcd's Watch wrapped to send heartbeats to calls that set HEARTBEATS_METADATA. */
  offerIn(methods: readonly Method[]): Method[] {
    return methods.map((method) => {
      if (method.kind !== "bidi_streaming" || method.path !== pathOf(Watch.method.watch)) return method;
      const handle = (call: StreamCall): void | Promise<void> => {
        const handled = method.handle(call);
        if (call.metadata.get(HEARTBEATS_METADATA) !== "true") return handled;
        this.add(call, EMPTY_BYTES);
        // A client expects heartbeats only after the first. It would never notice a stream that is lost before that.
        return Promise.resolve(handled).then(() => void (call.isClosed || call.send(EMPTY_BYTES)));
      };
      return { ...method, handle };
    });
  }

  /** Schedules the next round for the tick that is nearest to the end of the interval. */
  #schedule(): void {
    this.#dueMs = this.#clock.monotonicMs() + INTERVAL_MS - TICK_MS / 2;
  }

  #tick(): void {
    if (this.#isRunning || this.#clock.monotonicMs() < this.#dueMs) return;
    for (const call of this.#heartbeats.keys()) if (call.isClosed) this.#heartbeats.delete(call);
    if (this.#heartbeats.size === 0) {
      this.#timer?.cancel();
      this.#timer = undefined;
      return;
    }
    this.#isRunning = true;
    this.#schedule();
    this.#checkCluster().then(
      () => Scheduler.of(this.#clock).submit(undefined, jobOf(this.#send(), () => this.#isRunning = false)),
      () => {
        this.#dueMs = 0;
        this.#isRunning = false;
      },
    );
  }

  *#send(): Generator<undefined, void> {
    let count = 0;
    for (const [call, heartbeat] of this.#heartbeats) {
      // A stream with queued output needs no heartbeat, since its client still has data to read.
      if (!call.isClosed && call.queuedSize === 0 && !call.deferIfCrowded?.()) call.send(heartbeat);
      if (++count % STREAMS_PER_STEP === 0) yield;
    }
  }
}
