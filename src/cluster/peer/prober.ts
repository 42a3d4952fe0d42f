import { utf8Text } from "../../base/bytes.ts";
import { TaskGroup } from "../../io/tasks.ts";
import { PEER_REPLY_SIZE_MAX } from "./limits.ts";
import { idText } from "../membership/mod.ts";
import type { Link } from "./link.ts";

export const PROBING_PATH = "/raft/probing";

/** The pause between probes is the read timeout minus this margin (etcd's value). */
const PROBE_MARGIN_MS = 1000;
const CLOCK_DRIFT_MS_MAX = 1000;
/** Weight of a new round trip in the smoothed value. */
const ROUND_TRIP_WEIGHT = 1 / 8;
/**
 * The value of the log field "round-tripper-name". etcd has a prober for each kind of connection; here one is enough.
 */
const ROUND_TRIPPER = "ROUND_TRIPPER_RAFT_MESSAGE";

/** Asks a peer for its time now and then. This measures the round trip and shows whether the clocks agree. */
export class Prober {
  readonly #link: Link;
  readonly #tasks: TaskGroup;
  /** The smoothed round-trip time to the peer. Undefined before the first response. */
  #roundTripMs: number | undefined;
  #isHealthy = true;
  #isDrifting = false;

  constructor(link: Link) {
    this.#link = link;
    this.#tasks = new TaskGroup(link.context.clock);
  }

  start(): void {
    const { readTimeoutMs } = this.#link.context;
    const intervalMs = Math.max(readTimeoutMs - PROBE_MARGIN_MS, readTimeoutMs / 2);
    this.#tasks.repeat(intervalMs, () => this.#probe());
  }

  stop(): void {
    this.#tasks.stop();
  }

  async #probe(): Promise<void> {
    const { clock } = this.#link.context;
    const startMs = clock.monotonicMs();
    let remoteMs: number | undefined;
    let reason = "it has no peer URL";
    try {
      remoteMs = await this.#ask();
    } catch (error) {
      reason = (error as Error).message;
    }
    if (this.#tasks.isStopped) return;
    if (remoteMs === undefined) return this.#fail(reason);
    this.#isHealthy = true;
    this.#observe(clock.monotonicMs() - startMs, remoteMs);
  }

  /** Probes the peer and returns its wall-clock time in milliseconds, or undefined if it has no URL. */
  async #ask(): Promise<number | undefined> {
    const url = this.#link.picker.picked;
    if (url === undefined) return undefined;
    const { client, connectTimeoutMs, readTimeoutMs } = this.#link.context;
    const patience = {
      connectMs: connectTimeoutMs,
      responseMs: readTimeoutMs,
      idleMs: readTimeoutMs,
      writeMs: readTimeoutMs,
    };
    const request = { method: "GET", path: PROBING_PATH, headers: [], patience } as const;
    const { status, body } = await client.collect(url, request, PEER_REPLY_SIZE_MAX);
    if (status !== 200) throw new Error(`got unexpected HTTP status code ${status} from ${url.text}`);
    const { OK, Now } = JSON.parse(utf8Text(body)) as { OK?: unknown; Now?: unknown };
    const nowMs = OK === true && typeof Now === "string" ? Date.parse(Now) : NaN;
    if (Number.isNaN(nowMs)) throw new Error(`got no time from ${url.text}`);
    return nowMs;
  }

  #fail(reason: string): void {
    if (!this.#isHealthy) return;
    this.#isHealthy = false;
    this.#link.context.log.warn("prober detected unhealthy status", { ...this.#logFields(), "error": reason });
  }

  #observe(tookMs: number, remoteMs: number): void {
    const before = this.#roundTripMs ?? tookMs;
    this.#roundTripMs = before + ROUND_TRIP_WEIGHT * (tookMs - before);
    this.#link.metrics.roundTripSeconds.observe(this.#roundTripMs / 1000);
    const driftMs = this.#link.context.clock.wallMs() - remoteMs - this.#roundTripMs / 2;
    const isDrifting = Math.abs(driftMs) > CLOCK_DRIFT_MS_MAX;
    if (isDrifting && !this.#isDrifting) {
      this.#link.context.log.warn("prober found high clock drift", {
        ...this.#logFields(),
        "clock-drift": `${Math.round(driftMs) / 1000}s`,
      });
    }
    this.#isDrifting = isDrifting;
  }

  #logFields(): Record<string, string> {
    return {
      "round-tripper-name": ROUND_TRIPPER,
      "remote-peer-id": idText(this.#link.peerId),
      "rtt": `${(this.#roundTripMs ?? 0).toFixed(3)}ms`,
    };
  }
}
