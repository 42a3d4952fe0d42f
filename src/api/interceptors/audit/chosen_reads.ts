/** Decides which reads `--audit-read-prefixes` has chosen for the audit log. */
import { type KeySpan, overlaps, rangeSpan, unite } from "../../../base/key_spans.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { AuditedKey } from "../../../io/audit.ts";

/** Whether an operation may disclose a chosen key. It goes by the request's range, not by the keys that exist. */
export type IsChosen = (operation: AuditedKey) => boolean;

/** Returns undefined if no key is chosen, so that a call then spends no time on the question. */
export function chosenReads(spans: readonly KeySpan[]): IsChosen | undefined {
  if (spans.length === 0) return undefined;
  const united = unite(spans);
  // A comparison counts as a read, because its result tells whether a guess of the value is right.
  return ({ use, key, rangeEnd = EMPTY_BYTES }: AuditedKey): boolean =>
    (use === "read" || use === "compare" || use === "watch") && overlaps(united, rangeSpan(key, rangeEnd));
}
