/**
 * A simple token is `SECRET.INDEX`: 16 random letters, and the index of the entry before its login. Its row in the
 * token table has one of two keys (frozen), since the proposer of a login does not know the index:
 *
 *     digest(SECRET).INDEX      if the entry has only the digest of the secret
 *     digest(SECRET.INDEX)      if it has the secret, for etcd
 *
 * Only the first form has a dot, so the two forms never collide, and a stored key or digest cannot be used as a token.
 */
import { base64, utf8 } from "../../base/bytes.ts";
import type { Crypto } from "../../io/crypto.ts";

/** A token digest is a SHA-256 truncated to this many bytes (frozen). A token's secret has only 91 random bits. */
const DIGEST_SIZE = 15;
const SIMPLE_TOKEN = /^[^.]{0,64}\.(\d{1,20})$/;

export function digestOf(crypto: Crypto, text: string): string {
  return base64(crypto.sha256(utf8(text)).subarray(0, DIGEST_SIZE));
}

/**
 * Digests a secret (frozen). The result is cut to 96 bits, still more than the secret has, so that a key with an index
 * is about as long as one without.
 */
export function secretDigestOf(crypto: Crypto, secret: string): string {
  return digestOf(crypto, secret).slice(0, 16);
}

/** Returns the key `digest(SECRET).INDEX` of a well-formed token. */
export function hashedKeyOf(crypto: Crypto, token: string): string {
  const dot = token.indexOf(".");
  return secretDigestOf(crypto, token.slice(0, dot)) + token.slice(dot);
}

export function isHashedKey(key: string): boolean {
  return key.includes(".");
}

export function hasKey(crypto: Crypto, token: string, key: string): boolean {
  return (isHashedKey(key) ? hashedKeyOf(crypto, token) : digestOf(crypto, token)) === key;
}

/** The index of the token's login. Undefined if the token is malformed. */
export function loginIndexOf(token: string): number | undefined {
  const match = SIMPLE_TOKEN.exec(token);
  return match === null ? undefined : Number(match[1]) + 1;
}
