/** Counters of the services for the metrics, with etcd's buckets. All start at zero with the process. */

import { exponentialBounds, Histogram } from "../base/histogram.ts";
import { Code, type RpcError } from "../transport/rpc/call/mod.ts";

/** Limits on the number and length of client API versions that get their own counter. All others share one counter. */
const CLIENT_VERSIONS_MAX = 32;
const CLIENT_VERSION_SIZE_MAX = 64;

const SEND_SECONDS = exponentialBounds(0.001, 2, 14);

/** The number of streams that failed, with the labels of etcd's metric. */
export interface BrokenStreams {
  readonly direction: "receive" | "send";
  readonly api: "watch" | "lease-keepalive";
  count: number;
}

/** A stream ends with these codes when its client leaves or the server stops. They do not count as failures. */
const USUAL_ENDS: ReadonlySet<Code> = new Set([Code.CANCELED, Code.DEADLINE_EXCEEDED, Code.UNAVAILABLE]);

export class ApiMetrics {
  /** Calls, counted by the API version that the client sends in its metadata. */
  readonly unaryCalls = new VersionCounts();
  readonly streamCalls = new VersionCounts();
  /** The time that a watch stream takes to send all its queued responses, in total and per event. */
  readonly watchSendSeconds = new Histogram(SEND_SECONDS);
  readonly watchSendSecondsPerEvent = new Histogram(SEND_SECONDS);
  /** The time taken to handle a watch create or cancel request, and to handle a progress request. */
  readonly watchControlSeconds = new Histogram(SEND_SECONDS);
  readonly watchProgressSeconds = new Histogram(SEND_SECONDS);
  readonly brokenStreams: BrokenStreams[] = [];

  /** Counts a canceled stream as failed, unless its status code is a usual one. */
  streamCancelled(api: BrokenStreams["api"], { code }: RpcError): void {
    if (USUAL_ENDS.has(code)) return;
    // RESOURCE_EXHAUSTED means that there was no memory for a response. Any other error concerns the client's requests.
    const direction = code === Code.RESOURCE_EXHAUSTED ? "send" : "receive";
    const known = this.brokenStreams.find((streams) => streams.api === api && streams.direction === direction);
    if (known === undefined) this.brokenStreams.push({ direction, api, count: 1 });
    else known.count++;
  }
}

interface VersionCount {
  readonly version: string;
  count: number;
}

/** The labels for clients that send no version, and for versions beyond the limits above. */
const UNKNOWN = "unknown";
const OTHERS = "others";

/** Counts calls by client API version. A client can send any string, so the number of distinct versions is limited. */
export class VersionCounts {
  readonly #counts = new Map<string, VersionCount>();
  /** The counter that was used last. It saves a lookup, since most calls have the same version as the one before. */
  #last: VersionCount = { version: "", count: 0 };

  add(version: string = UNKNOWN): void {
    if (version !== this.#last.version) this.#last = this.#find(version);
    this.#last.count++;
  }

  entries(): Iterable<Readonly<VersionCount>> {
    return this.#counts.values();
  }

  #find(version: string): VersionCount {
    const known = this.#counts.get(version);
    if (known !== undefined) return known;
    const isTooMuch = this.#counts.size >= CLIENT_VERSIONS_MAX || version.length > CLIENT_VERSION_SIZE_MAX;
    if (isTooMuch && version !== OTHERS) return this.#find(OTHERS);
    const added = { version, count: 0 };
    this.#counts.set(version, added);
    return added;
  }
}
