/**
 * An independent model of the permissions while authentication is enabled. It is written from etcd's rules and the
 * manual's two special roles, shares no code with the product, and is as simple as possible. A key is a string with one code unit per byte.
 */
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { latin1, prefixEnd } from "../../../src/base/bytes.ts";
import { Permission_Type } from "../../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Cluster } from "../../../src/gen/etcdserverpb/cluster_pb.ts";
import { type DeleteRangeRequest, KV, type PutRequest, type TxnRequest } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { AlarmRequest_AlarmAction, Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch, type WatchCreateRequest } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { Health } from "../../../src/gen/grpc/health/v1/health_pb.ts";
import { ServerReflection } from "../../../src/gen/grpc/reflection/v1/reflection_pb.ts";
import { ServerReflection as OldServerReflection } from "../../../src/gen/grpc/reflection/v1alpha/reflection_pb.ts";
import { Auth as KeelsonAuth } from "../../../src/gen/keelson/v1/auth_pb.ts";
import { Idempotency } from "../../../src/gen/keelson/v1/idempotency_pb.ts";
import { Inspect, type ListFolderRequest } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { Lease as BrowserLease } from "../../../src/gen/keelson/v1/lease_pb.ts";
import { Namespaces } from "../../../src/gen/keelson/v1/namespace_pb.ts";
import { Watch as BrowserWatch } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { Election, type LeaderKey } from "../../../src/gen/v3electionpb/election_pb.ts";
import { Lock } from "../../../src/gen/v3lockpb/lock_pb.ts";
import { isCovered, type KeyRange } from "../../harness/key_cover.ts";

/** A method of a service, as generated code describes it. */
export interface MethodOf<Request extends DescMessage> {
  readonly parent: { readonly typeName: string };
  readonly name: string;
  readonly input: Request;
}

/** A request for one method. `message` is of the type that the method takes. */
export interface Asked {
  readonly path: string;
  readonly message: unknown;
}

/** A caller's credential: the user that has logged in, and how often that user's logins had been invalidated before. */
export interface Session {
  readonly user: string;
  readonly endedBefore: number;
}

/** The keys attached to leases, as they are now. */
export interface AttachedKeys {
  keysOf(lease: bigint): readonly string[];
  /** The keys of all leases. */
  all(): readonly string[];
}

interface KeyNeed extends KeyRange {
  readonly kind: "read" | "write";
}

/** A request needs an authenticated user, an administrator, a role, or permission to read or write a range. */
type Need = "user" | "admin" | "keelson:monitor" | "keelson:compactor" | KeyNeed;

interface Grant extends KeyRange {
  readonly type: Permission_Type;
}

/** "open" means that the caller is not identified, so even an invalid token is accepted. */
type Needs = "open" | readonly Need[];

interface Rule {
  needs(request: never, rights: Rights, user: string | undefined): Needs;
  /** Applies the effects of a permitted request to the model. */
  done(request: never, rights: Rights, user: string): void;
}

export class Rights {
  /** The roles of each user. */
  readonly users = new Map<string, Set<string>>();
  readonly roles = new Map<string, readonly Grant[]>();
  readonly attached: AttachedKeys;
  readonly #guestRole: string | undefined;
  readonly #endedLogins = new Map<string, number>();

  constructor(attached: AttachedKeys, guestRole?: string) {
    this.#guestRole = guestRole;
    this.attached = attached;
  }

