import { createPublicKey, type JsonWebKeyInput } from "node:crypto";
import { parseJson } from "../../base/text/json_text.ts";
import { PROVIDER_KEYS_MAX } from "./limits.ts";
import { JwtKeyError, methodsOf, type VerificationKey } from "./keys.ts";

/**
 * Returns the verification keys of a JSON Web Key Set (RFC 7517). Symmetric keys, encryption keys and, as the standard
 * requires, keys of unknown types are skipped. A set without a usable key is valid, and withdraws all earlier keys.
 * Throws a JwtKeyError.
 */
export function readKeySet(text: string): readonly VerificationKey[] {
  const { keys: written } = readObject(text);
  // Go writes null for a list to which nothing was appended.
  const entries = written === null ? [] : written;
  if (!Array.isArray(entries)) throw new JwtKeyError('not a JSON Web Key Set: the array "keys" is missing');
  const keys = entries.flatMap((entry: unknown) => readKey(entry) ?? []);
  if (keys.length > PROVIDER_KEYS_MAX) {
    throw new JwtKeyError(`${keys.length} keys: a set may have ${PROVIDER_KEYS_MAX}`);
  }
  return keys;
}

/** Parses `text` as a JSON object. On failure, throws a JwtKeyError that does not quote the text. */
export function readObject(text: string): Record<string, unknown> {
  const document = parseJson(text);
  if (document === undefined) throw new JwtKeyError("not JSON");
  if (typeof document !== "object" || document === null) throw new JwtKeyError("not a JSON object");
  return document as Record<string, unknown>;
}

function readKey(entry: unknown): VerificationKey | undefined {
  if (typeof entry !== "object" || entry === null) return undefined;
  const { kid, alg, use } = entry as Record<string, unknown>;
  if (use !== undefined && use !== "sig") return undefined;
  try {
    const key = createPublicKey({ key: entry as JsonWebKeyInput["key"], format: "jwk" });
    const methods = methodsOf(key).filter((method) => alg === undefined || method === alg);
    return methods.length === 0 ? undefined : { id: typeof kid === "string" ? kid : undefined, methods, key };
  } catch {
    return undefined;
  }
}
