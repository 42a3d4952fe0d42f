/**
 * What the audit log says of each method's requests: the keys and names that they are about. Values, passwords and tokens are
 * never among them, as nothing is written that is not named here.
 */

import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { decodeMessage, isReadOnly, TXN_STEP_OPERATIONS } from "../../../state/apply/mod.ts";
import { prefixEnd, utf8 } from "../../../base/bytes.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { Permission_Type } from "../../../gen/authpb/auth_pb.ts";
import {
  AuthenticateRequestSchema,
  AuthRoleAddRequestSchema,
  AuthRoleDeleteRequestSchema,
  AuthRoleGetRequestSchema,
  AuthRoleGrantPermissionRequestSchema,
  AuthRoleRevokePermissionRequestSchema,
  AuthUserAddRequestSchema,
  AuthUserChangePasswordRequestSchema,
  AuthUserDeleteRequestSchema,
  AuthUserGetRequestSchema,
  AuthUserGrantRoleRequestSchema,
  AuthUserRevokeRoleRequestSchema,
} from "../../../gen/etcdserverpb/auth_pb.ts";
import {
  MemberAddRequestSchema,
  MemberPromoteRequestSchema,
  MemberRemoveRequestSchema,
  MemberUpdateRequestSchema,
} from "../../../gen/etcdserverpb/cluster_pb.ts";
import {
  LeaseGrantRequestSchema,
  LeaseGrantResponseSchema,
  LeaseKeepAliveRequestSchema,
  LeaseRevokeRequestSchema,
  LeaseTimeToLiveRequestSchema,
} from "../../../gen/etcdserverpb/lease_pb.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmRequestSchema,
  DowngradeRequest_DowngradeAction as DowngradeAction,
  DowngradeRequestSchema,
  MoveLeaderRequestSchema,
} from "../../../gen/etcdserverpb/maintenance_pb.ts";
import { WatchRequestSchema } from "../../../gen/etcdserverpb/watch_pb.ts";
import {
  HistoryRequestSchema,
  ListFolderRequestSchema,
  SearchRequestSchema,
  SpaceRequestSchema,
} from "../../../gen/keelson/v1/inspect_pb.ts";
import {
  CheckPlanRequestSchema,
  NamespaceCreateRequestSchema,
  NamespaceDeleteRequestSchema,
  NamespaceGetRequestSchema,
  NamespaceUpdateChildRequestSchema,
  NamespaceUpdateRequestSchema,
} from "../../../gen/keelson/v1/namespace_pb.ts";
import { limitFields, type Limits, limitsFrom } from "../../../base/namespace_limits.ts";
import { updatedLimits } from "../../services/mod.ts";
import {
  CampaignRequestSchema,
  LeaderRequestSchema,
  ProclaimRequestSchema,
  ResignRequestSchema,
} from "../../../gen/v3electionpb/election_pb.ts";
import { LockRequestSchema, UnlockRequestSchema } from "../../../gen/v3lockpb/lock_pb.ts";
import { idText } from "../../../cluster/membership/mod.ts";
import {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeWatchRequest,
  type RequestOp,
  TxnDecoder,
  type TxnRequest,
  watchCreatesIn,
} from "../../../transport/wire/mod.ts";
import { nameText, oneRange, RangeList } from "./ranges.ts";

/** JSON fields without braces: `"keys":[...]`, `"about":{...}`; empty where there is nothing to say. */
type Fields = string;

export interface AuditedMethod {
  /**
   * Whether a call that went well is written down, too: true for changes, and for what gives everything away. A function where
   * it depends on the request.
   */
  readonly isChange: boolean | ((request: Uint8Array) => boolean);
  readonly describe: (request: Uint8Array) => Fields;
  /** The same where the call went well, from its response: for what the server has chosen. */
  readonly describeResponse?: (response: Uint8Array) => Fields;
}

const nothing = (): Fields => "";

function change(describe: AuditedMethod["describe"] = nothing): AuditedMethod {
  return { isChange: true, describe };
}

function read(describe: AuditedMethod["describe"] = nothing): AuditedMethod {
  return { isChange: false, describe };
}

type About = Readonly<Record<string, string | number | readonly string[] | undefined>>;

/** `"about":{"user":"ann"}` */
function aboutText(about: About): Fields {
  const shown = Object.entries(about).map((
    [name, value],
  ) => [name, typeof value === "string" ? nameText(value) : value]);
  return `"about":${JSON.stringify(Object.fromEntries(shown))}`;
}

