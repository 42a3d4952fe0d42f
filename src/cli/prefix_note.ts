import { keyText } from "../base/text/key_text.ts";

const SLASH = 0x2f;

/** A line for standard error if the prefix also covers its siblings, and otherwise empty. */
export function prefixNote(prefix: Uint8Array): string {
  if (prefix.length === 0 || prefix.at(-1) === SLASH) return "";
  const text = keyText(prefix);
  return `Note: the prefix ${text} does not end in "/", so it also matches ${text}-copy/ and the like.\n`;
}
