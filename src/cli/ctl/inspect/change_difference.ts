/** Finds and formats what one change of a key added and removed, for `history --diff`. */

import { EMPTY_BYTES, equalBytes, utf8 } from "../../../base/bytes.ts";
import { differenceOf, type Line, withContext } from "../../../client/inspect/mod.ts";
import { type Change, KV } from "../../../client/messages/mod.ts";
import { EtcdError } from "../../../client/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import type { FlagValues } from "../../../terminal/command_line/mod.ts";
import { harmless } from "../../../terminal/output/mod.ts";
import { styleOf } from "../../overview/mod.ts";
import { COVERED_TEXT, isCovered } from "./value_text.ts";

const OMISSIONS = {
  compacted: "(the value before this change has been compacted)",
  managed_fields: "(only managedFields changed, which --show-managed-fields shows)",
  secret: COVERED_TEXT,
  too_different: "(the values differ too much to be compared line by line)",
} as const;

/** The lines, among which a number stands for so many unchanged ones; or the reason why there are none. */
export type Difference = readonly (Line | number)[] | keyof typeof OMISSIONS;

/** Rejects with an EtcdError. */
export async function readDifference(session: Session, change: Change, flags: FlagValues): Promise<Difference> {
  const { key, value } = change.kv!;
  const before = await valueBefore(session, change);
  if (before === undefined) return "compacted";
  if ([before, value].some((one) => isCovered({ key, value: one }, flags.boolean("reveal")))) return "secret";
  const hidesManagedFields = !flags.boolean("show-managed-fields");
  const lines = differenceOf(before, value, { hidesManagedFields });
  if (lines?.length === 0 && hidesManagedFields && !equalBytes(before, value)) return "managed_fields";
  return lines === undefined ? "too_different" : withContext(lines);
}

/** Returns undefined if the value has been compacted. */
async function valueBefore(session: Session, { kv }: Change): Promise<Uint8Array | undefined> {
  const { key, version, mod_revision } = kv!;
  if (version === 1n) return EMPTY_BYTES;
  try {
    const { kvs } = await session.caller.call(KV.range, { key, revision: mod_revision - 1n }, session.deadline());
    return kvs[0]?.value ?? EMPTY_BYTES;
  } catch (error) {
    if (error instanceof EtcdError && error.reason === "REQUIRED_REVISION_HAS_BEEN_COMPACTED") return undefined;
    throw error;
  }
}

export function differenceText(difference: Difference, isOutputTerminal: boolean): string {
  if (typeof difference === "string") return `  ${OMISSIONS[difference]}\n`;
  if (difference.length === 0) return "  (the value is the same)\n";
  const { good, bad } = styleOf(isOutputTerminal);
  return difference.map((line) => {
    if (typeof line === "number") return `  (${line} ${line === 1 ? "line" : "lines"} the same)\n`;
    const text = `${line.sign} ${harmless(utf8(line.text))}`;
    return `${line.sign === "+" ? good(text) : line.sign === "-" ? bad(text) : text}\n`;
  }).join("");
}

export function differenceFields(difference: Difference): object {
  if (typeof difference === "string") return { diff: null, omitted: difference };
  return { diff: difference.map((line) => typeof line === "number" ? { sameLines: line } : line) };
}
