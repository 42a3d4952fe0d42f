/** Tokens that carry who a caller is, signed, so that no member has to remember them. */
export interface SignedTokens {
  /** `binding` becomes the claim `keelson`, which etcd ignores. Rejects where this member can only verify. */
  sign(username: string, authRevision: number, binding?: object): Promise<string>;
  /** What the token says, where it was verified before and is valid now; else `verify` has to look. */
  known(token: string): TokenClaims | undefined;
  /** Undefined: not signed by whom it must be, expired, or without a user. */
  verify(token: string): Promise<TokenClaims | undefined>;
}

export interface TokenClaims {
  readonly username: string;
  /** That of the users and roles when it was signed. */
  readonly authRevision: number;
  /** Wall-clock milliseconds; Infinity without an end. */
  readonly untilMs: number;
  /** See `sign`. */
  readonly binding?: unknown;
}

/** Tokens of an identity provider: they say who a caller is there, and nothing of the users here. */
export interface ProviderTokens {
  /** What the token says, where it was verified before and is valid now; else `verify` has to look. */
  known(token: string): Person | undefined;
  /** Undefined: not the provider's, or not valid. Rejects with ProviderUnavailableError. */
  verify(token: string): Promise<Person | undefined>;
}

/** A caller whom the provider knows. */
export interface Person {
  /** The person's own user, and then those of its groups, which count only if that does not exist. */
  readonly usernames: readonly string[];
  /** Wall-clock milliseconds. */
  readonly untilMs: number;
}

/** This member has a key to verify tokens with, and none to sign them. */
export class VerifyOnlyError extends Error {
  constructor() {
    super("auth: token signing attempted with verify-only key");
    this.name = "VerifyOnlyError";
  }
}

/** A token fits none of the provider's known keys, and its current ones cannot be read. The token may be valid. */
export class ProviderUnavailableError extends Error {}
