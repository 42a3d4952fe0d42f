import { Budget, Scheduler } from "../../admission/mod.ts";
import type { Clock } from "../../../io/clock.ts";
import { BufferPool } from "../../../base/memory/buffer_pool.ts";
import { DEFAULT_WINDOW_SIZE } from "../common/mod.ts";
import { HTTP2_CONNECTION_WINDOW_SIZE } from "./limits.ts";
import { FlushQueue } from "./flush_queue.ts";
import { type PingOptions, ProbeTimer } from "./pings.ts";
import type { Application } from "./stream.ts";

/** The default limit on concurrent streams of a connection. Further streams get REFUSED_STREAM. */
const HTTP2_CONCURRENT_STREAMS_MAX = 0xffff_ffff;
/**
 * Size of a request's header list (grpc-go: 16 MiB); above it the stream is reset (FRAME_SIZE_ERROR, as grpc-go does).
 */
const HTTP2_HEADER_LIST_SIZE_MAX = 256 * 1024;

export interface Http2ServerOptions extends Partial<PingOptions> {
  readonly application: Application;
  readonly clock: Clock;
  /** The memory budget, which other protocols may share. Default: a new one of RPC_BUFFERED_BYTES_MAX. */
  readonly budget?: Budget;
  /** SETTINGS_MAX_CONCURRENT_STREAMS. Default: no limit, which is not announced. */
  readonly concurrentStreamsMax?: number;
  readonly headerListSizeMax?: number;
}

/** What the connections of a server have in common. */
export class Shared implements PingOptions {
  readonly application: Application;
  readonly clock: Clock;
  readonly budget: Budget;
  readonly connectionWindow: number;
  readonly concurrentStreamsMax: number;
  readonly headerListSizeMax: number;
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly pingIntervalMinMs: number;
  readonly buffers: BufferPool = new BufferPool();
  readonly flushes: FlushQueue = new FlushQueue();
  readonly probes: ProbeTimer;
  readonly scheduler: Scheduler;

  /**
   * Options that are not set default to the constants above, and the keepalive times to grpc-go's. Unlike in grpc-go,
   * pings have no minimum interval by default.
   */
  constructor(options: Http2ServerOptions) {
    this.application = options.application;
    this.clock = options.clock;
    this.budget = options.budget ?? new Budget();
    const { unreservedSizeMax } = this.budget;
    this.connectionWindow = Math.max(
      2 * DEFAULT_WINDOW_SIZE,
      Math.min(HTTP2_CONNECTION_WINDOW_SIZE, Math.floor(unreservedSizeMax)),
    );
    this.concurrentStreamsMax = options.concurrentStreamsMax ?? HTTP2_CONCURRENT_STREAMS_MAX;
    this.headerListSizeMax = options.headerListSizeMax ?? HTTP2_HEADER_LIST_SIZE_MAX;
    this.keepaliveIntervalMs = options.keepaliveIntervalMs ?? 2 * 60 * 60 * 1000;
    this.keepaliveTimeoutMs = options.keepaliveTimeoutMs ?? 20_000;
    this.pingIntervalMinMs = options.pingIntervalMinMs ?? 0;
    this.probes = new ProbeTimer(options.clock);
    this.scheduler = Scheduler.of(options.clock);
  }
}
