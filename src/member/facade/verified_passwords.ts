import { equalBytes } from "../../base/bytes.ts";

/** Milliseconds for which a password that was right needs not be hashed again, and the number of users of whom that is known. */
const VERIFIED_PASSWORD_MS = 60_000;
const VERIFIED_PASSWORDS_MAX = 10_000;

interface Verified {
  /** A digest of the password, keyed by this process: the password itself is kept nowhere. */
  readonly digest: Uint8Array;
  /** The user's hash that it was compared with: another password has another one. */
  readonly hash: Uint8Array;
  readonly isRight: Promise<boolean>;
  readonly sinceMs: number;
}

/** The passwords that users logged in with a moment ago, so that a client with many connections is not hashed for each. */
export class VerifiedPasswords {
  /** By user; the oldest first. */
  readonly #verified = new Map<string, Verified>();

  /** The result of `verify`, or of the same a moment ago. A wrong password is hashed every time. */
  check(
    username: string,
    hash: Uint8Array,
    digest: Uint8Array,
    nowMs: number,
    verify: () => Promise<boolean>,
  ): Promise<boolean> {
    const known = this.#verified.get(username);
    const isFresh = known !== undefined && known.hash === hash && nowMs - known.sinceMs < VERIFIED_PASSWORD_MS;
    if (isFresh && equalBytes(known.digest, digest)) return known.isRight;
    const isRight = verify();
    // A client that tries wrong passwords must not take away what is known of the right one.
    if (isFresh) return isRight;
    const verified = { digest, hash, isRight, sinceMs: nowMs };
    const forget = () => {
      if (this.#verified.get(username) === verified) this.#verified.delete(username);
    };
    isRight.then((isRight) => isRight || forget(), forget);
    this.#verified.delete(username);
    this.#verified.set(username, verified);
    if (this.#verified.size > VERIFIED_PASSWORDS_MAX) this.#verified.delete(this.#verified.keys().next().value!);
    return isRight;
  }
}
