import type { Clock, Timer } from "../../../io/clock.ts";
import { ConnectionError } from "./connection_error.ts";
import type { FrameWriter } from "./frame_writer.ts";
import { ErrorCode, Flag, FrameType } from "../common/mod.ts";

/** If no other output carries the acknowledgment of a bandwidth probe, it is sent after one to two such intervals. */
export const HTTP2_PROBE_TICK_MS = 10;

/**
 * The payload of the ping that grpc-go sends after the first data of a round trip, to size its windows (frozen:
 * grpc-go's). Acknowledging it at once would double the writes of a watch, so the acknowledgment goes with the next
 * data. The client sends no further probe until then. Every other ping is acknowledged at once.
 */
const BANDWIDTH_PROBE = Uint8Array.of(2, 4, 16, 16, 9, 14, 7, 7);
/** The ping between the two GOAWAYs of a drain; its response tells that the client has seen the first. */
const DRAIN_PING = Uint8Array.of(0x64, 0x72, 0x61, 0x69, 0x6e, 0x69, 0x6e, 0x67);
const WAKE_PING = Uint8Array.of(0x77, 0x61, 0x6b, 0x65, 0, 0, 0, 0);
const KEEPALIVE_PING = new Uint8Array(8);

/** grpc-go forgives two pings that come too soon and ends the connection at the third. */
const PING_STRIKES_MAX = 2;

export interface PingOptions {
  /** A connection is pinged after this long without input. 0 disables keepalive pings. */
  readonly keepaliveIntervalMs: number;
  /** A connection is dropped if it has no input for this long after a keepalive ping. 0 disables the timeout. */
  readonly keepaliveTimeoutMs: number;
  /**
   * A ping that follows another sooner than this counts against PING_STRIKES_MAX. Unlike in etcd, the same interval
   * applies to clients without open calls.
   */
  readonly pingIntervalMinMs: number;
}

/** Acknowledges the client's pings and limits their rate, as grpc-go does. It also sends the server's pings. */
export class Pings {
  /** The connection sets this whenever input arrives. */
  hasRead = false;
  readonly #writer: FrameWriter;
  readonly #clock: Clock;
  readonly #options: PingOptions;
  readonly #probes: ProbeTimer;
  #lastReadMs: number;
  #keepaliveSentMs = -1;
  #lastPingMs = -Infinity;
  #strikes = 0;
  /** The pings that `wake` may still send, including the one whose acknowledgment is awaited. */
  #wakeCount = 0;
  /** Whether the acknowledgment of a bandwidth probe is being delayed, and for how many ticks so far. */
  #isProbeHeld = false;
  #probeTicks = 0;
  /** True while this connection is registered with the `ProbeTimer`. */
  #isTicking = false;

  constructor(writer: FrameWriter, clock: Clock, options: PingOptions, probes: ProbeTimer) {
    this.#writer = writer;
    this.#clock = clock;
    this.#options = options;
    this.#probes = probes;
    this.#lastReadMs = clock.monotonicMs();
  }