  /** Whether the request is permitted. Without a session, the caller is anonymous. */
  allow({ path, message }: Asked, session: Session | undefined): boolean {
    const needs = ruleOf(path).needs(message as never, this, session?.user);
    if (needs === "open") return true;
    if (session === undefined) {
      return this.#guestRole === undefined
        ? needs.length === 0
        : this.#allowGuest(this.#guestRole, { path, message }, needs);
    }
    return this.isValid(session) && needs.every((need) => this.#has(session.user, need));
  }

  /** Updates the model after a permitted request has been executed. */
  onDone({ path, message }: Asked, user = ""): void {
    ruleOf(path).done(message as never, this, user);
  }

  newSession(user: string): Session {
    return { user, endedBefore: this.#endedLogins.get(user) ?? 0 };
  }

  isValid({ user, endedBefore }: Session): boolean {
    return this.users.has(user) && endedBefore === (this.#endedLogins.get(user) ?? 0);
  }

  /** Describes a user's permissions, for error messages. */
  describe(user: string): string {
    const roles = [...this.users.get(user) ?? []].map((role) => {
      const grants = (this.roles.get(role) ?? []).map(({ type, key, rangeEnd }) => {
        return `${Permission_Type[type].toLowerCase()} ${JSON.stringify(key)} to ${JSON.stringify(rangeEnd)}`;
      });
      return `${role} (${grants.join(", ")})`;
    });
    return this.users.has(user) ? `${user} is ${roles.join(" and ") || "without a role"}` : `there is no ${user}`;
  }

  endLogins(user: string): void {
    this.#endedLogins.set(user, (this.#endedLogins.get(user) ?? 0) + 1);
  }

  #allowGuest(role: string, { path, message }: Asked, needs: readonly Need[]): boolean {
    if (!GUEST_METHODS.includes(path)) return needs.length === 0;
    // As in etcd, a nested transaction counts as a write.
    const { success = [], failure = [] } = message as Partial<TxnRequest>;
    if ([...success, ...failure].some(({ request }) => request.case === "requestTxn")) return false;
    const grants = (this.roles.get(role) ?? []).filter(({ type }) => type !== Permission_Type.WRITE);
    if (path === pathOf(Inspect.method.listFolder)) {
      const { prefix } = message as ListFolderRequest;
      return isCovered(read({ key: prefix, rangeEnd: prefixEnd(prefix) }), grants);
    }
    return needs.every((need) => typeof need === "object" && need.kind === "read" && isCovered(need, grants));
  }

  #has(user: string, need: Need): boolean {
    const roles = this.users.get(user)!;
    if (need === "user" || roles.has("root")) return true;
    if (need === "admin") return false;
    if (typeof need === "string") return roles.has(need);
    const other = need.kind === "read" ? Permission_Type.WRITE : Permission_Type.READ;
    const grants = [...roles].flatMap((role) => this.roles.get(role) ?? []).filter(({ type }) => type !== other);
    return isCovered(need, grants);
  }
}

// --- the permissions that each method needs

function read(range: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array }): KeyNeed {
  return { kind: "read", key: latin1(range.key), rangeEnd: latin1(range.rangeEnd ?? NONE) };
}

function write(range: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array }): KeyNeed {
  return { ...read(range), kind: "write" };
}

const NONE = new Uint8Array(0);

/** Attaching a key to a lease, renewing it or revoking it needs write permission on all of the lease's keys. */
function holdLease(lease: bigint, { attached }: Rights): Need[] {
  return attached.keysOf(lease).map((key) => ({ kind: "write", key, rangeEnd: "" }));
}

function seeKeys(keys: readonly string[]): Need[] {
  return keys.map((key) => ({ kind: "read", key, rangeEnd: "" }));
}

function put(request: PutRequest, rights: Rights): Need[] {
  return [write(request), ...request.prevKv ? [read(request)] : [], ...holdLease(request.lease, rights)];
}

function remove(request: DeleteRangeRequest): Need[] {
  return request.prevKv ? [write(request), read(request)] : [write(request)];
}

/**
 * Both branches must be permitted whatever the comparisons give. Otherwise the outcome would leak information about
 * keys.
 */
function txn({ compare, success, failure }: TxnRequest, rights: Rights): Need[] {
  const operations = [...success, ...failure].flatMap(({ request }): Need[] => {
    switch (request.case) {
      case "requestRange":
        return [read(request.value)];
      case "requestPut":
        return put(request.value, rights);
      case "requestDeleteRange":
        return remove(request.value);
      case "requestTxn":
        // Even an empty transaction goes through the Raft log, which an anonymous caller may not cause.
        return ["user", ...txn(request.value, rights)];
      default:
        return [];
    }
  });
  return [...compare.map(read), ...operations];
}

/** An empty key stands for the smallest one. */
function watch({ key, rangeEnd }: WatchCreateRequest): Need[] {
  return [read({ key: key.length === 0 ? new Uint8Array(1) : key, rangeEnd })];
}

/** The keys of a lock or an election are `<name>/<lease>`, in hexadecimal. */
function seeQueue(name: Uint8Array): KeyNeed {
  return { kind: "read", key: `${latin1(name)}/`, rangeEnd: `${latin1(name)}0` };
}