function about<Desc extends DescMessage>(schema: Desc, pick: (request: MessageShape<Desc>) => About) {
  return (request: Uint8Array): Fields => aboutText(pick(decodeMessage(schema, request)));
}

function keyed<Desc extends DescMessage>(schema: Desc, pick: (request: MessageShape<Desc>) => Fields) {
  return (request: Uint8Array): Fields => pick(decodeMessage(schema, request));
}

const range = (bytes: Uint8Array): Fields => {
  const { key, rangeEnd } = decodeRangeRequest(bytes);
  return oneRange("read", key, rangeEnd);
};

const KV: Record<string, AuditedMethod> = {
  Range: read(range),
  RangeStream: read(range),
  Put: change((bytes) => oneRange("put", decodePutRequest(bytes).key)),
  DeleteRange: change((bytes) => {
    const { key, rangeEnd } = decodeDeleteRangeRequest(bytes);
    return oneRange("delete", key, rangeEnd);
  }),
  Txn: {
    isChange: (bytes) => {
      const { txn, isWhole } = beginningOf(bytes);
      return !isWhole || !isReadOnly(txn);
    },
    describe: (bytes) => {
      const list = new RangeList();
      addTxn(list, beginningOf(bytes).txn);
      return list.text;
    },
  },
  Compact: change((bytes) => aboutText({ revision: decodeCompactionRequest(bytes).revision })),
};

/** As much of a transaction as one step reads: to read all of a long one would delay all other clients. */
function beginningOf(bytes: Uint8Array): { readonly txn: TxnRequest; readonly isWhole: boolean } {
  const decoder = new TxnDecoder(bytes);
  const isWhole = decoder.step(TXN_STEP_OPERATIONS);
  return { txn: decoder.request, isWhole };
}

/** Both branches: which one was taken is not looked at. */
function addTxn(list: RangeList, { compare, success, failure }: TxnRequest): void {
  for (const { key, rangeEnd } of compare) list.add("compare", key, rangeEnd);
  for (const operation of success) addOperation(list, operation);
  for (const operation of failure) addOperation(list, operation);
}

function addOperation(list: RangeList, operation: RequestOp): void {
  if (operation.kind === "put") list.add("put", operation.put.key);
  else if (operation.kind === "delete") list.add("delete", operation.delete.key, operation.delete.rangeEnd);
  else if (operation.kind === "range") list.add("read", operation.range.key, operation.range.rangeEnd);
  else if (operation.kind === "txn") addTxn(list, operation.txn);
}

const leaseText = (id: bigint) => BigInt.asUintN(64, id).toString(16);

const LEASE: Record<string, AuditedMethod> = {
  LeaseGrant: {
    ...change(about(LeaseGrantRequestSchema, ({ TTL }) => ({ ttl: Number(TTL) }))),
    describeResponse: about(LeaseGrantResponseSchema, ({ ID, TTL }) => ({ lease: leaseText(ID), ttl: Number(TTL) })),
  },
  LeaseRevoke: change(about(LeaseRevokeRequestSchema, ({ ID }) => ({ lease: leaseText(ID) }))),
  LeaseTimeToLive: read(about(LeaseTimeToLiveRequestSchema, ({ ID }) => ({ lease: leaseText(ID) }))),
  LeaseLeases: read(),
  // Each lease is renewed every few seconds: only who may not is worth a line.
  LeaseKeepAlive: read(),
};

/** Without a password that a user may have written into one. */
const urlTexts = (urls: readonly string[]) => urls.slice(0, 8).map((url) => nameText(url.replace(/\/\/[^/]*@/, "//")));

const CLUSTER: Record<string, AuditedMethod> = {
  MemberAdd: change(about(MemberAddRequestSchema, ({ peerURLs }) => ({ peerURLs: urlTexts(peerURLs) }))),
  MemberRemove: change(about(MemberRemoveRequestSchema, ({ ID }) => ({ member: idText(ID) }))),
  MemberUpdate: change(about(MemberUpdateRequestSchema, ({ ID, peerURLs }) => ({
    member: idText(ID),
    peerURLs: urlTexts(peerURLs),
  }))),
  MemberPromote: change(about(MemberPromoteRequestSchema, ({ ID }) => ({ member: idText(ID) }))),
  MemberList: read(),
};

