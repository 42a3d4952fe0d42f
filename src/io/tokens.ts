/** Signs and verifies tokens that carry a caller's identity, so that no member has to store them. */
export interface SignedTokens {
  /**
   * Signs a token. `binding` ties it to this cluster, and is stored in the claim `keelson`, which etcd ignores. Rejects
   * if this member has no signing key.
   */
  sign(username: string, authRevision: number, binding?: object): Promise<string>;
  /** Returns the cached claims of a verified token that is still valid. Otherwise the caller has to use `verify`. */
  known(token: string): TokenClaims | undefined;
  /** Resolves to undefined if the token has a wrong signature, has expired, or names no user. */
  verify(token: string): Promise<TokenClaims | undefined>;
}

/** The key that has verified a token. Tokens that one loaded key has verified share this object. */
export interface Signer {
  /** Whether this member no longer accepts the key's tokens. */
  isWithdrawn(): boolean;
}

export interface TokenClaims {
  readonly signer?: Signer;
  readonly username: string;
  /** The auth revision at which the token was signed. */
  readonly authRevision: number;
  /** The expiry in wall-clock milliseconds, or Infinity if the token never expires. */
  readonly untilMs: number;
  /** The token's `keelson` claim, which ties it to this cluster. */
  readonly binding?: unknown;
}

/**
 * Verifies the tokens of an identity provider. They identify a caller, but do not prove that a matching user exists.
 */
export interface ProviderTokens {
  /** Returns the cached identity of a verified token that is still valid. Otherwise the caller has to use `verify`. */
  known(token: string): Person | undefined;
  /** Resolves to undefined if the token is invalid or from another issuer. May reject with ProviderUnavailableError. */
  verify(token: string): Promise<Person | undefined>;
}

/** Milliseconds by which the clocks of the identity provider and of this machine may differ. */
export const PROVIDER_LEEWAY_MS = 30_000;

/** The identity of a caller, taken from a verified token of the OIDC identity provider. */
export interface Person {
  readonly signer?: Signer;
  /** The user name for the person, followed by those for its groups, which apply only if the first does not exist. */
  readonly usernames: readonly string[];
  /** The token's expiry in wall-clock milliseconds. */
  readonly untilMs: number;
}

/** Thrown when a member is asked to sign a token, but has only a key for verifying tokens. */
export class VerifyOnlyError extends Error {
  constructor() {
    super("auth: token signing attempted with verify-only key");
    this.name = "VerifyOnlyError";
  }
}

/**
 * Thrown if a token matches none of the identity provider's cached signing keys, and the current keys cannot be
 * fetched in time. The token may be valid.
 */
export class ProviderUnavailableError extends Error {}
