/**
 * How a namespace is stored (frozen): one ordinary key, whose value is JSON.
 *
 *     __keelson/namespaces/NAME   {"prefix":"/acme/","each":false,"bytes":1024,"keys":0,"requests_per_second":0}
 *
 * The prefix is percent-encoded. Absent limits are 0, and unknown fields are allowed.
 */
import { bytesFromLatin1, concatBytes, latin1, prefixEnd, startsWith, utf8, utf8Text } from "../../base/bytes.ts";
import { keyText } from "../../base/key_text.ts";
import { RESERVED_PREFIX } from "../../base/reserved_keys.ts";

export const DEFINITIONS_PREFIX: Uint8Array = concatBytes([RESERVED_PREFIX, utf8("namespaces/")]);
export const DEFINITIONS_END: Uint8Array = prefixEnd(DEFINITIONS_PREFIX);

const NAME_SIZE_MAX = 256;
const PREFIX_SIZE_MAX = 1024;
/** A larger value is not parsed. */
const DEFINITION_SIZE_MAX = 8192;

/** 0: no limit. */
export interface NamespaceLimits {
  readonly bytes: number;
  readonly keys: number;
  readonly requestsPerSecond: number;
}

export interface NamespaceDefinition {
  readonly name: Uint8Array;
  readonly prefix: Uint8Array;
  readonly isEach: boolean;
  readonly limits: NamespaceLimits;
}

export function definitionKey(name: Uint8Array): Uint8Array {
  return concatBytes([DEFINITIONS_PREFIX, name]);
}

export function encodeDefinition({ prefix, isEach, limits }: NamespaceDefinition): Uint8Array {
  const { bytes, keys, requestsPerSecond } = limits;
  const stored = { prefix: escapeBytes(prefix), each: isEach, bytes, keys, requests_per_second: requestsPerSecond };
  return utf8(JSON.stringify(stored));
}

/** What is wrong with a value of this size, whatever its bytes. */
export function sizeProblemOf(size: number): string | undefined {
  return size > DEFINITION_SIZE_MAX ? `the value is larger than ${DEFINITION_SIZE_MAX} bytes` : undefined;
}

/** Returns the definition, or what is wrong with it. */
export function decodeDefinition(name: Uint8Array, value: Uint8Array): NamespaceDefinition | string {
  const problem = sizeProblemOf(value.length);
  if (problem !== undefined) return problem;
  let stored;
  try {
    stored = JSON.parse(utf8Text(value));
  } catch {
    return "the value is not JSON";
  }
  const { prefix, each = false, bytes = 0, keys = 0, requests_per_second: requestsPerSecond = 0 } = stored ?? {};
  if (typeof prefix !== "string") return '"prefix" must be a string';
  if (typeof each !== "boolean") return '"each" must be true or false';
  const definition = { name, prefix: unescapeBytes(prefix), isEach: each, limits: { bytes, keys, requestsPerSecond } };
  return problemOf(definition) ?? definition;
}

/** What is wrong with a definition by itself. */
export function problemOf({ name, prefix, limits }: NamespaceDefinition): string | undefined {
  if (name.length === 0 || name.length > NAME_SIZE_MAX) return `the name must have 1 to ${NAME_SIZE_MAX} bytes`;
  if (prefix.length === 0 || prefix.length > PREFIX_SIZE_MAX) {
    return `the prefix must have 1 to ${PREFIX_SIZE_MAX} bytes`;
  }
  if (overlap(prefix, DEFINITIONS_PREFIX)) return `the prefix overlaps the reserved ${quoted(DEFINITIONS_PREFIX)}`;
  const isValid = Object.values(limits).every((limit) => Number.isSafeInteger(limit) && limit >= 0);
  return isValid ? undefined : `limits must be integers from 0 to ${Number.MAX_SAFE_INTEGER}`;
}

export function overlap(a: Uint8Array, b: Uint8Array): boolean {
  return startsWith(a, b) || startsWith(b, a);
}

/** Not `keyText`, whose backslashes JSON would double, and whose form is free to change. */
function escapeBytes(bytes: Uint8Array): string {
  const escape = (byte: string): string => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
  return latin1(bytes).replace(/[^ -~]|["%\\]/g, escape);
}

function unescapeBytes(text: string): Uint8Array {
  const unescape = (_: string, digits: string): string => String.fromCharCode(parseInt(digits, 16));
  return bytesFromLatin1(latin1(utf8(text)).replace(/%([0-9a-f]{2})/gi, unescape));
}

/** A name or prefix in a message. Requests and hand-written keys may have any length. */
export function quoted(bytes: Uint8Array): string {
  return `"${keyText(bytes.subarray(0, NAME_SIZE_MAX))}${bytes.length > NAME_SIZE_MAX ? "..." : ""}"`;
}
