import { type AuthError, NO_USER, type Requester } from "../../state/auth/mod.ts";
import { type AccessOptions, type Caller, type Common, isRestricted, type Proof } from "../common/mod.ts";

export interface UnidentifiedParts extends Pick<Common, "replica"> {
  readonly access: AccessOptions;
}

/**
 * A caller that is not a user: it presents no credential, a certificate without a name, or a token that is not valid.
 *
 * All such callers count against the guests' limits and against no tenant's, propose no entry, and are only sampled in
 * the audit log. They differ in the error that they get, and in that those without a token may read the public keys.
 */
export class UnidentifiedCaller implements Caller {
  readonly proof: Proof;
  readonly credential: undefined = undefined;
  readonly refusal: AuthError;
  readonly isConfined: boolean;
  /** The names in a valid OIDC token that matches no user, for the audit log. */
  usernames: readonly string[] | undefined = undefined;
  readonly #parts: UnidentifiedParts;
  readonly #identity: Requester | AuthError;

  /** With `guestRole`, the caller may read what that role may read. */
  constructor(parts: UnidentifiedParts, proof: Proof, refusal: AuthError, guestRole?: string) {
    this.#parts = parts;
    this.proof = proof;
    this.refusal = refusal;
    this.isConfined = parts.access.protection !== undefined;
    this.#identity = refusal === "user_empty" ? { ...NO_USER, guestRole, isConfined: this.isConfined } : refusal;
  }

  identify(): Requester | AuthError {
    return isRestricted(this.#parts.replica.keyspace.auth, this) ? this.#identity : NO_USER;
  }
}
