/**
 * A partly typed bash command line. bash also splits words at characters such as ":" and "=", and replaces only the
 * text after the last of them. A completion must therefore be only that part of a candidate, in the word's quoting
 * style.
 */

export interface BashLine {
  /** Complete words, without the program. */
  readonly before: readonly string[];
  /** The word at the cursor, without its quotes. */
  readonly current: string;
  /** Quote that is open at the cursor; "" for none. */
  readonly quote: string;
  /** The number of leading characters of `current` that bash does not replace. */
  readonly keptLength: number;
}

/** Splits a line into words. `breaks` is bash's COMP_WORDBREAKS. */
export function readBashLine(line: string, breaks: string): BashLine {
  const words: string[] = [];
  let current = "";
  let quote = "";
  let keptLength = 0;
  let isWord = false;
  for (let at = 0; at < line.length; at++) {
    const char = line[at];
    if (quote === "'" ? char !== "'" : char === "\\" && at + 1 < line.length) {
      // Inside single quotes, a backslash is a literal character.
      current += quote === "'" ? char : line[++at];
      isWord = true;
    } else if (char === quote) {
      quote = "";
    } else if (quote === "" && (char === "'" || char === '"')) {
      quote = char;
      isWord = true;
      keptLength = current.length;
    } else if (quote === "" && /\s/.test(char)) {
      if (isWord) words.push(current);
      current = "";
      keptLength = 0;
      isWord = false;
    } else {
      current += char;
      isWord = true;
      if (quote === "" && breaks.includes(char)) keptLength = current.length;
    }
  }
  return { before: words.slice(1), current, quote, keptLength };
}

/** Returns the text that replaces the last part of the word, or undefined if the open quote cannot contain it. */
export function bashReply(candidate: string, { quote, keptLength }: BashLine): string | undefined {
  const rest = candidate.slice(keptLength);
  if (quote === "'") return rest.includes("'") ? undefined : rest;
  if (quote === '"') return rest.replace(/[\\"$`]/g, "\\$&");
  return rest.replace(/[^\p{L}\p{N}_./:=@%+,-]/gu, "\\$&");
}
