/**
 * Rows of the token table as one line of text, on the peer port and in `member/tokens` (frozen):
 *
 *     CRC-32C of the JSON, 8 hexadecimal digits | JSON of a Page | line feed
 *
 *     5c1e09a7{"history":{...},"ttlMs":300000,"logoutIndex":0,"rows":[["q1Zr0dXo8mJb3TfK.12","ann",299400,7]],...}
 */
import { concatBytes, latin1, utf8, utf8Text } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { type Incarnation, isIncarnation, isSameIncarnation } from "../../cluster/membership/mod.ts";
import type { Rows, SharedRow } from "./table.ts";

const CHECKSUM_SIZE = 8;
export const LINE_FEED = 0x0a;

/** Rows plus the numeric fields `Extra`, which differ between the file and the peer port. */
export type Page<Extra extends string> = Readonly<Record<Extra, number>> & Rows;

export function encodePage<Extra extends string>(history: Incarnation, page: Page<Extra>): Uint8Array {
  const json = utf8(JSON.stringify({ history: { ...history, ancestors: [] }, ...page }));
  return concatBytes([utf8(checksumOf(json)), json, Uint8Array.of(LINE_FEED)]);
}

/**
 * Returns undefined if the line is damaged, or is from another incarnation of the cluster, whose auth revisions mean
 * nothing here.
 */
export function decodePage<Extra extends string>(
  own: Incarnation,
  line: Uint8Array,
  extras: readonly Extra[],
): Page<Extra> | undefined {
  const json = line.subarray(CHECKSUM_SIZE, -1);
  if (latin1(line.subarray(0, CHECKSUM_SIZE)) !== checksumOf(json)) return undefined;
  const page = parseObject(utf8Text(json)) ?? {};
  if (!isIncarnation(page.history) || !isSameIncarnation(page.history, own)) return undefined;
  if (!Array.isArray(page.rows) || !page.rows.every(isRow) || !Number.isSafeInteger(page.logoutIndex ?? 0)) {
    return undefined;
  }
  return ["ttlMs", ...extras].every((name) => Number.isFinite(page[name])) ? page as unknown as Page<Extra> : undefined;
}

function isRow(row: unknown): row is SharedRow {
  return Array.isArray(row) && typeof row[0] === "string" && typeof row[1] === "string" && Number.isFinite(row[2]) &&
    Number.isSafeInteger(row[3]);
}

function checksumOf(bytes: Uint8Array): string {
  return (updateCrc32c(0, bytes) >>> 0).toString(16).padStart(CHECKSUM_SIZE, "0");
}
