import { EMPTY_BYTES } from "../../base/bytes.ts";
import { WireReader } from "../../base/varint.ts";

/** WatchCreateRequest.FilterType (frozen). Others mean nothing. */
const NO_PUT = 0;
const NO_DELETE = 1;

export interface WatchCreateRequest {
  key: Uint8Array;
  rangeEnd: Uint8Array;
  startRevision: number;
  progressNotify: boolean;
  noPut: boolean;
  noDelete: boolean;
  prevKv: boolean;
  watchId: bigint;
  fragment: boolean;
}

/** "none": nothing was asked that is known here. */
export type WatchRequest =
  | { readonly kind: "create"; readonly create: WatchCreateRequest }
  | { readonly kind: "cancel"; readonly watchId: bigint }
  | { readonly kind: "progress" }
  | { readonly kind: "none" };

const PROGRESS: WatchRequest = { kind: "progress" };
const NOTHING: WatchRequest = { kind: "none" };

export function decodeWatchRequest(bytes: Uint8Array): WatchRequest {
  const reader = new WireReader(bytes);
  let request = NOTHING;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    // Of several requests the last one counts, but parts of the same one merge.
    if (tag === 10) {
      const create = request.kind === "create" ? request.create : newCreateRequest();
      readCreate(reader.message(), create);
      request = { kind: "create", create };
    } else if (tag === 18) {
      request = {
        kind: "cancel",
        watchId: readCancel(reader.message(), request.kind === "cancel" ? request.watchId : 0n),
      };
    } else if (tag === 26) {
      const inner = reader.message();
      for (let unknown = inner.nextTag(); unknown !== 0; unknown = inner.nextTag()) inner.skip(unknown);
      request = PROGRESS;
    } else reader.skip(tag);
  }
  return request;
}

/**
 * The create requests that keelson.v1.WatchRequest holds, each as the request of etcd's Watch that it is: both have them in field
 * 1. None is read before its turn, as a million empty ones fit into a request.
 */
export function* watchCreatesIn(request: Uint8Array): Generator<Uint8Array, void> {
  const reader = new WireReader(request);
  for (let start = 0, tag = reader.nextTag(); tag !== 0; start = reader.position, tag = reader.nextTag()) {
    reader.skip(tag);
    if (tag === 10) yield request.subarray(start, reader.position);
  }
}

/** How many there are. */
export function countWatchCreates(request: Uint8Array): number {
  const reader = new WireReader(request);
  let count = 0;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    reader.skip(tag);
    if (tag === 10) count++;
  }
  return count;
}

/** The `stream_id` of a keelson.v1.WatchRequest, as a view. */
export function watchStreamIdIn(request: Uint8Array): Uint8Array {
  const reader = new WireReader(request);
  let id: Uint8Array = EMPTY_BYTES;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === 18) id = reader.view();
    else reader.skip(tag);
  }
  return id;
}

function newCreateRequest(): WatchCreateRequest {
  return {
    key: EMPTY_BYTES,
    rangeEnd: EMPTY_BYTES,
    startRevision: 0,
    progressNotify: false,
    noPut: false,
    noDelete: false,
    prevKv: false,
    watchId: 0n,
    fragment: false,
  };
}

function readCancel(reader: WireReader, before: bigint): bigint {
  let watchId = before;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === 8) watchId = reader.exactInt64();
    else reader.skip(tag);
  }
  return watchId;
}

function readCreate(reader: WireReader, request: WatchCreateRequest): void {
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    switch (tag) {
      case 10:
        request.key = reader.view();
        break;
      case 18:
        request.rangeEnd = reader.view();
        break;
      case 24:
        request.startRevision = reader.int64();
        break;
      case 32:
        request.progressNotify = reader.bool();
        break;
      case 40:
        addFilter(request, reader.int32());
        break;
      case 42: {
        const filters = reader.message();
        while (filters.position < filters.end) addFilter(request, filters.int32());
        break;
      }
      case 48:
        request.prevKv = reader.bool();
        break;
      case 56:
        request.watchId = reader.exactInt64();
        break;
      case 64:
        request.fragment = reader.bool();
        break;
      default:
        reader.skip(tag);
    }
  }
}

function addFilter(request: WatchCreateRequest, filter: number): void {
  if (filter === NO_PUT) request.noPut = true;
  if (filter === NO_DELETE) request.noDelete = true;
}
