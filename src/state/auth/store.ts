import { partitionPoint } from "../../base/binary_search.ts";
import { compareBytes, equalBytes, latin1, type Pair, uint64Bytes, utf8 } from "../../base/bytes.ts";
import { type Privilege, PRIVILEGE_ROLES } from "../../base/privileges.ts";
import { rawBytes } from "../../base/text/raw_text.ts";
import { pairs, readNumber, restoreAll, type Stored } from "./buckets.ts";
import type { AuthError } from "./errors.ts";
import { ALL_KEYS, type KeySpan } from "../../base/key_spans.ts";
import { type KeyRanges, type UserRanges, userRanges } from "./key_ranges.ts";
import { decodeHash } from "./password.ts";
import {
  isValidRange,
  type Permission,
  PermissionType,
  ROOT_PERMISSION,
  withoutPermission,
  withPermission,
} from "./permission.ts";
import { decodeRole, decodeUser, encodeRole, encodeUser, type Role, type User, type UserOptions } from "./record.ts";
import { type AccessChange, type AccessChanges, type Rights, RightsIndex } from "./rights.ts";

/** The user and the role that may do everything. */
export const ROOT = "root";

/** The pairs of etcd's three buckets, each in the order of its keys. */
export interface AuthRecords {
  readonly auth: readonly Pair[];
  readonly authUsers: readonly Pair[];
  readonly authRoles: readonly Pair[];
}

/** A password as requests carry it: `hashed` is base64; `plain` comes from logs of etcd before 3.5 only. */
export interface Password {
  readonly plain: string;
  readonly hashed: string;
}

/** The user on whose behalf an operation was proposed. The name is empty if authentication was disabled. */
export interface Requester {
  readonly username: string;
  /** The auth revision at which the proposer looked at the user's permissions. */
  readonly authRevision: number;
  /** Set for an unauthenticated guest, who may read what this role may read. No WAL entry carries this field. */
  readonly guestRole?: string;
  /** If true, permissions are checked even while authentication is disabled. No WAL entry carries this field. */
  readonly isConfined?: boolean;
}

/** The requester that callers and members use while authentication is disabled. */
export const NO_USER: Requester = { username: "", authRevision: 0 };

/** Our key in the bucket `auth` (frozen). It exists after the first logout, and etcd ignores it. */
const LOGOUT_INDEX_KEY = "keelsonLogoutIndex";

/** Stores users, roles, and whether authentication is enabled. See mod.ts. */
export class AuthStore {
  #isEnabled = false;
  /** Whether the database has the key `authEnabled`, which is absent until authentication is first enabled. */
  #hasEnabledKey = false;
  #revision = 1;
  readonly #users = new Map<string, Stored<User>>();
  readonly #roles = new Map<string, Stored<Role>>();
  /** The records of all users and of all roles, until one of them changes. */
  #userPairs: readonly Pair[] | undefined = undefined;
  #rolePairs: readonly Pair[] | undefined = undefined;
  #rights = new RightsIndex();
  readonly #requesters = new Map<string, Requester>();
  /** The auth revision that last revoked each user's simple tokens. */
  readonly #revokedRevisions = new Map<string, number>();
  /** The last auth revision that may have revoked the simple tokens of all users. */
  #allRevokedRevision = 0;
  /** The auth revision at which each user's password last changed, as far as this process knows. */
  readonly #passwordRevisions = new Map<string, number>();

  #logoutIndex = 0;
  #skippedLogoutIndex = 0;

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  get wasEverEnabled(): boolean {
    return this.#hasEnabledKey;
  }

  /** Starts at 1 and is raised by every change, except enabling. */
  get revision(): number {
    return this.#revision;
  }

  /** The index of the last entry that has ended a simple token; 0 if there is none. */
  get logoutIndex(): number {
    return this.#logoutIndex;
  }

  /**
   * The index of the last logout that this process has not applied itself, but loaded with a database. The database
   * does not say which tokens such logouts ended.
   */
  get skippedLogoutIndex(): number {
    return this.#skippedLogoutIndex;
  }

  logOut(index: number): void {
    this.#logoutIndex = index;
  }

  // --- enabling

