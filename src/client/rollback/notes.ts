/** What a preview says besides its counts, in the same words on the command line and in the console. */

import { RESERVED_PREFIX } from "../../base/reserved_keys.ts";
import { keyText } from "../../base/key_text.ts";
import type { Summary } from "./plan.ts";

export function keyCountText(count: number): string {
  return `${count} ${count === 1 ? "key" : "keys"}`;
}

/** One sentence each. `detachAdvice` says how to restore keys whose lease has expired. */
export function planNotes(summary: Summary, detachAdvice: string): string[] {
  const notes: readonly (readonly [count: number, text: string])[] = [
    [summary.leaseKept, "will be attached to the original lease, which still exists."],
    [summary.leaseSkipped, `will be skipped, because the lease has expired. ${detachAdvice}`],
    [summary.leaseDetached, "will be written without the expired lease, and will never expire."],
    [summary.leaseTaken, "will be deleted or detached from a live lease, which a running client may hold."],
    [
      summary.reserved,
      `of Keelson's own (${keyText(RESERVED_PREFIX)}) will be left alone: namespace definitions are not restored.`,
    ],
  ];
  const isEmptied = summary.sourceCount === 0 && summary.delete > 0;
  return [
    ...isEmptied ? ["That state has no keys with this prefix: ALL its keys will be deleted."] : [],
    ...notes.filter(([count]) => count > 0).map(([count, text]) => `${keyCountText(count)} ${text}`),
  ];
}
