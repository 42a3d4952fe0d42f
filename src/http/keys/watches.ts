/** GET with `watch`: the state of a key or prefix, unless the client has it already, and then its changes. */

import { create, toBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES, successor, utf8 } from "../../base/bytes.ts";
import { KV, type RangeResponse } from "../../gen/etcdserverpb/kv_pb.ts";
import { Watch, WatchRequestSchema } from "../../gen/keelson/v1/watch_pb.ts";
import { Code, pathOf, retryAfterMs, statusOf, type StreamMethod } from "../../transport/rpc/call/mod.ts";
import { type StreamFormat, StreamResponse } from "../stream/mod.ts";
import type { Calls } from "./calls.ts";
import { encodeResponse, endText, isTransient, pageText, type Positions, RESET } from "./events.ts";
import { responsePieces } from "./large_events.ts";
import { type KeyRange, prefixRange } from "./reads.ts";
import { SAFE_HEADERS } from "./responses.ts";
import { PAGE_LENGTH_MAX, parametersOf, type Query } from "./target.ts";

const WATCH = pathOf(Watch.method.watch);

/** A client reconnects after one to two times this, so that those of a failed member do not all arrive at once. */
const RETRY_MS = 1000;

const HEADERS = {
  ...SAFE_HEADERS,
  "content-type": "text/event-stream; charset=utf-8",
  // Chromium makes a second request for a URL wait while it stores the first response.
  "cache-control": "no-store, no-transform",
};

/** How a stream begins: with the state at `revision`, or behind it. */
interface Start {
  readonly revision: bigint;
  /** The next page of the state. A paused client holds only its text. */
  page?: RangeResponse;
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
    };
  }

  /** Rejects if the failure is permanent. Any status but 200 ends an `EventSource` for good. */
  async respond(request: Request, query: Query, calls: Calls): Promise<Response> {
    const target = parametersOf("prefix" in query ? "a watch of a prefix" : "a watch of a key", query);
    const range = "prefix" in target ? prefixRange(target.prefix) : { key: target.key, rangeEnd: EMPTY_BYTES };
    // A member that is cut off ends its watches, which would otherwise stay silent.
    calls.metadata.set("hasleader", "true");
    // An `EventSource` keeps its URL when it reconnects, so the header is newer than the parameter.
    const known = this.#positions.revisionOf(request.headers.get("last-event-id") || target.lastEventId);
    try {
      return this.#stream(calls, range, await startOf(calls, range, known));
    } catch (reason) {
      const error = statusOf(reason);
      if (!isTransient(error)) throw error;
      return new Response(retryText(retryAfterMs(error.details)) + endText(error), { headers: HEADERS });
    }
  }

  #stream(calls: Calls, range: KeyRange, start: Start): Response {
    const { clock, methods } = calls.services, { revision } = start;
    const options = { path: WATCH, headers: HEADERS, client: calls, clock, stopSignal: this.#stopSignal };
    return new StreamResponse(this.#format, options, async (stream) => {
      const first = start.page === undefined ? this.#positions.event("progress", revision) : RESET;
      await stream.write(utf8(retryText() + first));
      while (start.page !== undefined) {
        const { text, key } = this.#takePage(start);
        await stream.write(text);
        if (key === undefined) break;
        const next = { ...range, key, revision, limit: PAGE_LENGTH_MAX, serializable: true };
        start.page = await calls.complete(KV.method.range, next).finally(() => calls.release());
      }
      const request = create(WatchRequestSchema, { creates: [{ ...range, startRevision: revision + 1n }] });
      stream.call(methods.get(WATCH) as StreamMethod, toBinary(WatchRequestSchema, request), calls);
    });
  }

  /** `key` is where the next page begins. */
  #takePage(start: Start): { text: Uint8Array; key?: Uint8Array } {
    const { kvs, more } = start.page!, text = pageText(kvs, start.revision);
    start.page = undefined;
    if (more) return { text: utf8(text), key: successor(kvs.at(-1)!.key) };
    return { text: utf8(text + this.#positions.event("synced", start.revision)) };
  }
}

/**
 * Both reads are linearizable, so a member that is behind does not take a position for one in the future. They also check the
 * permission for the whole range while a refusal can still have its own status.
 */
async function startOf(calls: Calls, range: KeyRange, known: bigint | undefined): Promise<Start> {
  try {
    if (known !== undefined) {
      await calls.call(KV.method.range, { ...range, revision: known, countOnly: true });
      return { revision: known };
    }
  } catch (reason) {
    // Compacted, or in the future.
    if (statusOf(reason).code !== Code.OUT_OF_RANGE) throw reason;
  }
  const page = await calls.call(KV.method.range, { ...range, limit: PAGE_LENGTH_MAX });
  return { revision: page.header!.revision, page };
}

/** A field of the event that must follow it. */
function retryText(waitMs = 0): string {
  return `retry: ${Math.round(waitMs + RETRY_MS * (1 + Math.random()))}\n`;
}