function joinQueue({ name, lease }: { readonly name: Uint8Array; readonly lease: bigint }, rights: Rights): Need[] {
  const key = `${latin1(name)}/${lease.toString(16)}`;
  return [seeQueue(name), { kind: "write", key, rangeEnd: "" }, ...holdLease(lease, rights)];
}

function lead({ key }: LeaderKey): Need[] {
  return [read({ key }), write({ key })];
}

/** Every other method refuses a guest as it refuses any caller without a credential. */
const GUEST_METHODS = [
  KV.method.range,
  KV.method.rangeStream,
  KV.method.txn,
  Watch.method.watch,
  BrowserWatch.method.watch,
  BrowserWatch.method.observe,
  Inspect.method.listFolder,
].map(pathOf);

const RULES = new Map<string, Rule>();

export function pathOf({ parent, name }: MethodOf<DescMessage>): string {
  return `/${parent.typeName}/${name}`;
}

/** Whether the oracle has a rule for this method. */
export function isKnown(path: string): boolean {
  return RULES.has(path);
}

function ruleOf(path: string): Rule {
  const rule = RULES.get(path);
  if (rule === undefined) throw new Error(`say in rights.ts what it takes to call ${path}`);
  return rule;
}

function rule<Request extends DescMessage>(
  method: MethodOf<Request>,
  needs: (request: MessageShape<Request>, rights: Rights, user: string | undefined) => Needs,
  done: (request: MessageShape<Request>, rights: Rights, user: string) => void = () => {},
): void {
  RULES.set(pathOf(method), { needs, done });
}

const user = () => ["user"] as const;
const admin = () => ["admin"] as const;
const monitor = () => ["keelson:monitor"] as const;
const compactor = () => ["keelson:compactor"] as const;
const anybody = () => [];
const open = () => "open" as const;

rule(KV.method.range, (request) => [read(request)]);
rule(KV.method.rangeStream, (request) => [read(request)]);
rule(KV.method.put, put);
rule(KV.method.deleteRange, remove);
rule(KV.method.txn, txn);
rule(KV.method.compact, compactor);

rule(Watch.method.watch, ({ requestUnion }) => {
  return requestUnion.case === "createRequest" ? watch(requestUnion.value) : [];
});
rule(BrowserWatch.method.watch, ({ creates }) => creates.flatMap(watch));
rule(BrowserWatch.method.observe, ({ key, prefix }) => {
  if (prefix === undefined) return [read({ key: key!, rangeEnd: new Uint8Array() })];
  if (prefix.length === 0) return [{ kind: "read", key: "\0", rangeEnd: "\0" }];
  return [read({ key: prefix, rangeEnd: prefix.with(-1, prefix.at(-1)! + 1) })];
});
// The secret ID of a stream is enough to cancel its watchers. Creates are checked on that stream, as those of Watch are.
rule(BrowserWatch.method.change, () => "open");

rule(Lease.method.leaseGrant, user);
rule(Lease.method.leaseRevoke, ({ ID }, rights) => ["user", ...holdLease(ID, rights)]);
rule(Lease.method.leaseKeepAlive, ({ ID }, rights) => ["user", ...holdLease(ID, rights)]);
rule(BrowserLease.method.keepAlive, ({ ID }, rights) => ["user", ...holdLease(ID, rights)]);
rule(Lease.method.leaseTimeToLive, ({ ID, keys }, { attached }) => {
  return ["user", ...keys ? seeKeys(attached.keysOf(ID)) : []];
});
rule(Lease.method.leaseLeases, (_, { attached }) => ["user", ...seeKeys(attached.all())]);

rule(Lock.method.lock, joinQueue);
rule(Lock.method.unlock, (request) => [write(request)]);
rule(Election.method.campaign, joinQueue);
rule(Election.method.proclaim, ({ leader }, rights) => [...lead(leader!), ...holdLease(leader!.lease, rights)]);
rule(Election.method.resign, ({ leader }) => lead(leader!));
rule(Election.method.leader, ({ name }) => [seeQueue(name)]);
rule(Election.method.observe, ({ name }) => [seeQueue(name)]);

rule(Cluster.method.memberList, user);
rule(Cluster.method.memberAdd, admin);
rule(Cluster.method.memberRemove, admin);
rule(Cluster.method.memberUpdate, admin);
rule(Cluster.method.memberPromote, admin);

