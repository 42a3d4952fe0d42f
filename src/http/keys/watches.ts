/** GET with `watch`: the state of a key or prefix, unless the client has it already, and then its changes. */

import { create, toBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { KV } from "../../gen/etcdserverpb/kv_pb.ts";
import { Watch, WatchRequestSchema } from "../../gen/keelson/v1/watch_pb.ts";
import {
  Code,
  pathOf,
  retryAfterMs,
  type RpcError,
  statusOf,
  type StreamMethod,
} from "../../transport/rpc/call/mod.ts";
import { type HttpStream, type StreamFormat, StreamResponse } from "../stream/mod.ts";
import type { Calls } from "./calls.ts";
import { encodeResponse, endText, isTransient, type Positions, RESET } from "./events.ts";
import { responsePieces } from "./large_events.ts";
import { type KeyRange, prefixRange } from "./reads.ts";
import { problemBody, problemOf, problemResponse, SAFE_HEADERS } from "./responses.ts";
import { statePageOf } from "./state_pages.ts";
import { PAGE_LENGTH_MAX, parametersOf, type Query } from "./target.ts";

const WATCH = pathOf(Watch.method.watch);

/** A client reconnects after one to two times this, so that those of a failed member do not all arrive at once. */
const RETRY_MS = 1000;
/** The same for a refused guest. It is one of a crowd, and each attempt may cost a TLS handshake. */
const GUEST_RETRY_MS = 10_000;

const HEADERS = {
  ...SAFE_HEADERS,
  "content-type": "text/event-stream; charset=utf-8",
  // Chromium makes a second request for a URL wait while it stores the first response.
  "cache-control": "no-store, no-transform",
};

/** How far the state was sent. */
interface Progress {
  /** Undefined before the first page. */
  readonly revision?: bigint;
  /** Undefined after the last page. */
  readonly nextKey?: Uint8Array;
}

export class Watches {
  readonly #positions: Positions;
  readonly #stopSignal: AbortSignal;
  readonly #format: StreamFormat;

  constructor(positions: Positions, stopSignal: AbortSignal) {
    this.#positions = positions;
    this.#stopSignal = stopSignal;
    this.#format = {
      // fetch-event-source and r3labs/sse do not reconnect after a complete response.
      abortsAtStop: true,
      encode: (message) => encodeResponse(positions, message),
      pieces: (message) => responsePieces(positions, message),
      end: (error) => error === undefined ? EMPTY_BYTES : utf8(endText(error)),
      statusOfEmpty,
      bodyOfEmpty,
    };
  }

  /**
   * The stream is admitted before anything is read for it. Its first read is linearizable, so a member that is behind does not
   * take a position for one in the future. It also checks the permission for the whole range while a refusal can have its status.
   */
  async respond(request: Request, query: Query, calls: Calls): Promise<Response> {
    const target = parametersOf("prefix" in query ? "a watch of a prefix" : "a watch of a key", query);
    const range = "prefix" in target ? prefixRange(target.prefix) : { key: target.key, rangeEnd: EMPTY_BYTES };
    // A member that is cut off ends its watches, which would otherwise stay silent.
    calls.metadata.set("hasleader", "true");
    // An `EventSource` keeps its URL when it reconnects, so the header is newer than the parameter.
    const known = this.#positions.revisionOf(request.headers.get("last-event-id") || target.lastEventId);
    if (request.method === "HEAD") return await headOf(calls, range);
    const { clock, methods } = calls.services;
    const options = { path: WATCH, headers: HEADERS, client: calls, clock, stopSignal: this.#stopSignal };
    return new StreamResponse(this.#format, options, async (stream) => {
      const isResumed = known !== undefined && await this.#tryResume(stream, calls, range, known);
      const revision = isResumed ? known : await this.#sendState(stream, calls, range);
      const watch = create(WatchRequestSchema, { creates: [{ ...range, startRevision: revision + 1n }] });
      stream.call(methods.get(WATCH) as StreamMethod, toBinary(WatchRequestSchema, watch), calls);
    });
  }

  /** False, and nothing is sent, if `revision` is compacted or in the future. */
  async #tryResume(stream: HttpStream, calls: Calls, range: KeyRange, revision: bigint): Promise<boolean> {
    try {
      await stream.sendRead(
        (gone) => calls.callEncoded(KV.method.range, { ...range, revision, countOnly: true }, gone),
        () => [utf8(retryText() + this.#positions.event("progress", revision))],
      );
      return true;
    } catch (reason) {
      if (statusOf(reason).code !== Code.OUT_OF_RANGE) throw reason;
      return false;
    }
  }

  /** Reads each page when the client has taken the one before. Returns the revision of the state. */
  async #sendState(stream: HttpStream, calls: Calls, { key, rangeEnd }: KeyRange): Promise<bigint> {
    let sent: Progress = { nextKey: key };
    while (sent.revision === undefined || sent.nextKey !== undefined) {
      const isFirst = sent.revision === undefined;
      const page = {
        key: sent.nextKey,
        rangeEnd,
        revision: sent.revision,
        limit: PAGE_LENGTH_MAX,
        serializable: !isFirst,
      };
      await stream.sendRead((gone) => calls.callEncoded(KV.method.range, page, gone), (response) => {
        const { text, revision, nextKey } = statePageOf(response, sent.revision);
        sent = { revision, nextKey };
        const before = isFirst ? retryText() + RESET : "";
        const after = nextKey === undefined ? this.#positions.event("synced", revision) : "";
        return [utf8(before), text, utf8(after)];
      });
    }
    return sent.revision;
  }
}

/** HEAD starts no stream, but has the status of one. */
async function headOf(calls: Calls, range: KeyRange): Promise<Response> {
  await calls.call(KV.method.range, { ...range, countOnly: true }).catch((reason) => {
    if (!isTransient(statusOf(reason))) throw reason;
  });
  return new Response(null, { headers: HEADERS });
}

/** Any status but 200 ends an `EventSource` for good, so only a permanent failure gets one. */
function statusOfEmpty(error: RpcError | undefined, headers: Headers): number {
  if (error === undefined || isTransient(error)) return 200;
  const problem = problemResponse(error, "GET");
  for (const [name, value] of problem.headers) headers.set(name, value);
  return problem.status;
}

function bodyOfEmpty(error: RpcError | undefined): Uint8Array {
  if (error === undefined) return EMPTY_BYTES;
  if (!isTransient(error)) return problemBody(problemOf(error));
  const retryMs = problemOf(error).reason === "GUEST_LIMIT_EXCEEDED" ? GUEST_RETRY_MS : RETRY_MS;
  return utf8(retryText(retryAfterMs(error.details), retryMs) + endText(error));
}

/** A field of the event that must follow it. */
function retryText(waitMs = 0, retryMs: number = RETRY_MS): string {
  return `retry: ${Math.round(waitMs + retryMs * (1 + Math.random()))}\n`;
}
