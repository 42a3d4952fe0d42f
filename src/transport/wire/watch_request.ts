import { EMPTY_BYTES } from "../../base/bytes.ts";
import { WireReader } from "../../base/varint.ts";
import type { Handles } from "../../base/handles.ts";
import {
  newWatchCancelRequest,
  newWatchCreateRequest,
  newWatchProgressRequest,
  readWatchCancelRequest,
  readWatchCreateRequest,
  readWatchProgressRequest,
} from "../../gen/codecs/etcdserverpb.ts";
import {
  type WatchCancelRequest,
  type WatchCreateRequest,
  type WatchProgressRequest,
  WatchRequestTag,
} from "../../gen/fields/etcdserverpb.ts";
import { WatchRequestTag as BrowserRequestTag } from "../../gen/fields/keelson.v1.ts";

true satisfies Handles<typeof WatchRequestTag, "createRequest" | "cancelRequest" | "progressRequest">;
true satisfies Handles<WatchProgressRequest, never>;
true satisfies Handles<typeof BrowserRequestTag, "creates" | "streamId" | "frequentHeartbeats">;

/** A decoded request of etcd's Watch. Its kind is "none" if the message has no known request field. */
export type WatchRequest =
  | { readonly kind: "create"; readonly create: WatchCreateRequest }
  | { readonly kind: "cancel" } & WatchCancelRequest
  | { readonly kind: "progress" }
  | { readonly kind: "none" };

const PROGRESS: WatchRequest = { kind: "progress" };
const NOTHING: WatchRequest = { kind: "none" };

export function decodeWatchRequest(bytes: Uint8Array): WatchRequest {
  const reader = new WireReader(bytes);
  let request = NOTHING;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    // As in any protobuf oneof, the last field wins, and repeats of the same field are merged.
    if (tag === WatchRequestTag.createRequest) {
      const create = request.kind === "create" ? request.create : newWatchCreateRequest();
      request = { kind: "create", create: readWatchCreateRequest(reader.message(), create) };
    } else if (tag === WatchRequestTag.cancelRequest) {
      if (request.kind !== "cancel") request = { kind: "cancel", ...newWatchCancelRequest() };
      readWatchCancelRequest(reader.message(), request);
    } else if (tag === WatchRequestTag.progressRequest) {
      readWatchProgressRequest(reader.message(), newWatchProgressRequest());
      request = PROGRESS;
    } else reader.skip(tag);
  }
  return request;
}

/**
 * Yields the create requests of a keelson.v1.WatchRequest. Each is also a valid WatchRequest of etcd, since both use
 * the same tag. They are read lazily, because a million empty ones fit into one request.
 */
export function* watchCreatesIn(request: Uint8Array): Generator<Uint8Array, void> {
  const reader = new WireReader(request);
  for (let start = 0, tag = reader.nextTag(); tag !== 0; start = reader.position, tag = reader.nextTag()) {
    reader.skip(tag);
    if (tag === BrowserRequestTag.creates) yield request.subarray(start, reader.position);
  }
}

export interface WatchStreamOptions {
  /** A view into the request's bytes. */
  streamId: Uint8Array;
  frequentHeartbeats: boolean;
  createCount: number;
}

/** Decodes the stream-wide options of a keelson.v1.WatchRequest, and counts its requests to create watchers. */
export function watchStreamOptionsIn(request: Uint8Array): WatchStreamOptions {
  const reader = new WireReader(request);
  const options: WatchStreamOptions = { streamId: EMPTY_BYTES, frequentHeartbeats: false, createCount: 0 };
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === BrowserRequestTag.creates) options.createCount++;
    if (tag === BrowserRequestTag.streamId) options.streamId = reader.view();
    else if (tag === BrowserRequestTag.frequentHeartbeats) options.frequentHeartbeats = reader.bool();
    else reader.skip(tag);
  }
  return options;
}
