/**
 * How a namespace is stored (frozen): one ordinary key, whose value is JSON.
 *
 *     __keelson/namespaces/NAME   {"prefix":"/acme/","each":false,"bytes":1024,"keys":0,"requests_per_second":0}
 *
 * Further fields are the other limits (NAMESPACE_LIMITS), and, if "each" is true, overrides for individual children
 * (subfolders): "children":{"red/":{"bytes":4096}}. The prefix and the children's names are percent-encoded. Absent
 * limits are 0, and unknown fields, such as the limits of a later release, are kept.
 */
import { bytesFromLatin1, concatBytes, latin1, prefixEnd, utf8, utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { keyText } from "../../base/text/key_text.ts";
import { limitFields, type Limits, limitsFrom, NAMESPACE_LIMITS, NO_LIMITS } from "../../base/namespace_limits.ts";
import { RESERVED_PREFIX } from "../../base/reserved_keys.ts";
import { overlap } from "./ranges.ts";

export const DEFINITIONS_PREFIX: Uint8Array = concatBytes([RESERVED_PREFIX, utf8("namespaces/")]);
export const DEFINITIONS_END: Uint8Array = prefixEnd(DEFINITIONS_PREFIX);

const NAME_SIZE_MAX = 256;
const PREFIX_SIZE_MAX = 1024;
/** The maximum size of a stored namespace definition, in bytes. A larger one is invalid, and is not parsed. */
const DEFINITION_SIZE_MAX = 8192;

/**
 * The maximum bytes in a child tenant's name, which is the part of a key after the namespace's prefix, up to and
 * including the first "/".
 */
export const CHILD_NAME_SIZE_MAX = 256;
export const SLASH = 0x2f;

type Fields = Readonly<Record<string, unknown>>;

export interface ChildDefinition {
  /** The child's name, including its trailing "/". */
  readonly name: Uint8Array;
  /** The limits that override the namespace's. */
  readonly limits: Partial<Limits>;
  readonly unknownFields?: Fields;
}

export interface NamespaceDefinition {
  readonly name: Uint8Array;
  readonly prefix: Uint8Array;
  readonly isEach: boolean;
  readonly limits: Limits;
  readonly children: readonly ChildDefinition[];
  readonly unknownFields?: Fields;
}

export function definitionKey(name: Uint8Array): Uint8Array {
  return concatBytes([DEFINITIONS_PREFIX, name]);
}

export function encodeDefinition({ prefix, isEach, limits, children, unknownFields }: NamespaceDefinition): Uint8Array {
  const named = children.map((child) => [
    escapeBytes(child.name),
    { ...limitFields(child.limits, "field", Number), ...child.unknownFields },
  ]);
  return utf8(JSON.stringify({
    prefix: escapeBytes(prefix),
    each: isEach,
    ...limitFields(limitsFrom(({ name }) => limits[name] || undefined), "field", Number),
    ...named.length > 0 && { children: Object.fromEntries(named) },
    ...unknownFields,
  }));
}

/** Returns an error message if a definition of this size is too large to parse. */
export function sizeProblemOf(size: number): string | undefined {
  return size > DEFINITION_SIZE_MAX ? `the value is larger than ${DEFINITION_SIZE_MAX} bytes` : undefined;
}

/** Parses and validates a namespace definition that is stored as JSON. Returns an error message if it is invalid. */
export function decodeDefinition(name: Uint8Array, value: Uint8Array): NamespaceDefinition | string {
  const problem = sizeProblemOf(value.length);
  if (problem !== undefined) return problem;
  const stored = attempt(() => JSON.parse(utf8Text(value)));
  if (stored === undefined) return "the value is not JSON";
  const { prefix, each = false, children = {} } = stored ?? {};
  if (typeof prefix !== "string") return '"prefix" must be a string';
  if (typeof each !== "boolean") return '"each" must be true or false';
  if (![children, ...Object.values(children ?? {})].every(isObject)) return '"children" must be an object of objects';
  const definition = {
    name,
    prefix: unescapeBytes(prefix),
    isEach: each,
    limits: { ...NO_LIMITS, ...storedLimits(stored) },
    children: Object.keys(children).map((name) => ({
      name: unescapeBytes(name),
      limits: storedLimits(children[name]),
      unknownFields: unknownFieldsOf(children[name], []),
    })),
    unknownFields: unknownFieldsOf(stored, ["prefix", "each", "children"]),
  };
  return problemOf(definition) ?? definition;
}

function unknownFieldsOf(stored: Fields, others: readonly string[]): Fields | undefined {
  const known = [...others, ...NAMESPACE_LIMITS.map(({ field }) => field)];
  const unknown = Object.entries(stored).filter(([name]) => !known.includes(name));
  return unknown.length === 0 ? undefined : Object.fromEntries(unknown);
}

/** The names of the fields that this release keeps, but does not enforce. */
export function unknownNamesOf(definition: NamespaceDefinition): string[] {
  return [...new Set([definition, ...definition.children].flatMap((one) => Object.keys(one.unknownFields ?? {})))];
}

function isObject(value: unknown): boolean {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Reads the limits from parsed JSON. A value of the wrong type becomes NaN, which `problemOf` rejects. */
function storedLimits(stored: Readonly<Record<string, number | boolean | undefined>>): Partial<Limits> {
  return limitsFrom(({ field, kind }) => {
    const value = stored[field];
    const isValid = kind === "switch" ? typeof value === "boolean" : typeof value === "number";
    return value === undefined || isValid ? value : NaN;
  });
}

/** Returns an error message if a definition is invalid in itself. Conflicts with other namespaces are not checked. */
export function problemOf({ name, prefix, isEach, limits, children }: NamespaceDefinition): string | undefined {
  if (name.length === 0 || name.length > NAME_SIZE_MAX) return `the name must have 1 to ${NAME_SIZE_MAX} bytes`;
  if (prefix.length === 0 || prefix.length > PREFIX_SIZE_MAX) {
    return `the prefix must have 1 to ${PREFIX_SIZE_MAX} bytes`;
  }
  if (overlap(prefix, DEFINITIONS_PREFIX)) return `the prefix overlaps the reserved ${quoted(DEFINITIONS_PREFIX)}`;
  if (children.length > 0 && !isEach) return "only a namespace with --each has children";
  if (!children.every(({ name }) => isChildName(name))) {
    return `the name of a child must have at most ${CHILD_NAME_SIZE_MAX} bytes, and a "/" only at its end`;
  }
  const isValid = [limits, ...children.map(({ limits }) => limits)].every((limits) =>
    NAMESPACE_LIMITS.map(({ name }) => limits[name] ?? 0).every((limit) => Number.isSafeInteger(limit) && limit >= 0)
  );
  return isValid ? undefined : `limits must be integers from 0 to ${Number.MAX_SAFE_INTEGER}`;
}

function isChildName(name: Uint8Array): boolean {
  return name.length > 0 && name.length <= CHILD_NAME_SIZE_MAX && name.indexOf(SLASH) === name.length - 1;
}

/** Percent-encodes bytes. `keyText` is unsuitable: JSON would double its backslashes, and its format may change. */
function escapeBytes(bytes: Uint8Array): string {
  const escape = (byte: string): string => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
  return latin1(bytes).replace(/[^ -~]|["%\\]/g, escape);
}

function unescapeBytes(text: string): Uint8Array {
  const unescape = (_: string, digits: string): string => String.fromCharCode(parseInt(digits, 16));
  return bytesFromLatin1(latin1(utf8(text)).replace(/%([0-9a-f]{2})/gi, unescape));
}

/** Quotes a name or prefix for a message, truncated because requests and hand-written keys may have any length. */
export function quoted(bytes: Uint8Array): string {
  return `"${keyText(bytes.subarray(0, NAME_SIZE_MAX))}${bytes.length > NAME_SIZE_MAX ? "..." : ""}"`;
}
