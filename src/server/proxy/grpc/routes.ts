/**
 * The table of how the proxy handles each RPC. An RPC without a row is a type error, and a service without rows fails a
 * test.
 */

import type { DescMethod, DescService } from "@bufbuild/protobuf";
import { Auth } from "../../../gen/etcdserverpb/auth_pb.ts";
import { Cluster } from "../../../gen/etcdserverpb/cluster_pb.ts";
import { KV } from "../../../gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../../gen/etcdserverpb/watch_pb.ts";
import { Health } from "../../../gen/grpc/health/v1/health_pb.ts";
import { ServerReflection } from "../../../gen/grpc/reflection/v1/reflection_pb.ts";
import { ServerReflection as ServerReflectionAlpha } from "../../../gen/grpc/reflection/v1alpha/reflection_pb.ts";
import { Auth as KeelsonAuth } from "../../../gen/keelson/v1/auth_pb.ts";
import { Idempotency } from "../../../gen/keelson/v1/idempotency_pb.ts";
import { Inspect } from "../../../gen/keelson/v1/inspect_pb.ts";
import { Lease as BrowserLease } from "../../../gen/keelson/v1/lease_pb.ts";
import { Namespaces } from "../../../gen/keelson/v1/namespace_pb.ts";
import { Watch as BrowserWatch } from "../../../gen/keelson/v1/watch_pb.ts";
import { Election } from "../../../gen/v3electionpb/election_pb.ts";
import { Lock } from "../../../gen/v3lockpb/lock_pb.ts";
import { type Method, type MethodTable, ownError, pathOf, type RpcError } from "../../../transport/rpc/call/mod.ts";
import type { ProxyList } from "./cluster.ts";
import { forwardedMethod, type Translation } from "./forward.ts";
import type { KvHandlers } from "./kv.ts";
import type { KeepAlives } from "./lease.ts";
import type { Namespace } from "./namespace.ts";
import type { Upstream } from "./upstream.ts";
import type { WatchService } from "./watch.ts";

interface Handlers {
  readonly kv: KvHandlers;
  readonly watch: WatchService;
  readonly keepAlives: KeepAlives;
  readonly list: ProxyList | undefined;
}

/** Returns the proxy's own implementation of an RPC, or undefined if it is not configured and the RPC is forwarded. */
type OwnMethod = (handlers: Handlers, path: string, translation: Translation | undefined) => Method | undefined;

interface Route {
  readonly action: "forward" | "built on" | "not served" | OwnMethod;
  /** How the RPC is handled if the proxy has a namespace. An error refuses every call. By default nothing changes. */
  readonly inNamespace?: "translate" | "not served" | RpcError;
}

/** Passed to a member unchanged. A stream of requests cannot be forwarded, and needs its own handler. */
const FORWARD: Route = { action: "forward" };
/**
 * Forwarded with its keys translated by `Namespace`. Not for writes of keys: the cache and key leasing must see those.
 */
const TRANSLATE: Route = { action: "forward", inNamespace: "translate" };
/** The member's implementation runs in the proxy and calls the proxy's other RPCs: see `withBuiltOnServices`. */
const BUILT_ON: Route = { action: "built on" };
/** Fails with UNIMPLEMENTED. */
const NOT_SERVED: Route = { action: "not served" };

