/**
 * The JSON that Go writes, as far as members need it (frozen: in the log and on disk): ids are numbers of 64 bits,
 * which JSON.stringify cannot write nor JSON.parse read exactly, and text is escaped for HTML.
 */

import { jsonString } from "../../base/text/go_syntax.ts";

/** A list of strings; an empty one is null, as a nil slice in Go. */
export function jsonStrings(texts: readonly string[]): string {
  return texts.length === 0 ? "null" : `[${texts.map(jsonString).join(",")}]`;
}

/**
 * Parses JSON, and returns numbers under the key "id" as strings, since they may have 64 bits. The pattern cannot match
 * a string value: quotes inside it are escaped, and no colon follows it. Throws SyntaxError.
 */
export function parseWithIds(json: string): unknown {
  return JSON.parse(json.replace(/("id"\s*:\s*)(\d+)(?=\s*[,}])/g, '$1"$2"'));
}

/** Converts an ID string from `parseWithIds`. Returns undefined unless it is an unsigned 64-bit integer. */
export function idFromValue(value: unknown): bigint | undefined {
  if (typeof value !== "string" || !/^\d+$/.test(value)) return undefined;
  const id = BigInt(value);
  return id === BigInt.asUintN(64, id) ? id : undefined;
}
