/** Parses JSON that may be malformed, and formats JSON for display. */

import { attempt } from "../errors/attempt.ts";

/** Parses JSON, and returns undefined instead of throwing if the text is invalid. */
export function parseJson(text: string): unknown {
  return attempt(() => JSON.parse(text));
}

/** Parses a JSON object or array. Returns undefined for any other text. */
export function parseObject(text: string): Record<string, unknown> | undefined {
  const value = parseJson(text);
  return typeof value === "object" && value !== null ? value as Record<string, unknown> : undefined;
}

/** Deeper levels are not indented further, or the text would grow with the square of the depth. */
const INDENTED_DEPTH_MAX = 32;

/**
 * Indents JSON, or returns undefined if it is invalid. Only whitespace changes, because parsing and printing would
 * round large numbers.
 */
export function indentedJson(text: string): string | undefined {
  if (parseJson(text) === undefined) return undefined;
  let shown = "";
  let depth = 0;
  const parts = text.match(/(?<!\\)"(?:[^"\\]|\\.)*"|[[\]{},:]|[^\s[\]{},:"]+/g) ?? [];
  for (const [at, part] of parts.entries()) {
    const isOpening = part === "{" || part === "[";
    const isClosing = part === "}" || part === "]";
    if (isClosing) depth--;
    const before = parts[at - 1];
    const isEmpty = isClosing && (before === "{" || before === "[");
    if (before === "," || before === "{" || before === "[" || isClosing) {
      shown += isEmpty ? "" : `\n${"  ".repeat(Math.min(depth, INDENTED_DEPTH_MAX))}`;
    }
    shown += part === ":" ? ": " : part;
    if (isOpening) depth++;
  }
  return shown;
}
