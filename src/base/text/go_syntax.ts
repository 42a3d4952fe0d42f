/** Go's spelling of strings and names, for output that must match etcd's. */

/** The characters for which Go's %q has a short escape sequence. */
export const GO_ESCAPES: ReadonlyMap<string, string> = new Map([
  ["\x07", "\\a"],
  ["\b", "\\b"],
  ["\f", "\\f"],
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
  ["\v", "\\v"],
  ['"', '\\"'],
  ["\\", "\\\\"],
]);

/** Encodes a JSON string with Go's escapes for HTML. */
export function jsonString(text: string): string {
  return htmlEscaped(JSON.stringify(text));
}

/** Escapes the characters that Go's encoder escapes for embedding in HTML. etcd's gateway does so only in streams. */
export function htmlEscaped(json: string): string {
  return json.replace(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Returns Go's name for a constant, such as "DeadlineExceeded" for DEADLINE_EXCEEDED. */
export function goName(name: string): string {
  return name.toLowerCase().replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase());
}
