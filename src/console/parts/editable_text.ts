/** Converts a stored value to editor text and back, without changing any byte that the user did not edit. */

import { diffArrays } from "diff";
import { indentedJson, parseJson } from "../../base/text/json_text.ts";

/** Milliseconds that may be spent on matching the lines of a value with mixed line endings. */
const MATCH_MS_MAX = 1000;
const LINE_END = /\r\n?|\n/g;

/** Removes the whitespace between JSON tokens. Returns undefined if `text` is not JSON. */
function minified(text: string): string | undefined {
  if (parseJson(text) === undefined) return undefined;
  return text.replace(/(?<!\\)("(?:[^"\\]|\\.)*")|\s+/g, "$1");
}

/** Only minified JSON is indented for editing, because only then can the original formatting be restored exactly. */
export function isMinifiedJson(text: string): boolean {
  return /^[[{]/.test(text) && minified(text) === text.trimEnd();
}

/** Returns the editor's initial text, with all line endings converted to "\n". */
export function textToEdit(stored: string): string {
  return isMinifiedJson(stored) ? indentedJson(stored)! : stored.replace(LINE_END, "\n");
}

/** Converts the editor's text back to the format of the `stored` value: minified JSON, or its original line endings. */
export function textToSave(stored: string, edited: string): string {
  if (!isMinifiedJson(stored)) return withLineEnds(stored, edited);
  const json = minified(edited);
  return json === undefined ? edited : json + stored.slice(stored.trimEnd().length);
}

/** Restores the original ending of each line, edited or not. A new line gets the ending of the line before it. */
function withLineEnds(stored: string, edited: string): string {
  const ends: readonly string[] = stored.match(LINE_END) ?? [];
  if (new Set(ends).size <= 1) return edited.replaceAll("\n", ends[0] ?? "\n");
  const lines = edited.split("\n");
  const origins = originsOf(stored.split(LINE_END), lines);
  let end = ends[0];
  return lines.map((line, index) => {
    end = ends[origins[index]] ?? end;
    return index === lines.length - 1 ? line : line + end;
  }).join("");
}

/** Returns, for each line of `after`, the index of the corresponding line in `before`, or -1 for a new line. */
function originsOf(before: string[], after: string[]): number[] {
  const changes = diffArrays(before, after, { timeout: MATCH_MS_MAX });
  // The diff has timed out, so match the lines by position.
  if (changes === undefined) return after.map((_, index) => index);
  const origins: number[] = [];
  let next = 0;
  let replacedCount = 0;
  for (const { added, removed, count } of changes) {
    for (let i = 0; i < count && !removed; i++) {
      origins.push(!added ? next + i : i < replacedCount ? next - replacedCount + i : -1);
    }
    if (!added) next += count;
    replacedCount = removed ? count : 0;
  }
  return origins;
}
