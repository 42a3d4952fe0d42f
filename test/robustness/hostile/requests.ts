/**
 * Valid but expensive requests for every method: the whole keyspace for each range, full lists, and no limit. They are
 * generated from the descriptors, so a new method is covered without a change. `REQUESTS` overrides those that would be
 * refused or cheap, or would change the members, alarms or users that later measurements depend on.
 */
import { create, type DescField, type DescMessage, type DescMethod, ScalarType } from "@bufbuild/protobuf";
import { reflect } from "@bufbuild/protobuf/reflect";
import { serviceDescriptors } from "../../../src/api/mod.ts";
import { RangeRequest_SortOrder, RangeRequest_SortTarget } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { bytes } from "../../processes/client.ts";

export interface CostlyRequest {
  readonly method: DescMethod;
  /** "Range", or "Range, sorted" where a method has several. */
  readonly name: string;
  readonly message: ReturnType<typeof create>;
}

const LIST_LENGTH = 16;
/** As many as a transaction may have by default. */
const OPERATIONS = 128;
const DEPTH_MAX = 4;
const ALL = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
/** The server must sort all keys to return one. */
const SORTED = {
  ...ALL,
  limit: 1n,
  sortTarget: RangeRequest_SortTarget.VALUE,
  sortOrder: RangeRequest_SortOrder.DESCEND,
};
const PUT = { key: bytes("attack"), value: bytes("v"), prevKv: true };

function transaction(operation: object): Record<string, unknown> {
  return { success: Array.from({ length: OPERATIONS }, () => ({ request: operation })) };
}

const REQUESTS: Readonly<Record<string, Readonly<Record<string, Record<string, unknown>>>>> = {
  "etcdserverpb.RangeRequest": { "": ALL, "sorted": SORTED, "counted": { ...ALL, countOnly: true } },
  "etcdserverpb.PutRequest": { "": PUT },
  // Nothing is deleted: the requests after it have to find all keys.
  "etcdserverpb.DeleteRangeRequest": { "": { key: bytes("none"), rangeEnd: bytes("nonf"), prevKv: true } },
  "etcdserverpb.TxnRequest": {
    "of ranges": transaction({ case: "requestRange", value: ALL }),
    "of sorted ranges": transaction({ case: "requestRange", value: SORTED }),
    "of puts": {
      success: Array.from(
        { length: OPERATIONS },
        (_, i) => ({ request: { case: "requestPut", value: { ...PUT, key: bytes(`attack${i}`) } } }),
      ),
    },
  },
  "etcdserverpb.CompactionRequest": { "": { revision: 1n, physical: true } },
  "etcdserverpb.WatchRequest": {
    "": { requestUnion: { case: "createRequest", value: { ...ALL, startRevision: 1n, prevKv: true } } },
  },
  "keelson.v1.WatchRequest": {
    "": { creates: Array.from({ length: LIST_LENGTH }, () => ({ ...ALL, startRevision: 1n, prevKv: true })) },
  },
  // All keys and values, each of them long; all folders at a revision whose keys have to be counted.
  "keelson.v1.SearchRequest": { "": { text: new TextEncoder().encode("nowhere"), inValues: true } },
  "keelson.v1.SpaceRequest": { "": { limit: 1000n } },
  "keelson.v1.ListFolderRequest": { "": { limit: 1000n }, "at an old revision": { limit: 1000n, revision: 2n } },
  "etcdserverpb.LeaseGrantRequest": { "": { TTL: 5n } },
  "etcdserverpb.MemberAddRequest": { "": { peerURLs: ["http://127.0.0.1:1"], isLearner: true } },
  "grpc.health.v1.HealthCheckRequest": { "": {} },
  "grpc.reflection.v1.ServerReflectionRequest": {
    "": { messageRequest: { case: "fileContainingSymbol", value: "etcdserverpb.KV" } },
  },
  "grpc.reflection.v1alpha.ServerReflectionRequest": {
    "": { messageRequest: { case: "fileContainingSymbol", value: "etcdserverpb.KV" } },
  },
};

export function costlyRequests(): CostlyRequest[] {
  return serviceDescriptors.flatMap((service) =>
    service.methods.flatMap((method) => {
      const known = REQUESTS[method.input.typeName];
      const name = `${service.typeName.startsWith("keelson.") ? service.typeName : service.name}.${method.name}`;
      if (known === undefined) return [{ method, name, message: largeMessage(method.input, 0) }];
      return Object.entries(known).map(([variant, init]) => ({
        method,
        name: variant === "" ? name : `${name} ${variant}`,
        message: create(method.input, init),
      }));
    })
  );
}

/** Sets every field, and the first choice of each `oneof`. Numbers stay 0, which means "all", "newest" or "none". */
function largeMessage(schema: DescMessage, depth: number) {
  const message = reflect(schema);
  for (const member of schema.members) {
    const field = member.kind === "oneof" ? member.fields[0]! : member;
    if (field.fieldKind === "scalar") message.set(field, largeScalar(field, field.scalar));
    if (depth >= DEPTH_MAX) continue;
    if (field.fieldKind === "message") {
      message.set(field, reflect(field.message, largeMessage(field.message, depth + 1)));
    }
    if (field.fieldKind !== "list") continue;
    const list = message.get(field);
    for (let i = 0; i < LIST_LENGTH; i++) {
      if (field.listKind === "scalar") list.add(largeScalar(field, field.scalar));
      if (field.listKind === "message") list.add(reflect(field.message, largeMessage(field.message, depth + 1)));
    }
  }
  return message.message;
}

function largeScalar(field: DescField, type: ScalarType): boolean | number | bigint | string | Uint8Array {
  switch (type) {
    case ScalarType.BOOL:
      return true;
    case ScalarType.STRING:
      return "attack";
    case ScalarType.BYTES:
      return field.name === "key" || field.name === "range_end" ? Uint8Array.of(0) : bytes("attack");
    case ScalarType.INT64:
    case ScalarType.SINT64:
    case ScalarType.SFIXED64:
    case ScalarType.UINT64:
    case ScalarType.FIXED64:
      return 0n;
    default:
      return 0;
  }
}
