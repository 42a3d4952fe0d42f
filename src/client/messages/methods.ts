/** Every call that etcd serves, with its messages, and whether it may be made again. */

import type { Schema } from "./schema.ts";
import * as tables from "./tables.ts";

export interface Method<Request, Response> {
  /** "/etcdserverpb.KV/Put" */
  readonly path: string;
  readonly request: Schema<Request>;
  readonly response: Schema<Response>;
  /** Made twice, it does what it does once. The others are only repeated where no server can have seen them. */
  readonly isRepeatable: boolean;
}

function once<Request, Response>(
  path: string,
  request: Schema<Request>,
  response: Schema<Response>,
): Method<Request, Response> {
  return { path: `/etcdserverpb.${path}`, request, response, isRepeatable: false };
}

/** The same methods as in Go's client. */
function repeatable<Request, Response>(
  path: string,
  request: Schema<Request>,
  response: Schema<Response>,
): Method<Request, Response> {
  return { ...once(path, request, response), isRepeatable: true };
}

/** Lets a bundler leave out a service that a program does not use, with its messages. */
function removable<Service>(methods: () => Service): Service {
  return methods();
}

export const KV = {
  range: repeatable("KV/Range", tables.RangeRequest, tables.RangeResponse),
  rangeStream: once("KV/RangeStream", tables.RangeRequest, tables.RangeStreamResponse),
  put: once("KV/Put", tables.PutRequest, tables.PutResponse),
  deleteRange: once("KV/DeleteRange", tables.DeleteRangeRequest, tables.DeleteRangeResponse),
  txn: once("KV/Txn", tables.TxnRequest, tables.TxnResponse),
  compact: once("KV/Compact", tables.CompactionRequest, tables.HeaderResponse),
} as const;

export const Watch = {
  watch: once("Watch/Watch", tables.WatchRequest, tables.WatchResponse),
} as const;

export const Lease = {
  grant: repeatable("Lease/LeaseGrant", tables.LeaseGrantRequest, tables.LeaseGrantResponse),
  revoke: repeatable("Lease/LeaseRevoke", tables.LeaseRevokeRequest, tables.HeaderResponse),
  // One request, one response: a stream that is not continued.
  keepAlive: repeatable("Lease/LeaseKeepAlive", tables.LeaseKeepAliveRequest, tables.LeaseKeepAliveResponse),
  timeToLive: repeatable("Lease/LeaseTimeToLive", tables.LeaseTimeToLiveRequest, tables.LeaseTimeToLiveResponse),
  leases: repeatable("Lease/LeaseLeases", tables.EmptyRequest, tables.LeaseLeasesResponse),
} as const;

/** Keelson's own: a watch and a renewal without a stream of requests. */
export const KeelsonWatch = {
  watch: {
    path: "/keelson.v1.Watch/Watch",
    request: tables.KeelsonWatchRequest,
    response: tables.KeelsonWatchResponse,
    isRepeatable: false,
  },
  change: {
    path: "/keelson.v1.Watch/Change",
    request: tables.WatchChangeRequest,
    response: tables.WatchChangeResponse,
    isRepeatable: true,
  },
} as const;

export const KeelsonLease = {
  keepAlive: {
    path: "/keelson.v1.Lease/KeepAlive",
    request: tables.LeaseKeepAliveRequest,
    response: tables.LeaseKeepAliveResponse,
    isRepeatable: true,
  },
} as const;

/** They only read. */
function inspecting<Request, Response>(
  name: string,
  request: Schema<Request>,
  response: Schema<Response>,
): Method<Request, Response> {
  return { path: `/keelson.v1.Inspect/${name}`, request, response, isRepeatable: true };
}

export const Inspect = /* @__PURE__ */ removable(() => ({
  whoAmI: inspecting("WhoAmI", tables.WhoAmIRequest, tables.WhoAmIResponse),
  overview: inspecting("Overview", tables.OverviewRequest, tables.OverviewResponse),
  listFolder: inspecting("ListFolder", tables.ListFolderRequest, tables.ListFolderResponse),
  history: inspecting("History", tables.HistoryRequest, tables.HistoryResponse),
  revisionAt: inspecting("RevisionAt", tables.RevisionAtRequest, tables.RevisionAtResponse),
  search: inspecting("Search", tables.SearchRequest, tables.SearchResponse),
  space: inspecting("Space", tables.SpaceRequest, tables.SpaceResponse),
  slowCalls: inspecting("SlowCalls", tables.SlowCallsRequest, tables.SlowCall),
  series: inspecting("Series", tables.SeriesRequest, tables.SeriesResponse),
} as const));

