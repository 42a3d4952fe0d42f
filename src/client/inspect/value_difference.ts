import { diffArrays, diffLines } from "diff";
import { equalBytes } from "../../base/bytes.ts";
import { hexRows } from "../../base/text/hex_dump.ts";
import { type Format, formatsOf, shownAs } from "./decode_value.ts";
import { withoutManagedFields } from "./managed_fields.ts";

/** The number of unchanged lines shown around a change. */
const CONTEXT = 3;
/** Milliseconds that may be spent on looking for the shortest difference. */
const TIMEOUT_MS = 300;
/** Two lines that differ in more words than this count as unrelated. */
const CHANGED_WORDS_MAX = 100;

export interface Line {
  readonly sign: " " | "+" | "-";
  readonly text: string;
  /** The text in pieces, if the line replaces a similar one or is replaced by it. See `withChangedParts`. */
  readonly parts?: readonly LinePart[];
}

export interface LinePart {
  readonly text: string;
  readonly isChanged: boolean;
}

/**
 * Compares two values line by line, in the best format that suits both. Returns no lines if they are equal, and
 * undefined if they differ so much that the comparison times out. With `hidesManagedFields`, it also returns no lines if
 * only that field of a Kubernetes object differs.
 */
export function differenceOf(
  before: Uint8Array,
  after: Uint8Array,
  { hidesManagedFields = false } = {},
): Line[] | undefined {
  if (equalBytes(before, after)) return [];
  const formats = formatsOf(before.length === 0 ? after : before);
  const others = formatsOf(after.length === 0 ? before : after);
  // A format may hide a difference, as indented JSON hides white space. The next one then shows it.
  for (const format of formats.filter((each) => others.includes(each))) {
    const texts = [textOf(before, format), textOf(after, format)];
    if (texts[0] === texts[1]) continue;
    const [old, current] = hidesManagedFields ? texts.map((text) => withoutManagedFields(text, format)) : texts;
    return old === current ? [] : linesOf(old, current);
  }
  return [];
}

/** Replaces each run of unchanged lines that is far from a change by its length. */
export function withContext(lines: readonly Line[]): (Line | number)[] {
  const shown: (Line | number)[] = [];
  for (const [index, line] of lines.entries()) {
    const last = shown.at(-1);
    if (lines.slice(Math.max(0, index - CONTEXT), index + CONTEXT + 1).some(isChange)) shown.push(line);
    else if (typeof last === "number") shown[shown.length - 1] = last + 1;
    else shown.push(1);
  }
  return shown;
}

/** Pairs the lines of each removed block with those of the added block after it, and finds the words that differ. */
export function withChangedParts(lines: readonly Line[]): Line[] {
  const result = [...lines];
  let removed: number[] = [];
  for (const [index, line] of lines.entries()) {
    if (line.sign !== "+" && lines[index - 1]?.sign !== "-") removed = [];
    if (line.sign === "-") removed.push(index);
    const old = line.sign === "+" ? removed.shift() : undefined;
    if (old !== undefined) [result[old], result[index]] = comparedByWords(lines[old], line);
  }
  return result;
}

function comparedByWords(before: Line, after: Line): [Line, Line] {
  const wordsOf = ({ text }: Line): string[] => text.match(/[\p{L}\p{N}]+|./gsu) ?? [];
  const runs = diffArrays(wordsOf(before), wordsOf(after), { maxEditLength: CHANGED_WORDS_MAX });
  if (!runs?.some(({ added, removed }) => !added && !removed)) return [before, after];
  const partsWithout = (other: "added" | "removed"): LinePart[] =>
    runs.filter((run) => !run[other]).map((run) => ({ text: run.value.join(""), isChanged: run.added || run.removed }));
  return [{ ...before, parts: partsWithout("added") }, { ...after, parts: partsWithout("removed") }];
}

function textOf(value: Uint8Array, format: Format): string {
  if (value.length === 0) return "";
  return `${format === "Hex" ? hexRows(value).join("\n") : shownAs(value, format)}\n`;
}

function linesOf(before: string, after: string): Line[] | undefined {
  const parts = diffLines(before, after, { timeout: TIMEOUT_MS });
  return parts?.flatMap(({ added, removed, value }) => {
    const texts = value.split("\n");
    if (texts.at(-1) === "") texts.pop();
    return texts.map((text): Line => ({ sign: added ? "+" : removed ? "-" : " ", text }));
  });
}

function isChange({ sign }: Line): boolean {
  return sign !== " ";
}
