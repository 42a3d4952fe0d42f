import type { LimitRow } from "../../../base/namespace_limits.ts";
import { parseSize } from "../../../base/text/size.ts";

/** Matches a number with thousands separators, as the console prints it. A decimal comma, as in "1,5", does not match. */
const GROUPED = /^[1-9]\d{0,2}(?:,\d{3})+(?![\d,])/;

/**
 * Parses a typed limit. An empty text gives 0, which the API takes for no limit, so a typed 0 is refused. Throws an
 * Error that names the field by `label`.
 */
export function parseLimit(text: string, kind: LimitRow["kind"], label: string): bigint {
  if (text === "") return 0n;
  const plain = text.replace(GROUPED, (digits) => digits.replaceAll(",", ""));
  const amount = kind === "size" ? parseSize(plain) : /^\d+$/.test(plain) ? Number(plain) : undefined;
  if (amount === 0) throw new Error(`${label} must be more than 0, or empty for no limit.`);
  if (amount !== undefined && Number.isSafeInteger(amount)) return BigInt(amount);
  throw new Error(
    `${label} must be ${kind === "size" ? "a size such as 500 MB or 2 GiB" : "a whole number"}, or empty.`,
  );
}
