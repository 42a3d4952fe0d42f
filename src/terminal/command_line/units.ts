/** Units in the values of flags. They are the same for members and for the tools. */

import { parseDuration } from "../../base/text/duration.ts";
import { parseSize } from "../../base/text/size.ts";

/** The unit that a flag assumes for a number without a suffix. */
export type Unit = "ms" | "s" | "bytes" | "MiB";

export const DURATION_FORM = "a duration such as 500ms, 2s, 1h30m or 7d";

export const UNIT_FORMS: Readonly<Record<Unit, string>> = {
  ms: "a number of milliseconds, or a duration such as 500ms or 2s",
  s: "a number of seconds, or a duration such as 90s, 5m or 7d",
  bytes: "a size such as 268435456, 16MiB or 8GB",
  MiB: "a number of MiB, or a size such as 512MiB or 8GB",
};

/** Converts a value with a unit suffix, such as "5s", to `unit`, rounded up. Returns undefined for any other text. */
export function parseWithUnit(text: string, unit: Unit): number | undefined {
  if (!/[a-z]$/i.test(text)) return undefined;
  const amount = unit === "ms" || unit === "s" ? parseDuration(text) : parseSize(text);
  if (amount === undefined || amount < 0) return undefined;
  return Math.ceil(amount / { ms: 1, s: 1000, bytes: 1, MiB: 2 ** 20 }[unit]);
}