const MAINTENANCE: Record<string, AuditedMethod> = {
  Alarm: {
    isChange: (bytes) => decodeMessage(AlarmRequestSchema, bytes).action !== AlarmAction.GET,
    describe: about(AlarmRequestSchema, ({ action, memberID }) => ({
      action: AlarmAction[action],
      member: idText(memberID),
    })),
  },
  Status: read(),
  Defragment: change(),
  Hash: read(),
  HashKV: read(),
  // It gives away all keys, values and hashes of passwords.
  Snapshot: change(),
  MoveLeader: change(about(MoveLeaderRequestSchema, ({ targetID }) => ({ member: idText(targetID) }))),
  Downgrade: {
    isChange: (bytes) => decodeMessage(DowngradeRequestSchema, bytes).action !== DowngradeAction.VALIDATE,
    describe: about(DowngradeRequestSchema, ({ action, version }) => ({ action: DowngradeAction[action], version })),
  },
};

const AUTH: Record<string, AuditedMethod> = {
  AuthEnable: change(),
  AuthDisable: change(),
  AuthStatus: read(),
  Authenticate: change(about(AuthenticateRequestSchema, ({ name }) => ({ user: name }))),
  UserAdd: change(about(AuthUserAddRequestSchema, ({ name }) => ({ user: name }))),
  UserGet: read(about(AuthUserGetRequestSchema, ({ name }) => ({ user: name }))),
  UserList: read(),
  UserDelete: change(about(AuthUserDeleteRequestSchema, ({ name }) => ({ user: name }))),
  UserChangePassword: change(about(AuthUserChangePasswordRequestSchema, ({ name }) => ({ user: name }))),
  UserGrantRole: change(about(AuthUserGrantRoleRequestSchema, ({ user, role }) => ({ user, role }))),
  UserRevokeRole: change(about(AuthUserRevokeRoleRequestSchema, ({ name, role }) => ({ user: name, role }))),
  RoleAdd: change(about(AuthRoleAddRequestSchema, ({ name }) => ({ role: name }))),
  RoleGet: read(about(AuthRoleGetRequestSchema, ({ role }) => ({ role }))),
  RoleList: read(),
  RoleDelete: change(about(AuthRoleDeleteRequestSchema, ({ role }) => ({ role }))),
  RoleGrantPermission: change(keyed(AuthRoleGrantPermissionRequestSchema, ({ name, perm }) => {
    if (perm === undefined) return aboutText({ role: name });
    const { key, rangeEnd, permType } = perm;
    return `${aboutText({ role: name, permission: Permission_Type[permType] })},${oneRange("grant", key, rangeEnd)}`;
  })),
  RoleRevokePermission: change(keyed(
    AuthRoleRevokePermissionRequestSchema,
    ({ role, key, rangeEnd }) => `${aboutText({ role })},${oneRange("revoke", key, rangeEnd)}`,
  )),
};

const LOCK: Record<string, AuditedMethod> = {
  Lock: change(keyed(LockRequestSchema, ({ name }) => oneRange("lock", name))),
  Unlock: change(keyed(UnlockRequestSchema, ({ key }) => oneRange("unlock", key))),
};

const NO_KEY = utf8("");

const ELECTION: Record<string, AuditedMethod> = {
  Campaign: change(keyed(CampaignRequestSchema, ({ name }) => oneRange("elect", name))),
  Proclaim: change(keyed(ProclaimRequestSchema, ({ leader }) => oneRange("put", leader?.key ?? NO_KEY))),
  Leader: read(keyed(LeaderRequestSchema, ({ name }) => oneRange("read", name))),
  Observe: read(keyed(LeaderRequestSchema, ({ name }) => oneRange("read", name))),
  Resign: change(keyed(ResignRequestSchema, ({ leader }) => oneRange("delete", leader?.key ?? NO_KEY))),
};

/** Bytes of a name or prefix that are turned into text; `aboutText` cuts that further. */
const NAMESPACE_TEXT_SIZE_MAX = 1024;
const namespaceText = (bytes: Uint8Array): string => keyText(bytes.subarray(0, NAMESPACE_TEXT_SIZE_MAX));

const limitTexts = (limits: Partial<Limits>): Record<string, string> =>
  Object.fromEntries(Object.entries(limitFields(limits, "field", Number)).map(([field, value]) => [field, `${value}`]));

