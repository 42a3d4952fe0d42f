/** What an update reads is written again, including the fields that its program does not know. So reading must lose nothing. */

import { equalBytes, utf8 } from "../../base/bytes.ts";
import type { Entry } from "../entry.ts";

/** Says what `JSON.parse` and `JSON.stringify` would change in an entry that holds JSON. Undefined: at most its notation. */
export function roundTripLoss(entry: Entry): string | undefined {
  const text = entry.text();
  if (!equalBytes(utf8(text), entry.bytes)) return "bytes that are not UTF-8";
  const numbers = text.replace(/\\./g, "").replace(/"[^"]*"/g, "").match(/\d[\d.eE+-]*/g);
  const rounded = numbers?.find((number) => digitsOf(number) !== digitsOf(String(Number(number))));
  return rounded && `the number ${rounded}, which JavaScript rounds to ${Number(rounded)}`;
}

/** The significant ones: 1.50, 0.15e1 and 1.5 have the same. */
function digitsOf(number: string): string {
  return /[1-9]\d*/.exec(number.replace(/e.*|\./gi, ""))?.[0].replace(/(?<!0)0+$/, "") ?? "";
}