  /** Acknowledges the ping in `bytes[start, start + 8)`. A response sent since the last ping resets the strikes. */
  respond(bytes: Uint8Array, start: number): void {
    if (this.#isProbeHeld || !isSame(BANDWIDTH_PROBE, bytes, start)) {
      this.#writer.frame(FrameType.PING, Flag.ACK, 0, bytes.subarray(start, start + 8));
    } else {
      this.#isProbeHeld = true;
      this.#probeTicks = 0;
      if (!this.#isTicking) this.#probes.add(this);
      this.#isTicking = true;
    }

    const nowMs = this.#clock.monotonicMs();
    const sinceMs = nowMs - this.#lastPingMs;
    this.#lastPingMs = nowMs;
    if (this.#writer.hasServed) {
      this.#writer.hasServed = false;
      this.#strikes = 0;
      return;
    }
    if (sinceMs < this.#options.pingIntervalMinMs) this.#strikes++;
    if (this.#strikes > PING_STRIKES_MAX) {
      throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, "too_many_pings");
    }
  }

  /** Acknowledges a delayed bandwidth probe, if any. It is called when other output is about to be sent. */
  serveProbe(): void {
    if (!this.#isProbeHeld) return;
    this.#isProbeHeld = false;
    this.#writer.frame(FrameType.PING, Flag.ACK, 0, BANDWIDTH_PROBE);
  }

  /**
   * Acknowledges a probe that no other output has carried. `ProbeTimer` calls it at each tick until it returns false.
   */
  tickProbe(): boolean {
    if (this.#isProbeHeld) {
      // Skip the first tick, which may come immediately after the probe.
      if (this.#probeTicks++ === 0) return true;
      this.serveProbe();
    }
    this.#isTicking = false;
    return false;
  }

  sendDrainPing(): void {
    this.#writer.frame(FrameType.PING, 0, 0, DRAIN_PING);
  }

  isDrainResponse(bytes: Uint8Array, start: number): boolean {
    return isSame(DRAIN_PING, bytes, start);
  }

  /**
   * Sends up to `count` pings, each after the previous one is acknowledged. The requests of httpx take turns to read
   * the socket, and an upload notices its new window only after a read of its own. If another request has read the
   * WINDOW_UPDATE, the upload hangs until a further frame arrives for it and for each request that is ahead in turn.
   */
  wake(count: number): void {
    if (this.#wakeCount === 0) this.#writer.frame(FrameType.PING, 0, 0, WAKE_PING);
    this.#wakeCount = count;
  }

  /** Sends the next ping of `wake`, if the acknowledged one was its last and `isNeeded()`. */
  continueWake(bytes: Uint8Array, start: number, isNeeded: () => boolean): void {
    if (this.#wakeCount === 0 || !isSame(WAKE_PING, bytes, start)) return;
    const count = this.#wakeCount - 1;
    this.#wakeCount = 0;
    if (count > 0 && isNeeded()) this.wake(count);
  }

  /**
   * Sends a keepalive ping if one is due. Call it once a second. Returns false if the client has not responded in time.
   */
  keepAlive(nowMs: number): boolean {
    if (this.hasRead) {
      this.hasRead = false;
      this.#lastReadMs = nowMs;
      this.#keepaliveSentMs = -1;
    }
    const { keepaliveIntervalMs, keepaliveTimeoutMs } = this.#options;
    if (keepaliveIntervalMs <= 0) return true;
    if (this.#keepaliveSentMs >= 0) {
      return keepaliveTimeoutMs <= 0 || nowMs - this.#keepaliveSentMs < keepaliveTimeoutMs;
    }
    if (nowMs - this.#lastReadMs >= keepaliveIntervalMs) {
      this.#keepaliveSentMs = nowMs;
      this.#writer.frame(FrameType.PING, 0, 0, KEEPALIVE_PING);
    }
    return true;
  }

  /** Whether `keepAlive` has nothing to do before `untilMs`, unless something is read. */
  isQuietUntil(untilMs: number): boolean {
    const { keepaliveIntervalMs } = this.#options;
    return keepaliveIntervalMs <= 0 || untilMs - this.#lastReadMs < keepaliveIntervalMs;
  }

  /** Drops any delayed acknowledgment of a ping. Call it when the connection has ended. */
  close(): void {
    this.#isProbeHeld = false;
  }
}

/**
 * The timer, shared by all connections, that sends delayed acknowledgments of bandwidth probes (the pings with which
 * gRPC clients estimate bandwidth). It stops when no acknowledgment is pending.
 */
export class ProbeTimer {
  readonly #clock: Clock;
  readonly #waiting: Pings[] = [];
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Registers a connection that has delayed a ping's acknowledgment. The timer calls `pings.tickProbe` on each tick
   * until that returns false.
   */
  add(pings: Pings): void {
    this.#waiting.push(pings);
    this.#timer ??= this.#clock.every(HTTP2_PROBE_TICK_MS, () => this.#tick());
  }

  #tick(): void {
    const waiting = this.#waiting;
    let kept = 0;
    for (let i = 0; i < waiting.length; i++) if (waiting[i].tickProbe()) waiting[kept++] = waiting[i];
    waiting.length = kept;
    if (kept > 0) return;
    this.#timer!.cancel();
    this.#timer = undefined;
  }
}

function isSame(ping: Uint8Array, bytes: Uint8Array, start: number): boolean {
  for (let i = 0; i < ping.length; i++) if (bytes[start + i] !== ping[i]) return false;
  return true;
}
