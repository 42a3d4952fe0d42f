/** Splits the input lines of `txn` and `watch -i` into words, which may be quoted. */

import { rawBytes, rawText } from "../../base/text/raw_text.ts";

/** As in Go, only ASCII spaces separate words. */
const WORDS = /(?<!\\)"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\t\n\f\r ][^\t\n\f\r ]*/g;
const ESCAPE = /\\(?:x([0-9a-f]{2})|u([0-9a-f]{4})|U([0-9a-f]{8})|([0-7]{3})|([abfnrtv\\"']))/gi;
const LETTERS: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

export function wordsOf(line: string): string[] {
  return (line.match(WORDS) ?? []).map((word) =>
    word.startsWith("'") ? word.slice(1, -1) : word.startsWith('"') ? unquoted(word) ?? word : word
  );
}

/** Decodes a Go string literal in double quotes or backquotes. Returns undefined if `text` is not one. */
export function unquoted(text: string): string | undefined {
  if (/^`[^`]*`$/.test(text)) return text.slice(1, -1);
  if (!/^"(?:[^"\\]|\\.)*"$/s.test(text)) return undefined;
  const inner = text.slice(1, -1);
  if (inner.replace(ESCAPE, "").includes("\\")) return undefined;
  const escaped = inner.replace(ESCAPE, (_, byte, short, long, octal, letter) => {
    if (letter !== undefined) return LETTERS[letter] ?? letter;
    if ((short ?? long) !== undefined) return String.fromCodePoint(parseInt(short ?? long, 16)).toWellFormed();
    return rawText(Uint8Array.of(byte === undefined ? parseInt(octal, 8) : parseInt(byte, 16)));
  });
  // Decode again, because adjacent byte escapes may form a UTF-8 character.
  return rawText(rawBytes(escaped));
}
