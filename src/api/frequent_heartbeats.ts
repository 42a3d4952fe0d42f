/**
 * Tells idle clients that this server can serve, so that they only have to notice silence. One linearizable
 * read vouches for all streams. Without it, a member that still hears its leader but cannot follow would look healthy.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import { jobOf } from "../base/steps.ts";
import { Watch } from "../gen/etcdserverpb/watch_pb.ts";
import type { Clock, Timer } from "../io/clock.ts";
import { Scheduler } from "../transport/admission/mod.ts";
import { type Method, pathOf, type StreamCall } from "../transport/rpc/call/mod.ts";
import type { ResponseStream } from "./implementation.ts";

/** Frozen: released clients suspect a member half a second after a heartbeat was due. */
const INTERVAL_MS = 2000;
/** A read that has failed, as in an election, is repeated at the next tick. */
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

  /** Sends `heartbeat` on the stream until that is closed. */
  add(call: ResponseStream, heartbeat: Uint8Array): void {
    if (this.#timer === undefined) this.#schedule();
    this.#timer ??= this.#clock.every(TICK_MS, () => this.#tick());
    this.#heartbeats.set(call, heartbeat);
  }

  /** `methods`, of which etcd's Watch honors the metadata. */
  offerIn(methods: readonly Method[]): Method[] {
    return methods.map((method) => {
      if (method.kind !== "bidi_streaming" || method.path !== pathOf(Watch.method.watch)) return method;
      const handle = (call: StreamCall): void | Promise<void> => {
        const handled = method.handle(call);
        if (call.metadata.get(HEARTBEATS_METADATA) === "true") this.add(call, EMPTY_BYTES);
        return handled;
      };
      return { ...method, handle };
    });
  }

  /** For the tick that is nearest to the end of the interval. */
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
      // A client that has bytes to read sees no silence.
      if (!call.isClosed && call.queuedSize === 0 && !call.deferIfCrowded?.()) call.send(heartbeat);
      if (++count % STREAMS_PER_STEP === 0) yield;
    }
  }
}
