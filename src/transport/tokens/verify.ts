import { decodeProtectedHeader, errors, type JWTPayload, jwtVerify, type JWTVerifyOptions } from "jose";
import type { VerificationKey } from "./keys.ts";

/** A token's header is parsed before its signature is checked. */
const HEADER_SIZE_MAX = 16 * 1024;

/**
 * What a token says that one of the keys has signed; undefined: none of them has. Rejects where it is no token, and where
 * `options` refuse one that is signed.
 *
 * The token's header only chooses among keys, and among the methods that each of them is for: "none" is no key's method.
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
