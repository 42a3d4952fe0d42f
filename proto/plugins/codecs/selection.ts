/** What is generated, and where a decoded request differs from its definition. */

/** Requests that get a type, a constructor and a decoder. */
export const DECODED: readonly string[] = [
  "etcdserverpb.RangeRequest",
  "etcdserverpb.PutRequest",
  "etcdserverpb.DeleteRangeRequest",
  "etcdserverpb.Compare",
  "etcdserverpb.CompactionRequest",
  "etcdserverpb.WatchCreateRequest",
  "etcdserverpb.WatchCancelRequest",
  "etcdserverpb.WatchProgressRequest",
];

export const RAFT_REQUEST = "etcdserverpb.InternalRaftRequest";

/** Messages with a hand-written codec, which get constants for their field numbers and tags. */
export const NUMBERED: readonly string[] = [
  "authpb.Permission",
  "authpb.Role",
  "authpb.User",
  "authpb.UserAddOptions",
  "etcdserverpb.AlarmMember",
  "etcdserverpb.DeleteRangeResponse",
  "etcdserverpb.LeaseGrantResponse",
  "etcdserverpb.LeaseKeepAliveRequest",
  "etcdserverpb.LeaseKeepAliveResponse",
  "etcdserverpb.LeaseLeasesResponse",
  "etcdserverpb.LeaseStatus",
  "etcdserverpb.LeaseTimeToLiveResponse",
  "etcdserverpb.PutResponse",
  "etcdserverpb.RangeResponse",
  "etcdserverpb.RangeStreamResponse",
  "etcdserverpb.RequestHeader",
  "etcdserverpb.RequestOp",
  "etcdserverpb.ResponseHeader",
  "etcdserverpb.ResponseOp",
  "etcdserverpb.SnapshotResponse",
  "etcdserverpb.TxnRequest",
  "etcdserverpb.TxnResponse",
  "etcdserverpb.WatchRequest",
  "etcdserverpb.WatchResponse",
  RAFT_REQUEST,
  "google.protobuf.Any",
  "google.protobuf.Duration",
  "google.rpc.ErrorInfo",
  "google.rpc.RetryInfo",
  "google.rpc.Status",
  "keelson.v1.Heartbeat",
  "keelson.v1.ObserveResponse",
  "keelson.v1.WatchRequest",
  "keelson.v1.WatchResponse",
  "leasepb.Lease",
  "mvccpb.Event",
  "mvccpb.KeyValue",
];

export const ENUMS: readonly string[] = [
  "authpb.Permission.Type",
  "etcdserverpb.AlarmType",
  "etcdserverpb.Compare.CompareResult",
  "etcdserverpb.Compare.CompareTarget",
  "etcdserverpb.RangeRequest.SortOrder",
  "etcdserverpb.RangeRequest.SortTarget",
  "mvccpb.Event.EventType",
];

/** 64-bit fields with such a name are identifiers, and are decoded as bigints. All others are clamped to safe integers. */
export const IDENTIFIER = /(^|_)(lease|id)$/i;

/** A repeated enum is decoded as one flag for each value. These values have no underscore between their words. */
export const FLAG_NAMES: Readonly<Partial<Record<string, string>>> = { NOPUT: "noPut", NODELETE: "noDelete" };

/** Numbers that the server sets after decoding. The constructor declares them, so the object's shape never changes. */
export const LOCAL_NUMBERS: Readonly<Partial<Record<string, Record<string, string>>>> = {
  "etcdserverpb.RangeRequest": {
    sizeMax: "Not on the wire: a second limit, in bytes of records, that the first record may exceed; 0 means none.",
  },
};
