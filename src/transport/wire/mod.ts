/**
 * The hot messages of etcdserverpb without the protobuf library. Requests are decoded into plain objects whose byte
 * fields are views of the input, and responses are assembled from encoded parts. `state/apply` reads requests from log
 * entries, and `api` from calls. proto/plugins/codecs generates the decoders of flat requests, and the field numbers
 * for the rest.
 *
 * It knows nothing of stores, calls or errors of etcd.
 *
 * Invariants
 * 1. Decoding accepts what Go's protobuf accepts: any field order, repeated fields (the last scalar wins, messages
 *    merge), unknown fields. It throws WireError otherwise.
 * 2. int64 that are only compared are clamped numbers; lease ids are exact bigints, 0n when absent.
 * 3. A decoded object is valid as long as the bytes it was decoded from.
 *
 * Read: txn_request, watch_request, raft_request, v2_request, response.
 */
export {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  newRangeRequest,
} from "../../gen/codecs/etcdserverpb.ts";
export {
  type CompactionRequest,
  type Compare,
  CompareResult,
  CompareTarget,
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  SortOrder,
  SortTarget,
} from "../../gen/fields/etcdserverpb.ts";
export * from "./txn_request.ts";
export {
  decodeWatchRequest,
  watchCreatesIn,
  type WatchRequest,
  type WatchStreamOptions,
  watchStreamOptionsIn,
} from "./watch_request.ts";
export * from "./raft_request.ts";
export * from "./v2_request.ts";
export * from "./response.ts";
