/**
 * Detects characters that slip in when a setting is pasted from a document, and are hard to see in an error message.
 */

/** Unicode's spaces other than U+0020, and the characters without width. */
const INVISIBLE = /[\u00a0\u00ad\u1680\u2000-\u200f\u2028-\u202f\u205f\u2060\u3000\ufeff]/;
const NO_BREAK_SPACES = "\u00a0\u2007\u202f";
/** Matches a command-line flag whose leading hyphens were turned into an en or em dash by typesetting. */
const DASHED_FLAG = /^[\u2013\u2014]-?[a-z]/;
const QUOTED = /^["'\u2018-\u201e].*["'\u2018-\u201e]$/;

/** Describes the first invisible character in `text`, if any. The message names `subject` and does not quote `text`. */
export function invisibleCharacterIn(subject: string, text: string): string | undefined {
  const [found] = INVISIBLE.exec(text) ?? [];
  if (found === undefined) return undefined;
  const name = NO_BREAK_SPACES.includes(found) ? "a no-break space" : "an invisible character";
  const code = found.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
  return `${subject} contains ${name} (U+${code}): remove it, or type a normal space`;
}

/**
 * Describes the first invisible character in the arguments, or else a flag that begins with a typographic dash. The
 * message numbers arguments from 1.
 */
export function pastingMistakeInArguments(args: readonly string[]): string | undefined {
  const dashed = args.findIndex((argument) => DASHED_FLAG.test(argument));
  return args.map((argument, at) => invisibleCharacterIn(`argument ${at + 1}`, argument)).find(Boolean) ??
    (dashed < 0 ? undefined : `argument ${dashed + 1} begins with a typographic dash: type two hyphens (--)`);
}

/**
 * Detects quotes around a value. Docker's --env-file and a manifest's `args` remove no quotes, and no shell removes
 * typographic ones.
 */
export function strayQuotesIn(subject: string, value: string): string | undefined {
  return QUOTED.test(value) ? `the quotes are part of ${subject}: remove them` : undefined;
}

export function pastingMistakeIn(subject: string, value: string): string | undefined {
  return strayQuotesIn(subject, value) ?? invisibleCharacterIn(subject, value);
}

/** Names the cause of a syntax error in a line of JSON or YAML, if it is one that the parser's message leaves out. */
export function foreignSyntaxIn(line: string): string | undefined {
  if (/^\s*```/.test(line)) return "remove the Markdown fence";
  return /^\s*\/[/*]/.test(line) ? "// and /* */ are not comments here" : undefined;
}

export function withCause(message: string, cause: string | undefined): string {
  return cause === undefined ? message : `${message.trimEnd()}; ${cause}`;
}
