/** Every permission check, and the code that remains without it. The oracle must find each of these holes. */

export interface Hole {
  /** Holes of the same name are opened together. */
  readonly name: string;
  readonly file: string;
  /** The text just before the check, if the file has similar checks. */
  readonly preceding?: string;
  /** An expression that occurs exactly once in the file, together with `preceding`. */
  readonly check: string;
  /** The code that replaces the check. */
  readonly without: string;
}

const APPLY = "src/state/apply/access.ts";
const TXN_SEARCH = "src/state/apply/txn_search.ts";
const LEASES = "src/member/facade/state_leases.ts";
const READS = "src/member/facade/state_reads.ts";
const STORE = "src/state/auth/store.ts";
const COVERS = "rights[kind].covers(key, rangeEnd)";
const WATCH_RIGHTS = "src/member/facade/watch_rights.ts";
const WATCH = "auth.checkRead(user, key.length === 0 ? SMALLEST_KEY : key, rangeEnd)";
const COMPARISON = "auth.checkRead(requester, comparison.key, comparison.rangeEnd)";
const ACCESS_CHECKS = "src/api/interceptors/access_checks.ts";
const PRIVILEGE = "facade.access.checkPrivilege(caller, required)";
const MAINTENANCE = "src/api/services/maintenance.ts";

export const HOLES: readonly Hole[] = [
  // Changes of keys, when they are applied.
  hole("put", APPLY, "auth.checkWrite(requester, key, EMPTY_BYTES)"),
  hole("prev_kv of a put", APPLY, "auth.checkRead(requester, key, EMPTY_BYTES)"),
  hole("lease of a put", APPLY, "yield* leaseAccess(keyspace, requester, lease)"),
  hole("deletion", APPLY, "auth.checkWrite(requester, key, rangeEnd)"),
  hole("prev_kv of a deletion", APPLY, "auth.checkRead(requester, key, rangeEnd)"),
  hole(
    "range in a transaction",
    APPLY,
    "auth.checkRead(requester, operation.range.key, operation.range.rangeEnd)",
  ),
  hole("nested transaction", TXN_SEARCH, "this.#enter(operation.txn)"),
  hole("comparison", APPLY, COMPARISON),
  hole("range of a comparison", APPLY, COMPARISON, "auth.checkRead(requester, comparison.key, EMPTY_BYTES)"),
  hole("branch that does not run", TXN_SEARCH, "this.#visit(failure[at])"),
  hole("revocation", APPLY, "leaseAccess(keyspace, requester, request.id)"),
  hole("keys of a lease", APPLY, "check.call(auth, requester, key, EMPTY_BYTES)"),

  // Reads.
  hole("range", READS, "auth.checkRead(user, request.key, request.rangeEnd)"),
  hole("transaction that only reads", READS, 'checkAccess(keyspace, { kind: "txn", txn }, user)'),
  hole("renewal", LEASES, "yield* leaseAccess(keyspace, requester, id)"),
  hole("list of leases", LEASES, 'yield* leaseAccess(keyspace, requester, listing.id(i), "read")'),
  hole("keys that LeaseTimeToLive shows", LEASES, "this.#checkKeys(caller, keys)"),
  hole("watch", WATCH_RIGHTS, WATCH),
  hole(
    "watch from a key on",
    WATCH_RIGHTS,
    WATCH,
    "auth.checkRead(user, key, rangeEnd.filter((byte) => byte > 0))",
  ),

  // The checks of whether a caller may use a method at all.
  hole("login", ACCESS_CHECKS, "facade.access.checkUser(caller)"),
  hole("root role", ACCESS_CHECKS, PRIVILEGE, "facade.access.checkUser(caller)"),
  hole("role of a privilege", STORE, "PRIVILEGE_ROLES[privilege]", "PRIVILEGE_ROLES.monitor"),
  openMethod("changes of members", "Member(Add|Remove|Update|Promote)"),
  ...["Compact", "Hash", "HashKV", "Defragment", "MoveLeader", "Downgrade", "Snapshot"].map((name) => openMethod(name)),
  ...["LeaseGrant", "LeaseRevoke", "LeaseTimeToLive", "MemberList", "Status"].map((name) => openMethod(name)),
  hole("Alarm", MAINTENANCE, "facade.access.checkAdmin(caller)"),
  hole("question for alarms", MAINTENANCE, "facade.access.checkUser(caller)"),
  // These methods have a second check, which must go together with the first.
  hole("Alarm", MAINTENANCE, "!isRead && mayLagInAccess(member)", "false"),
  ...["LeaseGrant", "LeaseRevoke", "question for alarms"].map((name) =>
    hole(name, "src/member/facade/state_facade.ts", "caller.refusal !== undefined", "false")
  ),
  // Users and roles.
  hole(
    "administration",
    "src/state/apply/auth.ts",
    "auth.checkAdmin(requester) ?? perform(auth, request)",
    "perform(auth, request)",
  ),
  hole(
    "UserGet of others",
    "src/state/apply/auth.ts",
    "name === requester.username ? undefined : auth.checkAdmin(requester)",
  ),
  hole(
    "RoleGet of others",
    "src/state/apply/auth.ts",
    "auth.hasRole(requester.username, role) ? undefined : auth.checkAdmin(requester)",
  ),
  hole("end of a range", STORE, COVERS, "rights[kind].covers(key, new Uint8Array(0))"),
  hole("difference between reading and writing", STORE, COVERS, "rights.read.covers(key, rangeEnd)"),
  hole("rights that were taken", "src/state/auth/rights.ts", "this.#byUser.delete(username)"),
  hole(
    "tokens of a deleted user",
    STORE,
    "this.#users.has(name) && revokedRevision <= sinceRevision",
    "revokedRevision <= sinceRevision",
  ),
  {
    ...hole("tokens from before a new password", STORE, "this.#revokedRevisions.set(name, this.#revision)"),
    preceding: 'this.#changed([name], "loss");\n    ',
  },
  {
    ...hole("range without an end", "src/state/auth/key_ranges.ts", "!isFromKey(rangeEnd)", "true"),
    preceding: "return ",
  },
  hole("gap between two ranges", "src/state/auth/key_ranges.ts", "compareBytes(lastEnd, start) < 0", "false"),
];

function hole(name: string, file: string, check: string, without = "undefined"): Hole {
  return { name, file, check, without };
}

/** A hole that lets any caller use this method. */
function openMethod(name: string, pattern = name): Hole {
  return hole(
    name,
    ACCESS_CHECKS,
    "method.access",
    `/^${pattern}$/.test(method.descriptor.name) ? "request" : method["access"]`,
  );
}

/** Changes the sources so that each hole can be switched on. All are closed at first. */
export function withHoles(): ReadonlyMap<string, (text: string) => string> {
  return new Map(
    HOLES.map(({ file }) => [file, (text) => HOLES.filter((hole) => hole.file === file).reduce(drill, text)]),
  );
}

const state = globalThis as { openHole?: string };

/** Opens one hole and closes all others. */
export function openHole(name: string | undefined): void {
  state.openHole = name;
}

function drill(text: string, { name, preceding = "", check, without }: Hole): string {
  return text.replace(preceding + check, () => {
    return `${preceding}(globalThis.openHole === ${JSON.stringify(name)} ? (${without}) : (${check}))`;
  });
}
