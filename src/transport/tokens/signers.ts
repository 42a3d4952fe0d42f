import { equalBytes } from "../../base/bytes.ts";
import type { Signer } from "../../io/tokens.ts";
import type { VerificationKey } from "./keys.ts";

/** Lets open calls find out that the key of their token has been withdrawn. */
export class Signers {
  readonly #currentKeys: () => readonly VerificationKey[];
  readonly #ofKey = new WeakMap<VerificationKey, Signer>();

  constructor(currentKeys: () => readonly VerificationKey[]) {
    this.#currentKeys = currentKeys;
  }

  of(key: VerificationKey): Signer {
    const signer = this.#ofKey.get(key) ??
      { isWithdrawn: () => !this.#currentKeys().some((current) => isSameKey(current, key)) };
    this.#ofKey.set(key, signer);
    return signer;
  }
}

/** Compares the key material, because a reload also makes new objects for the keys that have stayed. */
function isSameKey({ key: a }: VerificationKey, { key: b }: VerificationKey): boolean {
  if (a === b) return true;
  if (a instanceof Uint8Array) return b instanceof Uint8Array && equalBytes(a, b);
  return !(b instanceof Uint8Array) && a.equals(b);
}
