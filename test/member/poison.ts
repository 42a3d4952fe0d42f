/** Entries that a client of etcd, or a program that impersonates a member, can get into the Raft log. */
import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { utf8 } from "../../src/base/bytes.ts";
import { AuthRoleGrantPermissionRequestSchema, AuthUserAddRequestSchema } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { PutRequestSchema, type RequestOpSchema, TxnRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import {
  ClusterMemberAttrSetRequestSchema,
  ClusterVersionSetRequestSchema,
  DowngradeInfoSetRequestSchema,
} from "../../src/gen/membershippb/membership_pb.ts";
import { ConfChangeSchema } from "../../src/gen/raftpb/raft_pb.ts";
import { type Entry, EntryType } from "../../src/cluster/raft/mod.ts";
import { encodeRaftRequest, RaftOperation } from "../../src/transport/wire/mod.ts";

const GARBAGE = new Uint8Array([255, 255, 255, 1, 2, 3]);

function entry(type: EntryType, data: Uint8Array): Entry {
  return { term: 0, index: 0, type, data };
}

function operation(number: number, body: Uint8Array): Entry {
  return entry(EntryType.NORMAL, encodeRaftRequest(number, body, { member: 1, sequence: 1 }));
}

function request<Schema extends DescMessage>(number: number, schema: Schema, init: MessageInitShape<Schema>): Entry {
  return operation(number, toBinary(schema, create(schema, init)));
}

function change(nodeId: bigint, context: string): Entry {
  return entry(
    EntryType.CONF_CHANGE,
    toBinary(ConfChangeSchema, create(ConfChangeSchema, { nodeId, context: utf8(context) })),
  );
}

type Operation = MessageInitShape<typeof RequestOpSchema>;

function txn(...success: Operation[]): Entry {
  return request(RaftOperation.TXN, TxnRequestSchema, { success });
}

function nested(...success: Operation[]): Operation {
  return { request: { case: "requestTxn", value: { success } } };
}

function remove(key: string, rangeEnd = ""): Operation {
  return { request: { case: "requestDeleteRange", value: { key: utf8(key), rangeEnd: utf8(rangeEnd) } } };
}

const KEPT: Operation = { request: { case: "requestPut", value: { key: utf8("key"), ignoreValue: true } } };

const {
  PUT,
  TXN,
  LEASE_GRANT,
  AUTH_ROLE_GRANT_PERMISSION,
  AUTH_USER_ADD,
  CLUSTER_VERSION_SET,
  CLUSTER_MEMBER_ATTR_SET,
  DOWNGRADE_INFO_SET,
} = RaftOperation;

/** Each of these entries crashes an etcd member, and crashes it again at every start. */
export const POISON: readonly (readonly [what: string, entry: Entry])[] = [
  ["no request", entry(EntryType.NORMAL, GARBAGE)],
  ["an operation that nobody knows", operation(77, new Uint8Array(3))],
  ["a request without an operation", entry(EntryType.NORMAL, new Uint8Array([8, 1]))],
  ["a put that cannot be read", operation(PUT, GARBAGE)],
  ["a transaction that cannot be read", operation(TXN, GARBAGE)],
  ["a lease that cannot be read", operation(LEASE_GRANT, GARBAGE)],
  [
    "a password in plain text",
    request(AUTH_USER_ADD, AuthUserAddRequestSchema, { name: "u", password: "p" }),
  ],
  [
    "a cluster version of the future",
    request(CLUSTER_VERSION_SET, ClusterVersionSetRequestSchema, { ver: "9.9.0" }),
  ],
  [
    "the addresses of nobody",
    request(CLUSTER_MEMBER_ATTR_SET, ClusterMemberAttrSetRequestSchema, { memberID: 77n }),
  ],
  [
    "a downgrade to no version",
    request(DOWNGRADE_INFO_SET, DowngradeInfoSetRequestSchema, { enabled: true, ver: "old" }),
  ],
  ["an entry with two operations", entry(EntryType.NORMAL, Uint8Array.of(34, 0, 42, 0, 162, 6, 2, 8, 1))],
  ["a request without an id", entry(EntryType.NORMAL, Uint8Array.of(34, 3, 10, 1, 97))],
  ["a key that is empty", request(PUT, PutRequestSchema, { value: utf8("v") })],
  ["a transaction with nothing in an operation", txn({})],
  ["a value kept of a key that the same transaction deletes", txn(remove("key"), KEPT)],
  ["a value kept after everything from a key on was deleted", txn(remove("a", "\0"), KEPT)],
  [
    "a lease kept likewise in nested transactions",
    txn(
      nested(remove("a", "\0")),
      nested({
        request: { case: "requestPut", value: { key: utf8("key"), ignoreLease: true } },
      }),
    ),
  ],
  ["a key put twice", txn(KEPT, KEPT)],
  [
    "a sort target that nobody knows",
    txn({
      request: { case: "requestRange", value: { key: utf8("key"), sortOrder: 1, sortTarget: 9 as never } },
    }),
  ],
  [
    "a permission of a kind that nobody knows",
    request(AUTH_ROLE_GRANT_PERMISSION, AuthRoleGrantPermissionRequestSchema, {
      name: "r",
      perm: { permType: 9 as never, key: utf8("k") },
    }),
  ],
  ["a change that cannot be read", entry(EntryType.CONF_CHANGE, GARBAGE)],
  ["a change of nothing", entry(EntryType.CONF_CHANGE, new Uint8Array(0))],
  ["a change without a context", change(77n, "")],
  ["a change that is about another member", change(77n, '{"id":78,"peerURLs":["http://x:1"]}')],
  ["a change about no member", change(0n, '{"id":0,"peerURLs":["http://x:1"]}')],
  ["a change of a form that is not used", entry(EntryType.CONF_CHANGE_V2, new Uint8Array(0))],
];

/**
 * Entries that add unreachable members. etcd crashes when it dials them, and a cluster of one would lose its quorum for
 * good.
 */
export const UNREACHABLE: readonly (readonly [what: string, entry: Entry])[] = [
  ["a member that is nowhere", change(77n, '{"id":77,"peerURLs":null}')],
  ["a member at what is no address", change(77n, '{"id":77,"peerURLs":["nowhere:1"]}')],
];