export const ROUTES: ReadonlyMap<DescMethod, Route> = new Map([
  ...rows(KV, {
    range: throughCache((kv) => kv.range),
    rangeStream: TRANSLATE,
    put: throughCache((kv) => kv.put),
    deleteRange: throughCache((kv) => kv.deleteRange),
    txn: throughCache((kv) => kv.txn),
    compact: throughCache((kv) => kv.compact),
  }),
  ...rows(Watch, {
    watch: { action: ({ watch }, _path, translation) => watch.method(translation), inNamespace: "translate" },
  }),
  ...rows(Lease, {
    leaseGrant: FORWARD,
    leaseRevoke: FORWARD,
    leaseKeepAlive: { action: ({ keepAlives }) => keepAlives.method },
    leaseTimeToLive: TRANSLATE,
    leaseLeases: FORWARD,
  }),
  ...rows(Cluster, {
    memberAdd: FORWARD,
    memberRemove: FORWARD,
    memberUpdate: FORWARD,
    memberPromote: FORWARD,
    memberList: { action: ({ list }) => list?.method },
  }),
  ...rows(Maintenance, {
    alarm: FORWARD,
    status: FORWARD,
    defragment: FORWARD,
    hash: FORWARD,
    hashKV: FORWARD,
    moveLeader: FORWARD,
    downgrade: FORWARD,
    // A snapshot holds the keys of all namespaces. etcd's proxy serves it regardless.
    snapshot: { action: "forward", inNamespace: ownError("SNAPSHOT_OUTSIDE_NAMESPACE") },
  }),
  // Roles belong to the whole cluster, so the keys of their permissions are not translated.
  ...rows(Auth, {
    authEnable: FORWARD,
    authDisable: FORWARD,
    authStatus: FORWARD,
    authenticate: FORWARD,
    userAdd: FORWARD,
    userGet: FORWARD,
    userList: FORWARD,
    userDelete: FORWARD,
    userChangePassword: FORWARD,
    userGrantRole: FORWARD,
    userRevokeRole: FORWARD,
    roleAdd: FORWARD,
    roleGet: FORWARD,
    roleList: FORWARD,
    roleDelete: FORWARD,
    roleGrantPermission: FORWARD,
    roleRevokePermission: FORWARD,
  }),
  ...rows(KeelsonAuth, { logout: FORWARD, revokeCertificates: FORWARD, certificateGeneration: FORWARD }),
  ...rows(Idempotency, { claim: FORWARD }),
  ...rows(Election, { campaign: BUILT_ON, proclaim: BUILT_ON, leader: BUILT_ON, observe: BUILT_ON, resign: BUILT_ON }),
  ...rows(Lock, { lock: BUILT_ON, unlock: BUILT_ON }),
  ...rows(Health, { check: BUILT_ON, list: BUILT_ON, watch: BUILT_ON }),
  ...rows(ServerReflection, { serverReflectionInfo: BUILT_ON }),
  ...rows(ServerReflectionAlpha, { serverReflectionInfo: BUILT_ON }),
  ...rows(BrowserWatch, { watch: BUILT_ON, change: BUILT_ON, observe: NOT_SERVED }),
  ...rows(BrowserLease, { keepAlive: BUILT_ON }),
  ...rows(Inspect, {
    whoAmI: NOT_SERVED,
    overview: NOT_SERVED,
    listFolder: NOT_SERVED,
    history: NOT_SERVED,
    listLeases: NOT_SERVED,
    listUsers: NOT_SERVED,
    revisionAt: NOT_SERVED,
    search: NOT_SERVED,
    space: NOT_SERVED,
    largestKey: NOT_SERVED,
    slowCalls: NOT_SERVED,
    top: NOT_SERVED,
    clients: NOT_SERVED,
    lastRenewals: NOT_SERVED,
    secretUse: NOT_SERVED,
    series: NOT_SERVED,
  }),
  ...rows(Namespaces, {
    create: NOT_SERVED,
    list: NOT_SERVED,
    get: NOT_SERVED,
    update: NOT_SERVED,
    updateChild: NOT_SERVED,
    delete: NOT_SERVED,
    // A rollback calls these two before it writes. A proxy with a namespace does not serve `usage`, which would name
    // tenants outside that namespace.
    checkPlan: TRANSLATE,
    usage: { action: "forward", inNamespace: "not served" },
  }),
]);

function rows<Desc extends DescService>(service: Desc, table: MethodTable<Desc, Route>): [DescMethod, Route][] {
  return service.methods.map((rpc) => [rpc, table[rpc.localName]]);
}

function throughCache(pick: (kv: KvHandlers) => KvHandlers[keyof KvHandlers]): Route {
  const action: OwnMethod = ({ kv }, path, translation) => ({
    kind: "unary",
    path,
    handle: (call, request) => pick(kv)(call, request.slice(), translation),
  });
  return { action, inNamespace: "translate" };
}

/** Returns the methods that the proxy serves, except for the `BUILT_ON` ones. */
export function routedMethods(upstream: Upstream, handlers: Handlers, namespace: Namespace | undefined): Method[] {
  return [...ROUTES].flatMap(([rpc, { action, inNamespace }]): Method | [] => {
    const path = pathOf(rpc);
    const change = namespace && inNamespace;
    if (action === "built on" || action === "not served" || change === "not served") return [];
    if (typeof change === "object") return { kind: rpc.methodKind, path, handle: () => Promise.reject(change) };
    const translation = change && namespace?.translation(path);
    const own = action === "forward" ? undefined : action(handlers, path, translation);
    return own ?? forwardedMethod(upstream, rpc, translation);
  });
}
