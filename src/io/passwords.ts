/** Hashing of passwords, which takes a good part of a second of CPU time on purpose. */
export interface PasswordHasher {
  /**
   * A new bcrypt hash, "$2a$10$...", of at most PASSWORD_SIZE_MAX bytes. `cost` is the logarithm of the work. Rejects with
   * PasswordsBusyError.
   */
  hash(password: Uint8Array, cost: number): Promise<string>;
  /**
   * Whether `hash` is that of the password. Only its first PASSWORD_SIZE_MAX bytes count. Never true for what is no bcrypt
   * hash. Rejects with PasswordsBusyError.
   */
  verify(password: Uint8Array, hash: string): Promise<boolean>;
}

/** bcrypt looks at no more (frozen: etcd refuses longer ones). */
export const PASSWORD_SIZE_MAX = 72;

/** Too many passwords wait to be hashed. */
export class PasswordsBusyError extends Error {
  constructor() {
    super("too many passwords wait to be hashed");
    this.name = "PasswordsBusyError";
  }
}
