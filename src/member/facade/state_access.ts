import { firstKey, prefixEnd } from "../../base/bytes.ts";
import { type KeySpan, unite } from "../../base/key_spans.ts";
import type { Privilege } from "../../base/privileges.ts";
import { type AuthError, failsToReduce, type Permission, type User } from "../../state/auth/mod.ts";
import type { Alarm } from "../../state/keyspace/mod.ts";
import {
  type AccessOptions,
  type Caller,
  checkPrivilege,
  isRestricted,
  type MemberError,
  type Patience,
  permittedSpans,
  type Replica,
} from "../common/mod.ts";
import type { Requests } from "../loop/mod.ts";
import { confinesCallers } from "./confinement.ts";

const EXPOSED_ADDRESS = "a network address, or with ALLOW_NONE_AUTHENTICATION=yes";

/** Permission checks that do not depend on the data that a request reads or changes. */
export class StateAccess {
  readonly #replica: Replica;
  readonly #requests: Requests;
  readonly #options: AccessOptions;

  constructor(replica: Replica, requests: Requests, options: AccessOptions) {
    this.#options = options;
    this.#requests = requests;
    this.#replica = replica;
  }

  /** Authentication is enabled. */
  get isEnabled(): boolean {
    return this.#replica.keyspace.auth.isEnabled;
  }

  /** Whether a caller without a credential may do everything. Pages that need no login then have nothing to hide. */
  get isOpen(): boolean {
    const { keyspace, membership } = this.#replica;
    return !this.isEnabled && !confinesCallers(this.#options, keyspace.auth, membership);
  }

  /** The settings because of which authentication must stay enabled. */
  get protectingSettings(): readonly string[] {
    const { protection, isAddressExposed } = this.#options;
    return protection?.settings ?? (isAddressExposed ? [EXPOSED_ADDRESS] : []);
  }

  /** Whether permissions apply to the caller. */
  restricts(caller: Caller): boolean {
    return isRestricted(this.#replica.keyspace.auth, caller);
  }

  /** Reads the authentication status linearizably, without an entry in the WAL. */
  async readStatus(call: Patience): Promise<{ readonly isEnabled: boolean; readonly revision: number } | MemberError> {
    return await this.catchUp(call) ?? { isEnabled: this.isEnabled, revision: this.#replica.keyspace.auth.revision };
  }

  /** Waits until this member has applied every change that was acknowledged before the call. */
  catchUp(call: Patience): Promise<MemberError | undefined> {
    return new Promise((resolve) => this.#requests.linearizableRead(resolve, call));
  }

  /** Reads the alarms of one type linearizably, or all alarms if the type is NONE. */
  async readAlarms(type: number, call: Patience): Promise<readonly Alarm[] | MemberError> {
    return await this.catchUp(call) ?? this.#replica.keyspace.alarms.list(type);
  }

  /** Returns an error if permissions apply to the caller and it is not authenticated. */
  checkUser(caller: Caller): AuthError | undefined {
    if (!this.restricts(caller)) return undefined;
    const requester = caller.identify();
    if (typeof requester === "string") return requester;
    return requester.authRevision === 0 ? "user_empty" : undefined;
  }

  /** The names of a user's roles. */
  rolesOf(username: string): readonly string[] {
    return this.#replica.keyspace.auth.user(username)?.roles ?? [];
  }

  /** Reads linearizably the user `name`, or the users of `role` if `name` is empty. */
  async readUsers(name: string, role: string, call: Patience): Promise<readonly User[] | MemberError> {
    const unreadable = await this.catchUp(call);
    const { auth } = this.#replica.keyspace;
    return unreadable ?? (name === "" ? auth.holdersOf(role) : [name]).flatMap((each) => auth.user(each) ?? []);
  }

  /** Returns the keys that the caller may read, or write, as sorted spans. */
  spansOf(caller: Caller, kind: "read" | "write"): KeySpan[] {
    const spans = permittedSpans(this.#replica.keyspace.auth, caller, kind);
    return typeof spans === "string" ? [] : unite(spans);
  }

  /** Returns an error unless the caller may read the range. `key` and `rangeEnd` are as in a RangeRequest. */
  checkRead(caller: Caller, key: Uint8Array, rangeEnd: Uint8Array): AuthError | undefined {
    const { auth } = this.#replica.keyspace;
    const requester = caller.identify((user) => auth.checkRead(user, key, rangeEnd) === undefined);
    return typeof requester === "string" ? requester : auth.checkRead(requester, key, rangeEnd);
  }

  /** Like `checkRead`, for all keys with a prefix, which may be empty. */
  checkPrefixRead(caller: Caller, prefix: Uint8Array): AuthError | undefined {
    return this.checkRead(caller, firstKey(prefix), prefixEnd(prefix));
  }

  /** Returns "not_reduced" if a grant meant to narrow a role's access would not do so. The read is linearizable. */
  async checkGrant(
    role: string,
    granted: Permission,
    call: Patience,
  ): Promise<"not_reduced" | MemberError | undefined> {
    const unreadable = await this.catchUp(call);
    if (unreadable !== undefined) return unreadable;
    return failsToReduce(this.#replica.keyspace.auth.permissions(role) ?? [], granted) ? "not_reduced" : undefined;
  }

  /** Returns an error unless the caller has administrator permission. */
  checkAdmin(caller: Caller): AuthError | undefined {
    return this.checkPrivilege(caller, "admin");
  }

  /** Returns an error unless the caller has the role root, or the role of this privilege. */
  checkPrivilege(caller: Caller, privilege: Privilege): AuthError | undefined {
    return checkPrivilege(this.#replica.keyspace.auth, caller, privilege);
  }

  /**
   * Like `checkPrivilege`, for a change whose permission no member checks when it is applied. It first makes a
   * linearizable read, so that it sees every completed logout and change of users, however far this member lags.
   */
  async confirmPrivilege(
    caller: Caller,
    privilege: Privilege,
    call: Patience,
  ): Promise<AuthError | MemberError | undefined> {
    return await this.catchUp(call) ?? this.checkPrivilege(caller, privilege);
  }
}
