import type { Privilege } from "../../base/privileges.ts";
import type { Steps } from "../../base/steps.ts";
import { type AuthError, type AuthStore, type KeySpan, NO_USER, type Requester } from "../../state/auth/mod.ts";
import type { Call } from "../../transport/rpc/call/mod.ts";

/**
 * The caller of an RPC. Its identity is resolved again for every request, since a call may last for days: meanwhile
 * tokens expire, users change, and authentication is enabled and disabled.
 */
export interface Caller {
  /** The kind of credential. */
  readonly proof: Proof;
  /** Identifies the token or certificate, so that equal credentials compare equal; undefined if there is none. */
  readonly credential: unknown;
  /** Only for OIDC: the user name of the person, then those of its groups, whether or not such users exist. */
  readonly usernames?: readonly string[];
  /** Set if the caller is not authenticated. Its requests fail with this error, which tells the client to log in. */
  readonly refusal?: AuthError;
  /** If true, permissions restrict this caller even while authentication is disabled. */
  readonly isConfined?: boolean;
  /**
   * Returns the user for a request. Through its groups a caller may map to several users. The first user that satisfies
   * `may` is chosen, or else the first of all, so permissions must still be checked. Without `may`, it returns the user
   * of the last request.
   */
  identify(may?: (requester: Requester) => boolean): Requester | AuthError;
  /** Returns a caller that stays the same user for one call, even if the token expires. Permissions still apply. */
  pin?(): Caller;
}

/** Whether permissions apply to the caller. Otherwise it may do everything. */
export function isRestricted(auth: AuthStore, caller: Caller): boolean {
  return auth.isEnabled || caller.isConfined === true;
}

/**
 * Whether the caller has a trusted certificate that names no user. It may still ask for the cluster's members and
 * health.
 */
export function isNameless({ proof, refusal }: Caller): boolean {
  return proof === "certificate" && refusal !== undefined;
}

/**
 * Returns the existing users that the `usernames` of an OIDC token map to. A user with the person's own name hides the
 * groups, so that an administrator can take one person's access without changing a group.
 */
export function usersNamed(auth: AuthStore, usernames: readonly string[]): string[] {
  const known = usernames.filter((name) => auth.user(name) !== undefined);
  return known[0] === usernames[0] ? known.slice(0, 1) : known;
}

/** Returns every user that the caller may act as, for display and accounting. A request runs as a single user. */
export function usersOf(caller: Caller): Requester[] | AuthError {
  const users: Requester[] = [];
  const first = caller.identify((user) => (users.push(user), false));
  if (typeof first === "string") return first;
  return users.length > 0 ? users : [first];
}

/**
 * Returns the joined names of all users that the caller may act as, or "" if there are none. Two callers that share
 * only some of their groups thus get different names.
 */
export function clientNameOf(caller: Caller): string {
  const users = usersOf(caller);
  return typeof users === "string" ? "" : users.map(({ username }) => username).join(", ");
}

/** The keys that any of the caller's users may access, in no order. */
export function permittedSpans(auth: AuthStore, caller: Caller, kind: "read" | "write"): KeySpan[] | AuthError {
  const users = usersOf(caller);
  if (typeof users === "string") return users;
  const found = users.map((user) => auth.permittedKeys(user, kind));
  const lists = found.filter((spans) => typeof spans !== "string");
  return lists.length > 0 ? lists.flat() : found[0] as AuthError;
}

/**
 * A value that changes whenever the caller may have lost a permission. A long read is checked again if it differs at
 * its end.
 */
export function accessVersion(auth: AuthStore, caller: Caller): unknown {
  if (!isRestricted(auth, caller)) return 0;
  // Any change of users or roles invalidates a JWT, as in etcd.
  if (caller.proof === "jwt") return auth.revision;
  if (caller.usernames !== undefined) return caller.usernames.map((name) => auth.lossRevisionOf(name)).join();
  const requester = caller.identify();
  if (typeof requester === "string") return requester;
  return caller.proof === "guest" ? auth.guestRanges(requester.guestRole) : auth.lossRevisionOf(requester.username);
}

/** Attempts at a long check of permissions, while users or roles keep changing. */
const CHECK_ATTEMPTS_MAX = 16;

/** Runs steps that check the caller's permissions, and runs them again if users or roles have changed in between. */
export function* repeatWhileOutdated<T>(
  auth: AuthStore,
  begin: () => Steps<T | "auth_old_revision">,
): Steps<T | "auth_old_revision"> {
  for (let attempt = 1;; attempt++) {
    const { revision } = auth;
    const result = yield* begin();
    if (result !== "auth_old_revision" || auth.revision === revision || attempt === CHECK_ATTEMPTS_MAX) return result;
  }
}

/** The kind of a caller's credential. A caller without one is "guest" if a guest role is set, and otherwise "none". */
export type Proof = "none" | "guest" | "simple token" | "jwt" | "oidc" | "certificate";

/** The caller where none is needed: while authentication is disabled, and in methods that are open to all. */
export const ANONYMOUS: Caller = {
  proof: "none",
  credential: undefined,
  refusal: undefined,
  isConfined: false,
  identify: () => NO_USER,
};

/** The caller of a stream, which may become known or be replaced while the stream is open. */
export class ReplaceableCaller implements Caller {
  current: Caller;

  constructor(first: Caller) {
    this.current = first;
  }

  get proof(): Proof {
    return this.current.proof;
  }

  get credential(): unknown {
    return this.current.credential;
  }

  get usernames(): readonly string[] | undefined {
    return this.current.usernames;
  }

  get refusal(): AuthError | undefined {
    return this.current.refusal;
  }

  get isConfined(): boolean | undefined {
    return this.current.isConfined;
  }

  identify(may?: (requester: Requester) => boolean): Requester | AuthError {
    return this.current.identify(may);
  }
}

/** How long the client of a call is willing to wait. */
export type Patience = Pick<Call, "isClosed"> & Partial<Pick<Call, "deadlineMs" | "origin">>;

/** The patience of the member's own requests and of requests from peers: only the request timeout applies. */
export const NO_DEADLINE: Patience = { isClosed: false };

/**
 * Whether the call has a deadline that has not passed. It may then wait beyond the request timeout, wherever waiting
 * can help.
 */
export function isPatient({ isClosed, deadlineMs = Infinity }: Patience): boolean {
  return deadlineMs !== Infinity && !isClosed;
}

/** Whether the client has gone, or its deadline has passed. */
export function isAbandoned({ isClosed, origin }: Patience): boolean {
  return isClosed || origin?.isClosed === true;
}

/** What a waiting request needs of its call: the budget for its response, and whether the client still waits. */
export type WaitingCall =
  & Patience
  & Pick<Call, "budget" | "startMs" | "part" | "onCancel">
  & Partial<Pick<Call, "metadata">>;

/** Returns why the caller lacks a privilege, or undefined if it has it. */
export function checkPrivilege(auth: AuthStore, caller: Caller, privilege: Privilege): AuthError | undefined {
  if (!isRestricted(auth, caller)) return undefined;
  const requester = caller.identify((user) => auth.checkPrivilege(user, privilege) === undefined);
  return typeof requester === "string" ? requester : auth.checkPrivilege(requester, privilege);
}
