/**
 * Random entries with requests of every operation. Most concern the same few keys, leases, users and members, so that
 * they interact. Many are requests that no client could make, and some are not requests at all.
 */
import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { bytesFromLatin1, utf8 } from "../../../../src/base/bytes.ts";
import { WireWriter } from "../../../../src/base/varint.ts";
import * as auth from "../../../../src/gen/etcdserverpb/auth_pb.ts";
import {
  CompactionRequestSchema,
  type CompareSchema,
  DeleteRangeRequestSchema,
  PutRequestSchema,
  RangeRequestSchema,
  type RequestOpSchema,
  TxnRequestSchema,
} from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import * as lease from "../../../../src/gen/etcdserverpb/lease_pb.ts";
import { AlarmRequestSchema } from "../../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { InternalAuthenticateRequestSchema } from "../../../../src/gen/etcdserverpb/raft_internal_pb.ts";
import * as cluster from "../../../../src/gen/membershippb/membership_pb.ts";
import { ConfChangeSchema } from "../../../../src/gen/raftpb/raft_pb.ts";
import { memberJson, promotionJson } from "../../../../src/cluster/membership/mod.ts";
import { RaftOperation } from "../../../../src/transport/wire/mod.ts";
import type { SimulatedRandom } from "../../../harness/simulated_disk.ts";

export interface FuzzedEntry {
  readonly isConfChange: boolean;
  readonly data: Uint8Array;
}

/** What requests refer to, so that they are not always out of date. */
export interface CurrentState {
  readonly revision: number;
  readonly authRevision: number;
}

const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;

const KEYS = [
  "",
  "\0",
  "a",
  "a\0",
  "b",
  "ba",
  "c",
  "cc",
  "d",
  "k1",
  "k2",
  "k3",
  "z",
  "\xff",
  "\xff\xff",
  "x".repeat(300),
];
const RANGE_ENDS = ["", "", "", "\0", "\0", "a", "b\0", "c", "k", "k9", "\xff"];
const LEASES = [0n, 0n, 0n, 1n, 2n, 3n, 4n, 5n, -1n, INT64_MIN, INT64_MAX];
const INTEGERS = [0n, 1n, -1n, 2n, 5n, 60n, 9_000_000_000n, 9_000_000_001n, 2n ** 53n + 1n, INT64_MIN, INT64_MAX];
const NAMES = ["root", "root", "ann", "bob", "", "ünï", "\0"];
const HASHES = ["aGFzaA==", "", "no base64!", "aA"];
const MEMBERS = [0n, 1n, 2n, 3n, 4n, 5n, 2n ** 64n - 1n, 2n ** 64n - 2n];
const VERSIONS = [
  "3.5.0",
  "3.6.0",
  "3.7.0",
  "3.8.0",
  "3.7",
  "",
  "9.9.9",
  "3.6.99999999999999999999",
  "3.6.0-rc.1",
  "x",
];
const URLS = [[], ["http://a:1"], ["http://b:1", "http://c:1"], ["no url"], [""]];

export class RequestSource {
  readonly #random: SimulatedRandom;

  constructor(random: SimulatedRandom) {
    this.#random = random;
  }

