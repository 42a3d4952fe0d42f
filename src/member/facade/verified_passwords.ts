import { equalBytes } from "../../base/bytes.ts";

/** How long a verified password is cached, and for how many users. */
const VERIFIED_PASSWORD_MS = 60_000;
const VERIFIED_PASSWORDS_MAX = 10_000;

interface Verified {
  /** A digest of the password, keyed by this process: the password itself is kept nowhere. */
  readonly digest: Uint8Array;
  /** The stored hash that the password matched. A password change replaces it, which invalidates this entry. */
  readonly hash: Uint8Array;
  readonly sinceMs: number;
}

/** Caches recently verified passwords, so that a client with many connections does not cost a bcrypt run for each. */
export class VerifiedPasswords {
  /** Entries by user name, oldest first. */
  readonly #verified = new Map<string, Verified>();

  /**
   * Returns whether a password is correct. Skips the hashing in `verify` if the same password was recently verified for
   * this user. A wrong password is hashed every time.
   */
  async check(
    username: string,
    hash: Uint8Array,
    digest: Uint8Array,
    nowMs: number,
    verify: () => Promise<boolean>,
  ): Promise<boolean> {
    const known = this.#verified.get(username);
    const isFresh = known !== undefined && known.hash === hash && nowMs - known.sinceMs < VERIFIED_PASSWORD_MS;
    if (isFresh && equalBytes(known.digest, digest)) return true;
    if (!await verify()) return false;
    this.#verified.delete(username);
    this.#verified.set(username, { digest, hash, sinceMs: nowMs });
    if (this.#verified.size > VERIFIED_PASSWORDS_MAX) this.#verified.delete(this.#verified.keys().next().value!);
    return true;
  }
}
