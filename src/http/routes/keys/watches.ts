/** GET with `watch`: the state of a key or prefix, unless the client has it already, and then its changes. */

import { create, toBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES, utf8 } from "../../../base/bytes.ts";
import { KV } from "../../../gen/etcdserverpb/kv_pb.ts";
import { Watch, WatchRequestSchema } from "../../../gen/keelson/v1/watch_pb.ts";
import { Code, pathOf, statusOf, type StreamMethod } from "../../../transport/rpc/call/mod.ts";
import { type HttpStream, STREAM_FIELDS, type StreamFormat, StreamResponse } from "../../call/mod.ts";
import { type HttpRequest, wholeResponse } from "../../exchange/mod.ts";
import type { Calls } from "./calls.ts";
import { isTransient, type Positions, RESET } from "./events.ts";
import { type KeyRange, prefixRange } from "./reads.ts";
import { PAGE_LENGTH_MAX, parametersOf, type Query } from "./request.ts";
import { statePageOf } from "./state_pages.ts";
import { eventFormat, retryText } from "./stream_format.ts";

const WATCH = pathOf(Watch.method.watch);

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
    this.#format = eventFormat(positions);
  }

  /**
   * The stream is admitted before anything is read for it. Its first read is linearizable, so a member that is behind does not
   * take a position for one in the future. It also checks the permission for the whole range while a refusal can have its status.
   */
  async respond(request: HttpRequest, query: Query, calls: Calls): Promise<Response> {
    const target = parametersOf("prefix" in query ? "a watch of a prefix" : "a watch of a key", query);
    const range = "prefix" in target ? prefixRange(target.prefix) : { key: target.key, rangeEnd: EMPTY_BYTES };
    // A member that is cut off ends its watches, which would otherwise stay silent.
    calls.metadata.set("hasleader", "true");
    // An `EventSource` keeps its URL when it reconnects, so the header is newer than the parameter.
    const known = this.#positions.revisionOf(request.headers.get("last-event-id") || target.lastEventId);
    if (request.method === "HEAD") return await this.#headOf(request, calls, range);
    const { methods } = calls.services;
    return new StreamResponse({ path: WATCH, format: this.#format, stopSignal: this.#stopSignal }, async (stream) => {
      const isResumed = known !== undefined && await this.#tryResume(stream, calls, range, known);
      const revision = isResumed ? known : await this.#sendState(stream, calls, range);
      const watch = create(WatchRequestSchema, { creates: [{ ...range, startRevision: revision + 1n }] });
      stream.call(methods.get(WATCH) as StreamMethod, toBinary(WatchRequestSchema, watch), calls);
    });
  }

  /** HEAD starts no stream, but has the status of one. */
  async #headOf(request: HttpRequest, calls: Calls, range: KeyRange): Promise<Response> {
    await calls.call(KV.method.range, { ...range, countOnly: true }).catch((reason) => {
      if (!isTransient(statusOf(reason))) throw reason;
    });
    return wholeResponse(request, { fields: [...this.#format.fields, ...STREAM_FIELDS] });
  }

  /** False, and nothing is sent, if `revision` is compacted or in the future. */
  async #tryResume(stream: HttpStream, calls: Calls, range: KeyRange, revision: bigint): Promise<boolean> {
    try {
      await stream.sendRead(
        (lifetime) => calls.callEncoded(KV.method.range, { ...range, revision, countOnly: true }, lifetime),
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
      await stream.sendRead((lifetime) => calls.callEncoded(KV.method.range, page, lifetime), (response) => {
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
