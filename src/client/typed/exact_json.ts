/**
 * Detects lossy JSON parsing. An update writes back all that it has read, including fields that the program does not
 * know, so parsing must lose nothing.
 */

import { equalBytes, utf8 } from "../../base/bytes.ts";
import type { Entry } from "../entry.ts";

/**
 * Describes what `JSON.parse` and `JSON.stringify` would change in a value, or returns undefined if only its notation
 * would change.
 */
export function roundTripLoss(entry: Entry): string | undefined {
  const text = entry.text();
  if (!equalBytes(utf8(text), entry.bytes)) return "bytes that are not UTF-8";
  const numbers = text.replace(/\\./g, "").replace(/"[^"]*"/g, "").match(/\d[\d.eE+-]*/g);
  const rounded = numbers?.find((number) => digitsOf(number) !== digitsOf(String(Number(number))));
  return rounded && `the number ${rounded}, which JavaScript rounds to ${Number(rounded)}`;
}

/** Returns a number's significant digits, which are the same for 1.50, 0.15e1 and 1.5. */
function digitsOf(number: string): string {
  return /[1-9]\d*/.exec(number.replace(/e.*|\./gi, ""))?.[0].replace(/(?<!0)0+$/, "") ?? "";
}
