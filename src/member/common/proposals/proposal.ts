/** The record that a member keeps for a write until its outcome is known. */
import { isAuthOperation, type Outcome } from "../../../state/apply/mod.ts";
import { type AuthError, NO_USER, type Requester } from "../../../state/auth/mod.ts";
import type { Reservation } from "../../../transport/admission/mod.ts";
import { RaftOperation } from "../../../transport/wire/mod.ts";
import { type Caller, NO_DEADLINE, type Patience } from "../caller.ts";
import type { MemberError } from "../member_error.ts";
import type { StagedProposal } from "../../../replication/mod.ts";

/** The operations on keys. Unlike other operations, they are always refused if their entry's auth revision is old. */
export const KEY_WRITES: readonly number[] = [RaftOperation.PUT, RaftOperation.DELETE_RANGE, RaftOperation.TXN];

const AUTH_CHANGES: ReadonlySet<number> = new Set([
  RaftOperation.AUTH_DISABLE,
  RaftOperation.AUTH_USER_ADD,
  RaftOperation.AUTH_USER_DELETE,
  RaftOperation.AUTH_USER_CHANGE_PASSWORD,
  RaftOperation.AUTH_USER_GRANT_ROLE,
  RaftOperation.AUTH_USER_REVOKE_ROLE,
  RaftOperation.AUTH_ROLE_ADD,
  RaftOperation.AUTH_ROLE_GRANT_PERMISSION,
  RaftOperation.AUTH_ROLE_REVOKE_PERMISSION,
  RaftOperation.AUTH_ROLE_DELETE,
]);

/**
 * Whether the operation raises the auth revision. Logins and reads of users and roles do not, although they also go
 * through the Raft log.
 */
export function raisesAuthRevision(operation: number): boolean {
  return AUTH_CHANGES.has(operation);
}

/** Why a write that had to wait is now refused by its namespace. */
export interface Objection {
  readonly text: string;
}

/**
 * Called exactly once: with an outcome, or with the reason why there is none. `objection` explains the error
 * "not_taken" in more detail.
 */
export type Settle = (outcome: Outcome | undefined, error: MemberError | undefined, objection?: Objection) => void;

/** A write's share of the limits of its tenants. Ending it twice is the same as once. */
export interface TenantsShare {
  end(): void;
}

/** The user and the call on whose behalf a write is proposed. */
export interface Source {
  /** The user on whose behalf the write is proposed, as recorded in its log entry. */
  readonly requester: Requester;
  /**
   * The RPC's caller, kept so that it can be identified again after a change of users or roles. It is undefined for the
   * member's own writes.
   */
  readonly caller: Caller | undefined;
  /** Once this call has ended, a write that had to wait is dropped. */
  readonly call: Patience;
  /** The memory reservation for the response (see `ApplyContext.reservation`). The caller keeps ownership of it. */
  readonly reservation: Reservation | undefined;
  /** What the write has reserved from its tenants, if anything. The caller ends it. */
  readonly tenants: TenantsShare | undefined;
}

/** The source of the member's own writes. */
export const OWN_SOURCE: Source = {
  requester: NO_USER,
  caller: undefined,
  call: NO_DEADLINE,
  reservation: undefined,
  tenants: undefined,
};

export interface Proposal extends StagedProposal {
  readonly operation: number;
  readonly settle: Settle;
  readonly source: Source;
  readonly sinceMs: number;
  /** The request timeout counts from here. It begins again when the write of a call with a deadline is repeated. */
  timedFromMs: number;
  /** The auth revision that is recorded in the proposal's entry. */
  authRevision: number;
  /** The term whose leader this member followed when it last checked the caller; 0 if it may have lagged then. */
  checkedTerm: number;
  /** How many attempts of this proposal were refused because their auth revision was outdated. */
  refusalCount: number;
  /** What was reserved from its tenants when it was admitted again, if anything. It ends with the proposal. */
  tenants: TenantsShare | undefined;
  /**
   * The last log index when the request timeout passed; 0 before then. If that index is applied and the proposal has
   * not been seen, it was lost.
   */
  lastIndex: number;
}

/** Whether the proposal is made for a user. */
export function hasUser({ source, authRevision }: Proposal): boolean {
  return authRevision !== 0 && source.caller !== undefined;
}

/** Whether the proposal is a user's request to read or change users and roles. */
export function administersUsers(proposal: Proposal): boolean {
  return isAuthOperation(proposal.operation) && hasUser(proposal);
}

/**
 * Why the caller's token is no longer valid, which applying would not notice. A simple token can be logged out at any
 * moment. Any other token is checked only if the write has waited, since it may have expired meanwhile.
 */
export function tokenRefusalOf({ source: { caller } }: Proposal, hasWaited: boolean): AuthError | undefined {
  const user = hasWaited || caller?.proof === "simple token" ? caller?.identify() : undefined;
  return typeof user === "string" ? user : undefined;
}
