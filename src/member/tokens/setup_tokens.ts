/**
 * The tokens that root gets for its password while a protected member has authentication disabled. They let it manage
 * users and enable authentication. Only the issuing process knows them, because etcd's state machine refuses such a
 * login.
 */

import { concatBytes, EMPTY_BYTES, equalBytes, utf8 } from "../../base/bytes.ts";
import type { Crypto } from "../../io/crypto.ts";
import type { Entropy } from "../../io/entropy.ts";
import { ROOT } from "../../state/auth/mod.ts";
import type { Common } from "../common/mod.ts";

export const SETUP_TOKEN_TTL_MS = 300_000;
/** A token has its monotonic expiry and a signature. Without a dot, it cannot be taken for a simple token or a JWT. */
const TOKEN = /^setup-(\d{1,16})-[0-9a-f]{64}$/;

export interface SetupTokensParts extends Pick<Common, "clock" | "replica"> {
  readonly crypto: Crypto;
  readonly entropy: Entropy;
}

export class SetupTokens {
  readonly #parts: SetupTokensParts;
  #key: Uint8Array | undefined;

  constructor(parts: SetupTokensParts) {
    this.#parts = parts;
  }

  /** Returns a token that is valid only while root's stored hash is `hash`, which is empty if it has no password. */
  issue(hash: Uint8Array): string {
    return this.#tokenOf(hash, Math.ceil(this.#parts.clock.monotonicMs()) + SETUP_TOKEN_TTL_MS);
  }

  isValid(token: string): boolean {
    const { clock, crypto, replica } = this.#parts;
    const untilMs = Number(TOKEN.exec(token)?.[1] ?? 0);
    const hash = replica.keyspace.auth.user(ROOT)?.password ?? EMPTY_BYTES;
    if (untilMs <= clock.monotonicMs()) return false;
    // Comparing digests keeps the comparison's duration from revealing the signature.
    return equalBytes(crypto.sha256(utf8(token)), crypto.sha256(utf8(this.#tokenOf(hash, untilMs))));
  }

  #tokenOf(hash: Uint8Array, untilMs: number): string {
    const { crypto, entropy } = this.#parts;
    this.#key ??= entropy.fill(new Uint8Array(32));
    const signed = crypto.sha256(concatBytes([utf8(`${untilMs}-`), hash]));
    return `setup-${untilMs}-${crypto.sha256(concatBytes([this.#key, signed])).toHex()}`;
  }
}
