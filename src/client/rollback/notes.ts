/** What a preview says besides its counts, in the same words on the command line and in the console. */

import { RESERVED_PREFIX } from "../../base/reserved_keys.ts";
import { keyText } from "../../base/text/key_text.ts";
import type { LeasePolicy } from "../mod.ts";
import type { Summary } from "./plan.ts";

export function keyCountText(count: number): string {
  return `${count} ${count === 1 ? "key" : "keys"}`;
}

/** Returns the notes for a preview. `advice` says how to change the keys that the lease rule skips. */
export function planNotes(summary: Summary, advice: Readonly<Record<keyof LeasePolicy, string>>): string[] {
  const notes: readonly (readonly [count: number, text: string])[] = [
    [summary.leaseKept, "will be attached to the original lease, which still exists."],
    [summary.leaseSkipped, `will be skipped, because the lease has expired. ${advice.expired}`],
    [
      summary.liveLeaseSkipped,
      `will be skipped, because the holder of the lease may have given the key up. ${advice.live}`,
    ],
    [summary.leaseDetached, "will be written without the lease, and will never expire."],
    [summary.heldSkipped, `will be left on a live lease, which a running client may hold as a lock. ${advice.held}`],
    [summary.leaseTaken, "will be deleted or detached from a live lease, which a running client may hold."],
    [
      summary.reserved,
      `of Keelson's own (${keyText(RESERVED_PREFIX)}) will be left alone: namespace definitions are not restored.`,
    ],
  ];
  const isEmptied = summary.sourceCount === 0 && summary.delete > 0;
  const which = summary.heldSkipped === 0 ? "keys" : "keys without a lease";
  return [
    ...isEmptied ? [`That state has no keys with this prefix: ALL its ${which} will be deleted.`] : [],
    ...notes.filter(([count]) => count > 0).map(([count, text]) => `${keyCountText(count)} ${text}`),
  ];
}
