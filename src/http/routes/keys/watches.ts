/** GET with `watch`: a call of keelson.v1.Watch/Observe, in the format of Server-Sent Events. */

import { create, toBinary } from "@bufbuild/protobuf";
import { SELF_CONTAINED_METADATA } from "../../../api/mod.ts";
import { KV } from "../../../gen/etcdserverpb/kv_pb.ts";
import { ObserveRequestSchema } from "../../../gen/keelson/v1/watch_pb.ts";
import { statusOf, type StreamMethod } from "../../../transport/rpc/call/mod.ts";
import { OBSERVE_PATH, STREAM_FIELDS, StreamResponse } from "../../call/mod.ts";
import { type HttpRequest, wholeResponse } from "../../exchange/mod.ts";
import type { Calls } from "./calls.ts";
import { isTransient } from "./events.ts";
import { type KeyRange, prefixRange } from "./reads.ts";
import { parametersOf, type Query } from "./request.ts";
import { EVENT_FORMAT } from "./stream_format.ts";

export async function watch(
  request: HttpRequest,
  query: Query,
  calls: Calls,
  stopSignal: AbortSignal,
): Promise<Response> {
  const target = parametersOf("prefix" in query ? "a watch of a prefix" : "a watch of a key", query);
  const keys = "prefix" in target ? { prefix: target.prefix } : { key: target.key };
  if (request.method === "HEAD") return await headOf(request, calls, keys.prefix ? prefixRange(keys.prefix) : keys);
  // The Last-Event-ID header overrides the query parameter, because an `EventSource` reconnects with its original URL.
  const position = request.headers.get("last-event-id") || target.lastEventId;
  const observed = toBinary(ObserveRequestSchema, create(ObserveRequestSchema, { ...keys, position }));
  calls.metadata.set(SELF_CONTAINED_METADATA, "true");
  return new StreamResponse({ path: OBSERVE_PATH, format: EVENT_FORMAT, stopSignal }, (stream) => {
    stream.call(calls.services.methods.get(OBSERVE_PATH) as StreamMethod, observed, calls);
  });
}

/** Responds to HEAD with the status and headers that the watch would have, without starting a stream. */
async function headOf(request: HttpRequest, calls: Calls, range: Partial<KeyRange>): Promise<Response> {
  calls.metadata.set("hasleader", "true");
  await calls.call(KV.method.range, { ...range, countOnly: true }).catch((reason) => {
    if (!isTransient(statusOf(reason))) throw reason;
  });
  return wholeResponse(request, { fields: [...EVENT_FORMAT.fields, ...STREAM_FIELDS] });
}