  enable(): AuthError | undefined {
    if (this.#isEnabled) return undefined;
    const root = this.user(ROOT);
    if (root === undefined) return "root_user_not_exist";
    if (!hasRole(root, ROOT)) return "root_role_not_exist";
    this.#isEnabled = true;
    this.#hasEnabledKey = true;
    this.#rights.changeAll(this.#revision);
    return undefined;
  }

  disable(): undefined {
    if (!this.#isEnabled) return;
    this.#isEnabled = false;
    this.#changed([], "loss");
    this.#allRevokedRevision = this.#revision;
    this.#rights.changeAll(this.#revision);
  }

  // --- users

  addUser(name: string, password: Password, options: UserOptions | undefined): AuthError | undefined {
    if (name === "") return "user_empty";
    if (this.#users.has(name)) return "user_exists";
    const hash = options?.noPassword === true ? NO_PASSWORD : passwordHash(password);
    if (typeof hash === "string") return hash;
    this.#putUser({ name, password: hash, roles: [], options: { noPassword: options?.noPassword ?? false } });
    // Count this as a loss of access, because a deleted user may have had the same name and another password.
    this.#changed([name], "loss");
    this.#passwordRevisions.set(name, this.#revision);
    this.#revokedRevisions.set(name, this.#revision);
    return undefined;
  }

  deleteUser(name: string): AuthError | undefined {
    if (this.#isEnabled && name === ROOT) return "invalid_auth_management";
    const user = this.user(name);
    if (user === undefined) return "user_not_found";
    this.#users.delete(name);
    this.#userPairs = undefined;
    this.#revokedRevisions.delete(name);
    this.#passwordRevisions.delete(name);
    this.#changed([name], "loss");
    this.#rights.replaceUser(user, undefined);
    return undefined;
  }

  changePassword(name: string, password: Password): AuthError | undefined {
    const user = this.user(name);
    if (user === undefined) return "user_not_found";
    const hash = user.options?.noPassword === true ? NO_PASSWORD : passwordHash(password);
    if (typeof hash === "string") return hash;
    this.#putUser({ ...user, password: hash });
    this.#changed([name], "loss");
    this.#revokedRevisions.set(name, this.#revision);
    if (compareBytes(hash, user.password) !== 0) this.#passwordRevisions.set(name, this.#revision);
    return undefined;
  }

  /** The root role can be granted even if it does not exist. */
  grantRole(name: string, role: string): AuthError | undefined {
    const user = this.user(name);
    if (user === undefined) return "user_not_found";
    if (role !== ROOT && !this.#roles.has(role)) return "role_not_found";
    if (hasRole(user, role)) return undefined;
    this.#putUser({ ...user, roles: [...user.roles, role].sort(compareNames) });
    this.#changed([name], "gain");
    return undefined;
  }

  revokeRole(name: string, role: string): AuthError | undefined {
    if (this.#isEnabled && name === ROOT && role === ROOT) return "invalid_auth_management";
    const user = this.user(name);
    if (user === undefined) return "user_not_found";
    if (!this.#removeRoleFrom(user, role)) return "role_not_granted";
    this.#changed([name], "loss");
    return undefined;
  }

  /** Returns why the user cannot log in, if there is a reason. The proposing member has checked the password. */
  checkLogin(name: string): AuthError | undefined {
    if (!this.#isEnabled) return "auth_not_enabled";
    const user = this.user(name);
    return user === undefined || user.options?.noPassword === true ? "auth_failed" : undefined;
  }

  /**
   * Whether the user's simple tokens that were valid at `sinceRevision` still are. Setting a password revokes them, and
   * so do deleting the user and disabling authentication. False if that revision precedes `restore`, since the database
   * does not record revocations.
   */
  keepsTokens(name: string, sinceRevision: number): boolean {
    const revokedRevision = Math.max(this.#allRevokedRevision, this.#revokedRevisions.get(name) ?? 0);
    return this.#users.has(name) && revokedRevision <= sinceRevision;
  }

  /**
   * Returns the requester for a name at the current auth revision. For a user it is the same object until that revision
   * changes. Other names are not kept, since certificates may bring any number of them.
   */
  requesterOf(username: string): Requester {
    let requester = this.#requesters.get(username);
    if (requester === undefined) {
      requester = { username, authRevision: this.#revision };
      if (this.#users.has(username)) this.#requesters.set(username, requester);
    }
    return requester;
  }

  user(name: string): User | undefined {
    return this.#users.get(name)?.value;
  }

  /** Returns whether the password is unchanged since that revision. If not, earlier logins must be repeated. */
  hasKeptPassword(name: string, sinceRevision: number): boolean {
    return (this.#passwordRevisions.get(name) ?? 0) <= sinceRevision;
  }

  /** Returns the names sorted by their bytes. */
  userNames(): string[] {
    return [...this.#users.keys()].sort(compareNames);
  }

  /** Returns the names of a role's users, sorted by their bytes. */
  holdersOf(role: string): string[] {
    return this.#rights.holdersOf(role).sort(compareNames);
  }

  // --- roles

  addRole(name: string): AuthError | undefined {
    if (name === "") return "role_empty";
    if (this.#roles.has(name)) return "role_exists";
    this.#putRole({ name, permissions: [] });
    this.#changed([], "gain");
    return undefined;
  }

  /** Takes the role from every user that has it, too. */
  deleteRole(name: string): AuthError | undefined {
    if (this.#isEnabled && name === ROOT) return "invalid_auth_management";
    if (!this.#roles.delete(name)) return "role_not_found";
    this.#rolePairs = undefined;
    const holders = this.#rights.holdersOf(name);
    for (const holder of holders) this.#removeRoleFrom(this.user(holder)!, name);
    this.#changed(holders, "loss");
    return undefined;
  }

  grantPermission(name: string, permission: Permission | undefined): AuthError | undefined {
    if (permission === undefined) return "permission_not_given";
    if (!isValidRange(permission.key, permission.rangeEnd)) return "invalid_auth_management";
    const role = this.#roles.get(name)?.value;
    if (role === undefined) return "role_not_found";
    const permissions = withPermission(role.permissions, permission);
    this.#putRole({ name, permissions });
    // A permission that replaces one for the same range may be narrower.
    const mayNarrow = permissions.length === role.permissions.length && permission.type !== PermissionType.READWRITE &&
      role.permissions.some((old) => old.type !== permission.type && compareBytes(old.key, permission.key) === 0);
    this.#changed(this.#rights.holdersOf(name), mayNarrow ? "loss" : "gain");
    return undefined;
  }

  revokePermission(name: string, key: Uint8Array, rangeEnd: Uint8Array): AuthError | undefined {
    const role = this.#roles.get(name)?.value;
    if (role === undefined) return "role_not_found";
    const permissions = withoutPermission(role.permissions, key, rangeEnd);
    if (permissions.length === role.permissions.length) return "permission_not_granted";
    this.#putRole({ name, permissions });
    this.#changed(this.#rights.holdersOf(name), "loss");
    return undefined;
  }

  /** Returns a role's permissions, or undefined if it does not exist. The root role has access to all keys. */
  permissions(name: string): readonly Permission[] | undefined {
    const role = this.#roles.get(name)?.value;
    return role !== undefined && name === ROOT ? [ROOT_PERMISSION] : role?.permissions;
  }

  /** Returns the names sorted by their bytes. */
  roleNames(): string[] {
    return [...this.#roles.keys()].sort(compareNames);
  }

  /** The requester for a member's internal requests, which must pass all permission checks. */
  get ownRequester(): Requester {
    return this.#isEnabled ? this.requesterOf(ROOT) : NO_USER;
  }

  // --- permission checks, which return undefined if access is allowed

  /** Checks for the root role. While authentication is disabled, only requesters with `isConfined` are checked. */
  checkAdmin({ username, isConfined }: Requester): AuthError | undefined {
    if (!this.#isEnabled && !isConfined) return undefined;
    if (username === "") return "user_empty";
    const rights = this.#rightsOf(username);
    if (rights === undefined) return "user_not_found";
    return rights.isAdministrator ? undefined : "permission_denied";
  }

  /** Like `checkAdmin`, but the privilege's own role is enough too. No entry may be applied by this check. */
  checkPrivilege(requester: Requester, privilege: Privilege): AuthError | undefined {
    const denied = this.checkAdmin(requester);
    if (denied !== "permission_denied") return denied;
    return this.hasRole(requester.username, PRIVILEGE_ROLES[privilege]) ? undefined : denied;
  }

  /** Whether the requester may read a range, in RangeRequest's terms. */
  checkRead(requester: Requester, key: Uint8Array, rangeEnd: Uint8Array): AuthError | undefined {
    return this.#check(requester, key, rangeEnd, "read");
  }

  /** Whether the requester may put or delete in a range. */
  checkWrite(requester: Requester, key: Uint8Array, rangeEnd: Uint8Array): AuthError | undefined {
    return this.#check(requester, key, rangeEnd, "write");
  }

  /** Returns all keys that the requester may read or write, as sorted spans that do not touch. */
  permittedKeys(
    { username, authRevision, guestRole, isConfined }: Requester,
    kind: keyof UserRanges,
  ): readonly KeySpan[] | AuthError {
    if (!this.#isEnabled && !isConfined) return ALL_KEYS;
    if (authRevision === 0) return kind === "read" && this.guestRanges(guestRole)?.spans || "user_empty";
    if (authRevision < this.#revision) return "auth_old_revision";
    const rights = this.#rightsOf(username);
    if (rights === undefined) return "permission_denied";
    return rights.isAdministrator ? ALL_KEYS : rights[kind].spans;
  }

  /**
   * Returns a user's permitted ranges, as the same object until its permissions change. Returns undefined if the ranges
   * alone do not decide its checks, as for root or an outdated auth revision.
   */
  permittedRanges({ username, authRevision }: Requester, kind: keyof UserRanges): KeyRanges | undefined {
    const rights = this.#isEnabled && authRevision >= this.#revision ? this.#rightsOf(username) : undefined;
    return rights?.isAdministrator === false ? rights[kind] : undefined;
  }

  /** The last auth revision at which the user may have lost a permission; -1 if there is no such user. */
  lossRevisionOf(username: string): number {
    return this.#users.has(username) ? this.#rights.lossRevisionOf(username) : -1;
  }

  /** The last auth revision at which the user gained or lost a permission; -1 if there is no such user. */
  changeRevisionOf(username: string): number {
    return this.#users.has(username) ? this.#rights.changeRevisionOf(username) : -1;
  }

  /** Returns the users whose access has changed since the last call. */
  takeChanges(): AccessChanges {
    return this.#rights.takeChanges();
  }

  /**
   * Returns the keys that guests with this role may read, as the same object until the role changes. Returns undefined
   * if the role does not exist.
   */
  guestRanges(name: string | undefined): KeyRanges | undefined {
    const role = name === undefined ? undefined : this.#roles.get(name)?.value;
    return role && this.#rights.rangesOf(role).read;
  }

  /** Whether the user has been granted the role. */
  hasRole(username: string, role: string): boolean {
    return this.user(username)?.roles.includes(role) ?? false;
  }

  // --- on disk

  /** The lists of users and of roles are the same objects for as long as they do not change. */
  records(): AuthRecords {
    const auth: Pair[] = [[utf8("authRevision"), uint64Bytes(this.#revision)]];
    if (this.#hasEnabledKey) auth.unshift([utf8("authEnabled"), Uint8Array.of(this.#isEnabled ? 1 : 0)]);
    if (this.#logoutIndex > 0) auth.push([utf8(LOGOUT_INDEX_KEY), uint64Bytes(this.#logoutIndex)]);
    return {
      auth,
      authUsers: this.#userPairs ??= pairs(this.#users, encodeUser),
      authRoles: this.#rolePairs ??= pairs(this.#roles, encodeRole),
    };
  }

  /**
   * Replaces the whole auth state with the records of a database that was saved at `appliedIndex`. Throws
   * AuthRecordError, after which this store must not be used.
   */
  restore({ auth, authUsers, authRoles }: AuthRecords, appliedIndex = Infinity): void {
    this.#isEnabled = this.#hasEnabledKey = false;
    this.#revision = 1;
    this.#rights = new RightsIndex();
    this.#requesters.clear();
    this.#logoutIndex = 0;
    for (const [key, value] of auth) this.#restoreState(latin1(key), value);
    // Discard a logout index from before a cluster restore, which begins a new Raft log.
    if (this.#logoutIndex > appliedIndex) this.#logoutIndex = 0;
    this.#skippedLogoutIndex = this.#logoutIndex;
    this.#revokedRevisions.clear();
    this.#passwordRevisions.clear();
    this.#allRevokedRevision = this.#revision;
    this.#userPairs = this.#rolePairs = undefined;
    restoreAll("authUsers", this.#users, authUsers, decodeUser);
    restoreAll("authRoles", this.#roles, authRoles, decodeRole);
    this.#rights.changeAll(this.#revision);
    for (const [name, { value: user }] of this.#users) {
      this.#rights.replaceUser(undefined, user);
      this.#passwordRevisions.set(name, this.#revision);
    }
  }

  /**
   * Called when this store, loaded from a snapshot, replaces `earlier`. It takes over two facts that a snapshot lacks:
   * the auth revision at which each unchanged password was set, and up to which index logouts were skipped rather than
   * applied by this process.
   */
  succeed(earlier: AuthStore): void {
    for (const [name, revision] of earlier.#passwordRevisions) {
      const password = this.user(name)?.password;
      if (password && equalBytes(password, earlier.user(name)!.password)) this.#passwordRevisions.set(name, revision);
    }
    this.#skippedLogoutIndex = this.#logoutIndex > earlier.#logoutIndex
      ? this.#logoutIndex
      : earlier.#skippedLogoutIndex;
    this.#logoutIndex = Math.max(this.#logoutIndex, earlier.#logoutIndex);
  }

  #restoreState(key: string, value: Uint8Array): void {
    if (key === "authEnabled") {
      this.#hasEnabledKey = true;
      this.#isEnabled = value.length === 1 && value[0] === 1;
    } else if (key === "authRevision") {
      // etcd never stores revision 0, and treats it as unset.
      this.#revision = Math.max(readNumber(key, value), 1);
    } else if (key === LOGOUT_INDEX_KEY) this.#logoutIndex = readNumber(key, value);
  }

  #check(
    { username, authRevision, guestRole, isConfined }: Requester,
    key: Uint8Array,
    rangeEnd: Uint8Array,
    kind: keyof UserRanges,
  ): AuthError | undefined {
    if (!this.#isEnabled && !isConfined) return undefined;
    if (authRevision === 0) {
      return kind === "read" && this.guestRanges(guestRole)?.covers(key, rangeEnd) ? undefined : "user_empty";
    }
    if (authRevision < this.#revision) return "auth_old_revision";
    const rights = this.#rightsOf(username);
    const isPermitted = rights !== undefined && (rights.isAdministrator || rights[kind].covers(key, rangeEnd));
    return isPermitted ? undefined : "permission_denied";
  }

  /** Returns undefined if there is no such user. */
  #rightsOf(username: string): Rights | undefined {
    return this.#rights.of(username, this.#derive);
  }

  readonly #derive = (username: string): Rights | undefined => {
    const user = this.user(username);
    if (user === undefined) return undefined;
    // The root role can be granted even if it does not exist.
    const roles = user.roles.flatMap((role) => this.#roles.get(role)?.value ?? []);
    const ranges = roles.length === 1
      ? this.#rights.rangesOf(roles[0])
      : userRanges(roles.flatMap(({ permissions }) => permissions));
    return { isAdministrator: hasRole(user, ROOT), ...ranges };
  };

  /** Removes a role from a user. Returns false if the user does not have it. */
  #removeRoleFrom(user: User, role: string): boolean {
    const roles = user.roles.filter((name) => name !== role);
    if (roles.length === user.roles.length) return false;
    this.#putUser({ ...user, roles });
    return true;
  }

  #putUser(user: User): void {
    this.#rights.replaceUser(this.user(user.name), user);
    this.#users.set(user.name, { value: user, pair: undefined });
    this.#userPairs = undefined;
  }

  #putRole(role: Role): void {
    this.#roles.set(role.name, { value: role, pair: undefined });
    this.#rolePairs = undefined;
  }

  #changed(usernames: readonly string[], change: AccessChange): void {
    this.#revision++;
    this.#requesters.clear();
    for (const username of usernames) this.#rights.change(username, change, this.#revision);
  }
}

const NO_PASSWORD = new Uint8Array(0);

/** Returns the password hash that a request carries, or an error. The hash is empty if no password was given. */
function passwordHash({ plain, hashed }: Password): Uint8Array | AuthError {
  if (plain !== "" && hashed === "") return "password_not_hashed";
  return decodeHash(hashed) ?? "no_password_user";
}

/** Uses etcd's binary search, which may miss a role only in a list that is not sorted. */
function hasRole({ roles }: User, role: string): boolean {
  return roles[partitionPoint(roles, (name) => compareNames(name, role) < 0)] === role;
}

/** Compares names by their UTF-8 bytes. JavaScript's string order differs from that only beyond U+D7FF. */
function compareNames(a: string, b: string): number {
  if (HIGH_CHARACTER.test(a) || HIGH_CHARACTER.test(b)) return compareBytes(rawBytes(a), rawBytes(b));
  return a < b ? -1 : a > b ? 1 : 0;
}

const HIGH_CHARACTER = /[\ud800-\uffff]/;