rule(Maintenance.method.status, user);
rule(Maintenance.method.alarm, ({ action }) => action === AlarmRequest_AlarmAction.GET ? ["user"] : ["admin"]);
rule(Maintenance.method.defragment, admin);
rule(Maintenance.method.downgrade, admin);
rule(Maintenance.method.hash, admin);
rule(Maintenance.method.hashKV, admin);
rule(Maintenance.method.moveLeader, admin);
rule(Maintenance.method.snapshot, admin);

rule(Inspect.method.whoAmI, open);
rule(Inspect.method.overview, user);
rule(Inspect.method.series, user);
rule(Inspect.method.revisionAt, user);
rule(Inspect.method.listUsers, admin);
rule(Inspect.method.top, monitor);
rule(Inspect.method.largestKey, monitor);
rule(Inspect.method.clients, monitor);
rule(Inspect.method.lastRenewals, monitor);
rule(Inspect.method.secretUse, monitor);
// They leave out what the user may not read: see test/api/inspect.
rule(Inspect.method.listFolder, user);
rule(Inspect.method.listLeases, user);
rule(Inspect.method.search, user);
rule(Inspect.method.space, user);
rule(Inspect.method.slowCalls, user);
rule(Inspect.method.history, ({ key }) => [read({ key })]);

rule(Namespaces.method.create, admin);
rule(Namespaces.method.list, monitor);
rule(Namespaces.method.get, admin);
rule(Namespaces.method.update, admin);
rule(Namespaces.method.updateChild, admin);
rule(Namespaces.method.usage, user);
rule(
  Namespaces.method.checkPlan,
  ({ prefix }) => [read({ key: prefix.length === 0 ? Uint8Array.of(0) : prefix, rangeEnd: prefixEnd(prefix) })],
);
rule(Namespaces.method.delete, admin);

rule(Idempotency.method.claim, open);
rule(Health.method.check, open);
rule(Health.method.list, open);
rule(Health.method.watch, open);
rule(ServerReflection.method.serverReflectionInfo, open);
rule(OldServerReflection.method.serverReflectionInfo, open);

rule(Auth.method.authenticate, open);
// Each user has one login at a time.
rule(KeelsonAuth.method.logout, user, (_, rights, name) => rights.endLogins(name));
rule(KeelsonAuth.method.revokeCertificates, admin);
rule(KeelsonAuth.method.certificateGeneration, admin);
rule(Auth.method.authStatus, anybody);
rule(Auth.method.authEnable, admin);
rule(Auth.method.authDisable, admin, (_, rights) => {
  for (const name of rights.users.keys()) rights.endLogins(name);
});
rule(Auth.method.userList, admin);
rule(Auth.method.userGet, ({ name }, _, user) => name === user ? ["user"] : ["admin"]);
rule(Auth.method.userAdd, admin, ({ name }, { users }) => void users.set(name, new Set()));
rule(Auth.method.userDelete, admin, ({ name }, rights) => {
  rights.users.delete(name);
  rights.endLogins(name);
});
rule(Auth.method.userChangePassword, admin, ({ name }, rights) => rights.endLogins(name));
rule(Auth.method.userGrantRole, admin, ({ user, role }, { users }) => void users.get(user)!.add(role));
rule(Auth.method.userRevokeRole, admin, ({ name, role }, { users }) => void users.get(name)!.delete(role));
rule(Auth.method.roleList, admin);
rule(Auth.method.roleGet, ({ role }, { users }, user) => {
  return user !== undefined && users.get(user)?.has(role) ? ["user"] : ["admin"];
});
rule(Auth.method.roleAdd, admin, ({ name }, { roles }) => void roles.set(name, []));
rule(Auth.method.roleDelete, admin, ({ role }, { users, roles }) => {
  roles.delete(role);
  for (const held of users.values()) held.delete(role);
});
rule(Auth.method.roleGrantPermission, admin, ({ name, perm }, { roles }) => {
  const granted = { key: latin1(perm!.key), rangeEnd: latin1(perm!.rangeEnd), type: perm!.permType };
  roles.set(name, [...without(roles.get(name)!, granted), granted]);
});
rule(Auth.method.roleRevokePermission, admin, ({ role, key, rangeEnd }, { roles }) => {
  roles.set(role, without(roles.get(role)!, { key: latin1(key), rangeEnd: latin1(rangeEnd) }));
});

function without(grants: readonly Grant[], { key, rangeEnd }: KeyRange): Grant[] {
  return grants.filter((grant) => grant.key !== key || grant.rangeEnd !== rangeEnd);
}