const NAMESPACES: Record<string, AuditedMethod> = {
  Create: change(about(NamespaceCreateRequestSchema, ({ name, prefix, each, limits }) => ({
    namespace: namespaceText(name),
    prefix: namespaceText(prefix),
    each: String(each),
    ...limitTexts(limitsFrom(({ name }) => limits?.[name])),
  }))),
  List: read(),
  Get: read(about(NamespaceGetRequestSchema, ({ name }) => ({ namespace: namespaceText(name) }))),
  Usage: read(),
  CheckPlan: read(about(CheckPlanRequestSchema, ({ prefix }) => ({ prefix: namespaceText(prefix) }))),
  Update: change(about(NamespaceUpdateRequestSchema, (update) => ({
    namespace: namespaceText(update.name),
    ...limitTexts(updatedLimits(update)),
  }))),
  UpdateChild: change(about(NamespaceUpdateChildRequestSchema, ({ update, child, reset }) => ({
    namespace: update && namespaceText(update.name),
    child: namespaceText(child),
    reset: String(reset),
    ...update && limitTexts(updatedLimits(update)),
  }))),
  Delete: change(about(NamespaceDeleteRequestSchema, ({ name }) => ({ namespace: namespaceText(name) }))),
};

const belowPrefix = (prefix: Uint8Array) => oneRange("read", prefix, prefixEnd(prefix));

function watchedRanges(bytes: Uint8Array): string {
  const list = new RangeList();
  let count = 0;
  for (const request of watchCreatesIn(bytes)) {
    const watch = decodeWatchRequest(request);
    if (watch.kind === "create") list.add("watch", watch.create.key, watch.create.rangeEnd);
    if (++count === TXN_STEP_OPERATIONS) break;
  }
  return list.text;
}

const SERVICES: Readonly<Record<string, Readonly<Record<string, AuditedMethod>>>> = {
  "etcdserverpb.KV": KV,
  "etcdserverpb.Lease": LEASE,
  "etcdserverpb.Cluster": CLUSTER,
  "etcdserverpb.Maintenance": MAINTENANCE,
  "etcdserverpb.Auth": AUTH,
  "etcdserverpb.Watch": {
    Watch: read(keyed(WatchRequestSchema, ({ requestUnion }) => {
      if (requestUnion.case !== "createRequest") return "";
      return oneRange("watch", requestUnion.value.key, requestUnion.value.rangeEnd);
    })),
  },
  "keelson.v1.Watch": { Watch: read(watchedRanges), Change: read(watchedRanges) },
  "keelson.v1.Lease": {
    KeepAlive: read(about(LeaseKeepAliveRequestSchema, ({ ID }) => ({ lease: leaseText(ID) }))),
  },
  "keelson.v1.Inspect": {
    WhoAmI: read(),
    Overview: read(),
    Series: read(),
    RevisionAt: read(),
    ListFolder: read(keyed(ListFolderRequestSchema, ({ prefix }) => belowPrefix(prefix))),
    History: read(keyed(HistoryRequestSchema, ({ key }) => oneRange("read", key))),
    Search: read(keyed(SearchRequestSchema, ({ prefix }) => belowPrefix(prefix))),
    Space: read(keyed(SpaceRequestSchema, ({ prefix }) => belowPrefix(prefix))),
    SlowCalls: read(),
  },
  "keelson.v1.Namespaces": NAMESPACES,
  "v3lockpb.Lock": LOCK,
  "v3electionpb.Election": ELECTION,
};

/** Services that tell nothing of the data and change nothing: they refuse no caller. */
const OPEN_SERVICES: ReadonlySet<string> = new Set([
  "grpc.health.v1.Health",
  "grpc.reflection.v1.ServerReflection",
  "grpc.reflection.v1alpha.ServerReflection",
]);

/** Undefined: calls of it are never written down. Throws for a method that is not listed. */
export function auditedMethod(path: string): AuditedMethod | undefined {
  const [, service, name] = path.split("/");
  if (OPEN_SERVICES.has(service)) return undefined;
  const found = SERVICES[service]?.[name];
  if (found === undefined) {
    throw new Error(`the audit log does not know ${path}: say in api/audit/requests what it shows`);
  }
  return found;
}

/** Whose renewals are worth no line, and yet keep keys alive. */
const RENEWALS: ReadonlySet<string> = new Set(["/etcdserverpb.Lease/LeaseKeepAlive", "/keelson.v1.Lease/KeepAlive"]);

/** Whether a call would change something, or give everything away. Without its request it is what the method may do. */
export function changesSomething(path: string, request?: Uint8Array): boolean {
  const isChange = auditedMethod(path)?.isChange ?? false;
  if (typeof isChange === "boolean") return isChange || RENEWALS.has(path);
  return request === undefined || isChange(request);
}
