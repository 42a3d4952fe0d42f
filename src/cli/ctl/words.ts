/** Lines as `txn` and `watch -i` read them: words, some of them quoted. */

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

/** A text in Go's double quotes, or in backquotes. Undefined: it is none. */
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
  // Bytes that are written one by one may form characters together.
  return rawText(rawBytes(escaped));
}