  next(state: CurrentState): FuzzedEntry {
    if (this.#one(200)) return this.#spoiled({ isConfChange: true, data: this.#confChange() });
    const operation = this.#pick(OPERATIONS);
    const entry = { isConfChange: false, data: this.#entry(operation, this.#body(operation, state), state) };
    return this.#spoiled(entry);
  }

  /** Returns true with a probability of 1/`count`. */
  #one(count: number): boolean {
    return this.#random.below(count) === 0;
  }

  #pick<T>(values: readonly T[]): T {
    return values[this.#random.below(values.length)];
  }

  /**
   * Truncates some entries or changes a few of their bytes. Most become malformed, and some become different requests.
   */
  #spoiled(entry: FuzzedEntry): FuzzedEntry {
    if (!this.#one(12)) return entry;
    let data = entry.data.slice();
    if (this.#one(3)) data = data.subarray(0, this.#random.below(data.length + 1));
    for (let i = this.#random.below(4); i >= 0 && data.length > 0; i--) {
      data[this.#random.below(data.length)] = this.#random.below(256);
    }
    return { ...entry, data };
  }

  /** InternalRaftRequest with its whole header; now and then without, or with a second operation. */
  #entry(operation: number, body: Uint8Array, { authRevision }: CurrentState): Uint8Array {
    const writer = new WireWriter(body.length + 64);
    writer.messageField(operation, body);
    if (this.#one(200)) writer.messageField(this.#pick(OPERATIONS), body);
    if (this.#one(200)) return writer.finish();
    const header = new WireWriter(64);
    header.integerField(1, 1 + this.#random.below(1000));
    header.bytesField(2, utf8(this.#one(4) ? this.#pick(NAMES) : "root"));
    header.integerField(3, this.#one(10) ? this.#random.below(3) : authRevision);
    writer.messageField(100, header.view());
    return writer.finish();
  }

  #body(operation: number, state: CurrentState): Uint8Array {
    switch (operation) {
      case RaftOperation.PUT:
        return encode(PutRequestSchema, this.#put());
      case RaftOperation.DELETE_RANGE:
        return encode(DeleteRangeRequestSchema, this.#range());
      case RaftOperation.RANGE:
        return encode(RangeRequestSchema, { ...this.#range(), revision: this.#revision(state) });
      case RaftOperation.TXN:
        return encode(TxnRequestSchema, this.#txn(state, this.#one(50) ? 40 : 3));
      case RaftOperation.COMPACTION:
        return encode(CompactionRequestSchema, { revision: this.#revision(state), physical: this.#one(2) });
      case RaftOperation.LEASE_GRANT:
        return encode(lease.LeaseGrantRequestSchema, { ID: this.#pick(LEASES), TTL: this.#pick(INTEGERS) });
      case RaftOperation.LEASE_REVOKE:
        return encode(lease.LeaseRevokeRequestSchema, { ID: this.#pick(LEASES) });
      case RaftOperation.LEASE_CHECKPOINT:
        return encode(lease.LeaseCheckpointRequestSchema, {
          checkpoints: this.#list(3, () => ({ ID: this.#pick(LEASES), remainingTTL: this.#pick(INTEGERS) })),
        });
      case RaftOperation.ALARM:
        // Alarms are cleared more often than raised, or they would block most requests.
        return encode(AlarmRequestSchema, {
          action: this.#one(4) ? this.#random.below(5) - 1 : 2,
          memberID: this.#pick(MEMBERS.slice(0, 3)),
          alarm: this.#one(20) ? -7 : this.#random.below(3),
        });
      default:
        return this.#administration(operation);
    }
  }

  #put(): MessageInitShape<typeof PutRequestSchema> {
    return {
      key: this.#key(),
      value: bytesFromLatin1("v".repeat(this.#one(50) ? 5000 : this.#random.below(20))),
      lease: this.#pick(LEASES),
      prevKv: this.#one(3),
      ignoreValue: this.#one(5),
      ignoreLease: this.#one(5),
    };
  }

  #range(): { key: Uint8Array; rangeEnd: Uint8Array; prevKv: boolean } {
    return { key: this.#key(), rangeEnd: bytesFromLatin1(this.#pick(RANGE_ENDS)), prevKv: this.#one(3) };
  }

  #key(): Uint8Array {
    return bytesFromLatin1(this.#pick(KEYS));
  }

  /** Near the newest one, most of the time. */
  #revision({ revision }: CurrentState): bigint {
    return this.#one(3) ? this.#pick(INTEGERS) : BigInt(revision + 2 - this.#random.below(30));
  }

  #txn(state: CurrentState, depth: number): MessageInitShape<typeof TxnRequestSchema> {
    return {
      compare: this.#list(2, () => this.#compare(state)),
      success: this.#list(depth > 3 ? 2 : 5, () => this.#operation(state, depth)),
      failure: this.#list(3, () => this.#operation(state, Math.min(depth, 3))),
    };
  }

  #operation(state: CurrentState, depth: number): MessageInitShape<typeof RequestOpSchema> {
    const kind = this.#random.below(40);
    if (kind === 0) return {};
    if (kind < 18) return { request: { case: "requestPut", value: this.#put() } };
    if (kind < 26) return { request: { case: "requestDeleteRange", value: this.#range() } };
    if (kind < 34 || depth === 0) {
      const value = {
        ...this.#range(),
        revision: this.#one(3) ? this.#revision(state) : 0n,
        limit: this.#one(10) ? this.#pick(INTEGERS) : 0n,
        sortOrder: this.#random.below(this.#one(50) ? 9 : 3),
        sortTarget: this.#random.below(this.#one(50) ? 9 : 5),
        countOnly: this.#one(5),
        keysOnly: this.#one(5),
        minModRevision: this.#one(20) ? this.#pick(INTEGERS) : 0n,
      };
      return { request: { case: "requestRange", value } };
    }
    return { request: { case: "requestTxn", value: this.#txn(state, depth - 1) } };
  }

  #compare(state: CurrentState): MessageInitShape<typeof CompareSchema> {
    const unions: MessageInitShape<typeof CompareSchema>["targetUnion"][] = [
      { case: "version", value: this.#pick(INTEGERS) },
      { case: "createRevision", value: this.#revision(state) },
      { case: "modRevision", value: this.#revision(state) },
      { case: "value", value: utf8("v") },
      { case: "lease", value: this.#pick(LEASES) },
      { case: undefined },
    ];
    return {
      key: this.#key(),
      rangeEnd: bytesFromLatin1(this.#pick(RANGE_ENDS)),
      target: this.#random.below(this.#one(50) ? 9 : 5),
      result: this.#random.below(this.#one(50) ? 9 : 4),
      targetUnion: this.#pick(unions),
    };
  }

  #administration(operation: number): Uint8Array {
    const name = this.#pick(NAMES);
    const role = this.#pick(NAMES);
    const user = {
      name,
      password: this.#one(10) ? "secret" : "",
      hashedPassword: this.#pick(HASHES),
      options: this.#one(3) ? { noPassword: this.#one(2) } : undefined,
    };
    switch (operation) {
      case RaftOperation.AUTHENTICATE:
        return encode(InternalAuthenticateRequestSchema, { name });
      case RaftOperation.AUTH_USER_ADD:
        return encode(auth.AuthUserAddRequestSchema, user);
      case RaftOperation.AUTH_USER_CHANGE_PASSWORD:
        return encode(auth.AuthUserChangePasswordRequestSchema, user);
      case RaftOperation.AUTH_USER_GRANT_ROLE:
        return encode(auth.AuthUserGrantRoleRequestSchema, { user: name, role });
      case RaftOperation.AUTH_USER_REVOKE_ROLE:
        return encode(auth.AuthUserRevokeRoleRequestSchema, { name, role });
      case RaftOperation.AUTH_ROLE_GRANT_PERMISSION:
        return encode(auth.AuthRoleGrantPermissionRequestSchema, {
          name: role,
          perm: this.#one(20) ? undefined : { ...this.#range(), permType: this.#random.below(this.#one(20) ? 9 : 3) },
        });
      case RaftOperation.AUTH_ROLE_REVOKE_PERMISSION:
        return encode(auth.AuthRoleRevokePermissionRequestSchema, { role, ...this.#range() });
      case RaftOperation.CLUSTER_VERSION_SET:
        return encode(cluster.ClusterVersionSetRequestSchema, { ver: this.#pick(VERSIONS) });
      case RaftOperation.DOWNGRADE_INFO_SET:
        return encode(cluster.DowngradeInfoSetRequestSchema, { enabled: this.#one(2), ver: this.#pick(VERSIONS) });
      case RaftOperation.CLUSTER_MEMBER_ATTR_SET:
        return encode(cluster.ClusterMemberAttrSetRequestSchema, {
          memberID: this.#pick(MEMBERS),
          memberAttributes: this.#one(10) ? undefined : { name, clientUrls: this.#pick(URLS) },
        });
      case RaftOperation.V2:
        return this.#v2();
      default:
        // The remaining requests have either one name, as field 1, or no field.
        return encode(auth.AuthRoleAddRequestSchema, { name });
    }
  }

  #v2(): Uint8Array {
    const writer = new WireWriter();
    writer.bytesField(2, utf8(this.#pick(["PUT", "PUT", "QGET", "DELETE", "SYNC"])));
    writer.bytesField(
      3,
      utf8(this.#pick(["/0/version", "/0/members/1/attributes", "/0/members/9/attributes", "/1/k", ""])),
    );
    writer.bytesField(
      4,
      utf8(this.#pick([...VERSIONS, "null", "{}", '{"name":7}', '{"name":"n","clientURLs":["u"]}'])),
    );
    return writer.finish();
  }

  #confChange(): Uint8Array {
    const id = this.#pick(MEMBERS);
    const member = {
      id: this.#one(10) ? this.#pick(MEMBERS) : id,
      name: "",
      peerUrls: this.#one(3) ? this.#pick(URLS) : [`http://m${id}:1`],
      clientUrls: [],
      isLearner: this.#one(2),
    };
    const context = this.#pick([memberJson(member), memberJson(member), promotionJson(id), "", "null"]);
    const type = this.#random.below(this.#one(20) ? 9 : 4);
    return encode(ConfChangeSchema, { id: 1n, nodeId: id, type, context: utf8(context) });
  }

  #list<T>(countMax: number, make: () => T): T[] {
    return Array.from({ length: this.#random.below(countMax + 1) }, make);
  }
}

/**
 * Common operations are repeated, and so are compactions, to keep the history short. Some numbers are unknown
 * operations.
 */
const OPERATIONS: readonly number[] = [
  ...repeat(RaftOperation.PUT, 40),
  ...repeat(RaftOperation.TXN, 60),
  ...repeat(RaftOperation.DELETE_RANGE, 10),
  ...repeat(RaftOperation.COMPACTION, 6),
  ...repeat(RaftOperation.LEASE_GRANT, 12),
  ...repeat(RaftOperation.LEASE_REVOKE, 3),
  ...repeat(RaftOperation.ALARM, 6),
  ...repeat(RaftOperation.AUTH_DISABLE, 3),
  ...Object.values(RaftOperation),
  1,
  12,
  99,
  101,
  9999,
];

function repeat(operation: number, count: number): number[] {
  return Array.from({ length: count }, () => operation);
}

function encode<Schema extends DescMessage>(schema: Schema, init: MessageInitShape<Schema>): Uint8Array {
  return toBinary(schema, create(schema, init));
}
