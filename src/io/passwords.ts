/** Hashing of passwords, which takes a good part of a second of CPU time on purpose. */
export interface PasswordHasher {
  /**
   * The number of calls that may be in progress at once. Callers keep to it, and decide who waits. Default: any number.
   */
  readonly concurrency?: number;
  /**
   * Returns a new bcrypt hash, "$2a$10$...". `password` has at most PASSWORD_SIZE_MAX bytes, and `cost` is the binary
   * logarithm of the number of rounds.
   */
  hash(password: Uint8Array, cost: number): Promise<string>;
  /** Returns whether the first PASSWORD_SIZE_MAX bytes of the password match `hash`. An invalid hash never matches. */
  verify(password: Uint8Array, hash: string): Promise<boolean>;
}
