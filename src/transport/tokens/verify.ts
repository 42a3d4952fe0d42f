import { decodeProtectedHeader, errors, type JWTPayload, jwtVerify, type JWTVerifyOptions } from "jose";
import type { VerificationKey } from "./keys.ts";

/** A token's header needs a size limit, because it is parsed before the signature is checked. */
const HEADER_SIZE_MAX = 16 * 1024;

export interface Verified {
  readonly payload: JWTPayload;
  readonly key: VerificationKey;
}

/**
 * Returns a token's claims and key, or undefined if none of `keys` has signed it. Rejects if the token is malformed, or if its
 * claims do not satisfy `options`.
 *
 * The token's header only selects among the keys and their allowed algorithms. No key allows "none".
 */
export async function verifyToken(
  token: string,
  keys: readonly VerificationKey[],
  options: JWTVerifyOptions,
): Promise<Verified | undefined> {
  if (token.indexOf(".") > HEADER_SIZE_MAX) return undefined;
  const { alg = "", kid } = decodeProtectedHeader(token);
  for (const key of keys) {
    const { id, methods } = key;
    if (!methods.includes(alg) || (kid !== undefined && id !== undefined && kid !== id)) continue;
    try {
      const { payload } = await jwtVerify(token, key.key, { ...options, algorithms: [alg] });
      return { payload, key };
    } catch (error) {
      if (!(error instanceof errors.JWSSignatureVerificationFailed)) throw error;
    }
  }
  return undefined;
}
