/** Entries about the cluster: its members, their names and addresses, its version. */
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { utf8Text } from "../../base/bytes.ts";
import { parseJson } from "../../base/text/json_text.ts";
import { WireError } from "../../base/varint.ts";
import { DowngradeVersionTestRequestSchema } from "../../gen/etcdserverpb/raft_internal_pb.ts";
import {
  ClusterMemberAttrSetRequestSchema,
  ClusterVersionSetRequestSchema,
  DowngradeInfoSetRequestSchema,
} from "../../gen/membershippb/membership_pb.ts";
import { ConfChangeSchema } from "../../gen/raftpb/raft_pb.ts";
import {
  type ChangeError,
  idFromText,
  type Membership,
  type MembershipChange,
  MembershipError,
  readChange,
} from "../../cluster/membership/mod.ts";
import { decodeV2Request, RaftOperation, type V2Request } from "../../transport/wire/mod.ts";
import { decodeMessage } from "./message.ts";

/** A decoded operation on the cluster. If it is invalid, it changes nothing and throws MembershipError. */
export type ClusterOperation = (membership: Membership) => void;

/** Reads an operation on the cluster; undefined: `operation` is not one of them. Throws WireError. */
export function readCluster(operation: number, body: Uint8Array): ClusterOperation | undefined {
  return READERS.get(operation)?.(body);
}

type Reader = (body: Uint8Array) => ClusterOperation;

function reader<Schema extends DescMessage>(
  schema: Schema,
  perform: (membership: Membership, request: MessageShape<Schema>) => void,
): Reader {
  return (body) => {
    const request = decodeMessage(schema, body);
    return (membership) => perform(membership, request);
  };
}

const READERS: ReadonlyMap<number, Reader> = new Map<number, Reader>([
  [
    RaftOperation.CLUSTER_VERSION_SET,
    reader(ClusterVersionSetRequestSchema, (membership, { ver }) => membership.setClusterVersion(ver)),
  ],
  [
    RaftOperation.CLUSTER_MEMBER_ATTR_SET,
    reader(ClusterMemberAttrSetRequestSchema, (membership, { memberID, memberAttributes }) => {
      membership.updateAttributes(memberID, memberAttributes?.name ?? "", memberAttributes?.clientUrls ?? []);
    }),
  ],
  [
    RaftOperation.DOWNGRADE_INFO_SET,
    reader(DowngradeInfoSetRequestSchema, (membership, { enabled, ver }) => {
      membership.setDowngrade({ isEnabled: enabled, targetVersion: enabled ? ver : "" });
    }),
  ],
  [RaftOperation.DOWNGRADE_VERSION_TEST, reader(DowngradeVersionTestRequestSchema, () => {})],
  [RaftOperation.V2, readV2],
]);

const MEMBER_ATTRIBUTES = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/;
const CLUSTER_VERSION_PATH = "/0/version";

/** Returns whether Keelson can apply this request of the v2 API without losing data. */
export function isKeptV2Request({ method, path }: V2Request): boolean {
  return isWithoutEffect(method) ||
    (method === "PUT" && (MEMBER_ATTRIBUTES.test(path) || path === CLUSTER_VERSION_PATH));
}

/** QGET is a v2 read, and SYNC expires v2 keys, which Keelson never stores. Neither changes the state. */
function isWithoutEffect(method: string): boolean {
  return method === "QGET" || method === "SYNC";
}

/** Members of etcd up to 3.5 publish themselves, and agree on the version, by requests of the v2 API. */
function readV2(body: Uint8Array): ClusterOperation {
  const { method, path, value } = decodeV2Request(body);
  if (isWithoutEffect(method)) return () => {};
  const id = MEMBER_ATTRIBUTES.exec(path)?.[1];
  if (method === "PUT" && id !== undefined) {
    const { name, clientUrls } = readAttributes(value);
    return (membership) => membership.updateAttributes(idFromText(id)!, name, clientUrls);
  }
  if (method === "PUT" && path === CLUSTER_VERSION_PATH) return (membership) => membership.setClusterVersion(value);
  return () => {
    throw new MembershipError(`a request of the v2 API (${method} ${path}), whose data no etcd since 3.6 can keep`);
  };
}

function readAttributes(json: string): { readonly name: string; readonly clientUrls: readonly string[] } {
  const value = parseJson(json) as { readonly name?: unknown; readonly clientURLs?: unknown } | null | undefined;
  if (value === undefined) throw new WireError("the attributes of a member are no JSON");
  const name = value?.name ?? "";
  const clientUrls = value?.clientURLs ?? [];
  if (typeof name === "string" && Array.isArray(clientUrls) && clientUrls.every((url) => typeof url === "string")) {
    return { name, clientUrls };
  }
  throw new WireError("the attributes of a member are no name and URLs");
}

/** The member that publishes its name with this operation; undefined for any other operation. Throws WireError. */
export function publisherOf(operation: number, body: Uint8Array): bigint | undefined {
  if (operation === RaftOperation.CLUSTER_MEMBER_ATTR_SET) {
    return decodeMessage(ClusterMemberAttrSetRequestSchema, body).memberID;
  }
  const id = operation === RaftOperation.V2 ? MEMBER_ATTRIBUTES.exec(decodeV2Request(body).path)?.[1] : undefined;
  return id === undefined ? undefined : idFromText(id);
}

/** A committed membership change, to be passed to Raft. A refused change has member ID 0, which Raft ignores. */
export interface AppliedConfChange {
  /** raftpb.ConfChangeType. */
  readonly type: number;
  readonly memberId: bigint;
  /** The request that waits for this change and gets the response. */
  readonly requestId: bigint;
  readonly error: ChangeError | undefined;
}

/** Applies an entry of type ConfChange to the membership, if the change is valid and still allowed. */
export function applyConfChange(membership: Membership, entry: Uint8Array): AppliedConfChange {
  let read;
  try {
    read = readConfChange(entry);
  } catch (error) {
    if (!(error instanceof WireError || error instanceof MembershipError)) throw error;
    return { type: 0, memberId: 0n, requestId: 0n, error: "invalid_change" };
  }
  const { change, requestId } = read;
  const error = membership.change(change);
  return { type: change.type, memberId: error === undefined ? change.id : 0n, requestId, error };
}

/** Decodes a Raft conf change into a membership change and its request ID. Throws WireError or MembershipError. */
export function readConfChange(entry: Uint8Array): {
  readonly change: MembershipChange;
  readonly requestId: bigint;
} {
  const { type, nodeId, context, id } = decodeMessage(ConfChangeSchema, entry);
  return { change: readChange(type, nodeId, utf8Text(context)), requestId: id };
}
