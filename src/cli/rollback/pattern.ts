/**
 * The patterns of `rollback --pattern`. A star stands for any bytes within one segment. A pattern that ends in "/"
 * selects all keys below the folders that it matches. Any other must match a whole key, so that the pattern
 * /registry/namespaces/shop leaves the namespace shop2 alone.
 */

import { bytesFromLatin1, latin1 } from "../../base/bytes.ts";
import { PrefixCheck } from "../../client/rollback/mod.ts";
import { badArguments } from "../../terminal/command_line/mod.ts";
import { readBytes } from "../target.ts";

/** The Latin-1 texts around the stars of one segment. A segment without a star has one. */
type Segment = readonly string[];

export interface Patterns {
  /** The longest prefix that all selected keys have. */
  readonly prefix: Uint8Array;
  readonly selects: (key: Uint8Array) => boolean;
  /** Reasons why a pattern is probably not the intended one. */
  readonly doubts: readonly string[];
}

/** A key is selected if any of `texts` matches it. Throws a CommandError if there is none, or one is empty. */
export function readPatterns(texts: readonly string[]): Patterns {
  if (texts.length === 0 || texts.includes("")) throw badArguments("--pattern is empty");
  if (texts.some((text) => text.includes("**"))) {
    throw badArguments('--pattern has no "**": a star matches within one segment, so give one pattern for each depth');
  }
  const literals = texts.map((text) => text.split("*").map((literal) => latin1(readBytes(literal))));
  const patterns = literals.map(segmentsOf);
  return {
    prefix: bytesFromLatin1(literals.map(([first]) => first).reduce(commonStart)),
    selects(key: Uint8Array): boolean {
      const names = latin1(key).split("/");
      return patterns.some((pattern) => matches(pattern, names));
    },
    doubts: texts.flatMap((text) => doubtOf(text) ?? []),
  };
}

/** `literals` are the texts around the stars of a whole pattern. */
function segmentsOf(literals: readonly string[]): Segment[] {
  const segments: string[][] = [[]];
  for (const literal of literals) {
    const [first, ...others] = literal.split("/");
    segments.at(-1)!.push(first);
    segments.push(...others.map((other) => [other]));
  }
  return segments;
}

function matches(pattern: readonly Segment[], names: readonly string[]): boolean {
  const last = pattern.at(-1)!;
  const isFolder = last.length === 1 && last[0] === "";
  if (isFolder ? names.length < pattern.length : names.length !== pattern.length) return false;
  return pattern.every((segment, i) => (isFolder && segment === last) || matchesName(segment, names[i]));
}

/** Taking the first occurrence of each inner text never misses a match, so this needs no backtracking. */
function matchesName(segment: Segment, name: string): boolean {
  if (segment.length === 1) return name === segment[0];
  if (!name.startsWith(segment[0])) return false;
  let position = segment[0].length;
  for (let i = 1; i < segment.length - 1; i++) {
    const found = name.indexOf(segment[i], position);
    if (found < 0) return false;
    position = found + segment[i].length;
  }
  const end = segment.at(-1)!;
  return name.length - end.length >= position && name.endsWith(end);
}

function commonStart(a: string, b: string): string {
  let size = 0;
  while (size < a.length && a[size] === b[size]) size++;
  return a.slice(0, size);
}

function doubtOf(text: string): string | undefined {
  if (`/${text}`.endsWith("/*/")) {
    return `The pattern ${text} selects every folder. It may lack its last segment, as with an unset shell variable.`;
  }
  return new PrefixCheck(readBytes(text)).doubt(false);
}
