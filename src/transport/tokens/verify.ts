import { decodeProtectedHeader, errors, type JWTPayload, jwtVerify, type JWTVerifyOptions } from "jose";
import type { VerificationKey } from "./keys.ts";

/** A token's header needs a size limit, because it is parsed before the signature is checked. */
const HEADER_SIZE_MAX = 16 * 1024;

/**
 * Returns a token's claims, or undefined if none of `keys` has signed it. Rejects if the token is malformed, or if its
 * claims do not satisfy `options`.
 *
 * The token's header only selects among the keys and their allowed algorithms. No key allows "none".
 */
export async function verifyToken(
  token: string,
  keys: readonly VerificationKey[],
  options: JWTVerifyOptions,
): Promise<JWTPayload | undefined> {
  if (token.indexOf(".") > HEADER_SIZE_MAX) return undefined;
  const { alg = "", kid } = decodeProtectedHeader(token);
  for (const { id, methods, key } of keys) {
    if (!methods.includes(alg) || (kid !== undefined && id !== undefined && kid !== id)) continue;
    try {
      return (await jwtVerify(token, key, { ...options, algorithms: [alg] })).payload;
    } catch (error) {
      if (!(error instanceof errors.JWSSignatureVerificationFailed)) throw error;
    }
  }
  return undefined;
}