export const Cluster = /* @__PURE__ */ removable(() => ({
  memberAdd: once("Cluster/MemberAdd", tables.MemberAddRequest, tables.MemberAddResponse),
  memberRemove: once("Cluster/MemberRemove", tables.MemberRemoveRequest, tables.MemberRemoveResponse),
  memberUpdate: once("Cluster/MemberUpdate", tables.MemberUpdateRequest, tables.MemberUpdateResponse),
  memberList: repeatable("Cluster/MemberList", tables.MemberListRequest, tables.MemberListResponse),
  memberPromote: once("Cluster/MemberPromote", tables.MemberPromoteRequest, tables.MemberPromoteResponse),
} as const));

export const Maintenance = /* @__PURE__ */ removable(() => ({
  alarm: repeatable("Maintenance/Alarm", tables.AlarmRequest, tables.AlarmResponse),
  status: repeatable("Maintenance/Status", tables.EmptyRequest, tables.StatusResponse),
  defragment: once("Maintenance/Defragment", tables.EmptyRequest, tables.HeaderResponse),
  hashKv: repeatable("Maintenance/HashKV", tables.HashKVRequest, tables.HashKVResponse),
  snapshot: once("Maintenance/Snapshot", tables.EmptyRequest, tables.SnapshotResponse),
  moveLeader: repeatable("Maintenance/MoveLeader", tables.MoveLeaderRequest, tables.HeaderResponse),
  downgrade: once("Maintenance/Downgrade", tables.DowngradeRequest, tables.DowngradeResponse),
} as const));

export const Auth = /* @__PURE__ */ removable(() => ({
  enable: once("Auth/AuthEnable", tables.EmptyRequest, tables.HeaderResponse),
  disable: once("Auth/AuthDisable", tables.EmptyRequest, tables.HeaderResponse),
  status: once("Auth/AuthStatus", tables.EmptyRequest, tables.AuthStatusResponse),
  authenticate: once("Auth/Authenticate", tables.AuthenticateRequest, tables.AuthenticateResponse),
  userAdd: once("Auth/UserAdd", tables.AuthUserAddRequest, tables.HeaderResponse),
  userGet: repeatable("Auth/UserGet", tables.AuthUserGetRequest, tables.AuthUserGetResponse),
  userList: repeatable("Auth/UserList", tables.EmptyRequest, tables.AuthUserListResponse),
  userDelete: once("Auth/UserDelete", tables.AuthUserDeleteRequest, tables.HeaderResponse),
  userChangePassword: once("Auth/UserChangePassword", tables.AuthUserChangePasswordRequest, tables.HeaderResponse),
  userGrantRole: once("Auth/UserGrantRole", tables.AuthUserGrantRoleRequest, tables.HeaderResponse),
  userRevokeRole: once("Auth/UserRevokeRole", tables.AuthUserRevokeRoleRequest, tables.HeaderResponse),
  roleAdd: once("Auth/RoleAdd", tables.AuthRoleAddRequest, tables.HeaderResponse),
  roleGet: repeatable("Auth/RoleGet", tables.AuthRoleGetRequest, tables.AuthRoleGetResponse),
  roleList: repeatable("Auth/RoleList", tables.EmptyRequest, tables.AuthRoleListResponse),
  roleDelete: once("Auth/RoleDelete", tables.AuthRoleDeleteRequest, tables.HeaderResponse),
  roleGrantPermission: once("Auth/RoleGrantPermission", tables.AuthRoleGrantPermissionRequest, tables.HeaderResponse),
  roleRevokePermission: once(
    "Auth/RoleRevokePermission",
    tables.AuthRoleRevokePermissionRequest,
    tables.HeaderResponse,
  ),
} as const));

function namespaces<Request, Response>(
  name: string,
  request: Schema<Request>,
  response: Schema<Response>,
): Method<Request, Response> {
  return {
    path: `/keelson.v1.Namespaces/${name}`,
    request,
    response,
    isRepeatable: ["List", "Get", "Usage", "CheckPlan"].includes(name),
  };
}

export const Namespaces = /* @__PURE__ */ removable(() => ({
  create: namespaces("Create", tables.NamespaceCreateRequest, tables.NamespaceResponse),
  list: namespaces("List", tables.NamespaceListRequest, tables.NamespaceListResponse),
  get: namespaces("Get", tables.NamespaceGetRequest, tables.NamespaceResponse),
  update: namespaces("Update", tables.NamespaceUpdateRequest, tables.NamespaceResponse),
  updateChild: namespaces("UpdateChild", tables.NamespaceUpdateChildRequest, tables.NamespaceResponse),
  usage: namespaces("Usage", tables.NamespaceUsageRequest, tables.NamespaceUsageResponse),
  checkPlan: namespaces("CheckPlan", tables.CheckPlanRequest, tables.CheckPlanResponse),
  delete: namespaces("Delete", tables.NamespaceDeleteRequest, tables.NamespaceResponse),
} as const));
