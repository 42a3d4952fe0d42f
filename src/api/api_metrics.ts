/** Counters of the services for the metrics, with etcd's buckets. All start at zero with the process. */

import { exponentialBounds, Histogram } from "../base/histogram.ts";
import { Code, type RpcError } from "../transport/rpc/call/mod.ts";

/** Versions that clients say they have, and the length of one, that are counted by name; all others are counted together. */
const CLIENT_VERSIONS_MAX = 32;
const CLIENT_VERSION_SIZE_MAX = 64;

const SEND_SECONDS = exponentialBounds(0.001, 2, 14);

/** Streams that broke, as etcd tells them apart. */
export interface BrokenStreams {
  readonly direction: "receive" | "send";
  readonly api: "watch" | "lease-keepalive";
  count: number;
}

/** Streams end with these when their client has left or the server stops: nothing is broken then. */
const USUAL_ENDS: ReadonlySet<Code> = new Set([Code.CANCELED, Code.DEADLINE_EXCEEDED, Code.UNAVAILABLE]);

export class ApiMetrics {
  /** Calls by what their clients say of their version. */
  readonly unaryCalls = new VersionCounts();
  readonly streamCalls = new VersionCounts();
  /** Seconds in which a stream of watchers hands over all responses that wait for it, and the same for each event. */
  readonly watchSendSeconds = new Histogram(SEND_SECONDS);
  readonly watchSendSecondsPerEvent = new Histogram(SEND_SECONDS);
  /** Seconds in which watchers are created or cancelled, and in which progress is told. */
  readonly watchControlSeconds = new Histogram(SEND_SECONDS);
  readonly watchProgressSeconds = new Histogram(SEND_SECONDS);
  readonly brokenStreams: BrokenStreams[] = [];

  /** A stream was cancelled for this reason. */
  streamCancelled(api: BrokenStreams["api"], { code }: RpcError): void {
    if (USUAL_ENDS.has(code)) return;
    // There was no space for what the client should get; everything else is about what it sent.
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

/** The name for clients that say no version, and for those whose version is one too many. */
const UNKNOWN = "unknown";
const OTHERS = "others";

/** Calls by version. Clients may say anything, so that only so many versions are told apart. */
export class VersionCounts {
  readonly #counts = new Map<string, VersionCount>();
  /** Most calls are of the same version as the one before. */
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
