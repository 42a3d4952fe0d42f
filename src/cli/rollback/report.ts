/** The texts of a preview and of a result. */

import { equalBytes } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { formatSize } from "../../base/text/size.ts";
import {
  type Change,
  type Conflict,
  keyCountText,
  type Outcome,
  planNotes,
  type Skipped,
  type Summary,
} from "../../client/rollback/mod.ts";

export function changeLine({ key, before, after }: Change): string {
  const [old, wanted] = [before, after].map((state) => formatSize(state?.value.length ?? 0));
  if (before === undefined) return `  + ${keyText(key)} (${wanted})\n`;
  if (after === undefined) return `  - ${keyText(key)} (${old})\n`;
  return `  ~ ${keyText(key)} (${equalBytes(before.value, after.value) ? "lease only" : `${old} -> ${wanted}`})\n`;
}

const SKIP_REASONS = {
  held: "it is on a live lease",
  live: "it is not on its lease",
  expired: "its lease has expired",
};

export function skippedLine({ key, reason }: Skipped): string {
  return `  ! ${keyText(key)} (skipped: ${SKIP_REASONS[reason]})\n`;
}

export function summaryText(summary: Summary): string {
  const { create, update, unchanged, writeSize } = summary;
  const lines = [
    `${create} to create, ${update} to update, ${summary.delete} to delete, ${unchanged} unchanged; ` +
    `${formatSize(writeSize)} to write.`,
    ...planNotes(summary, {
      held: "--held-keys remove deletes such keys, or takes them off the lease.",
      expired: "--expired-leases detach restores such keys without a lease.",
      live: "--live-leases attach or detach restores such keys.",
    }),
  ];
  return `${lines.join("\n")}\n`;
}

export function noChangeText(
  { sourceCount, unchanged, reserved, alreadyDone, conflicts, heldSkipped }: Summary,
  noKeysText: string = "no key has this prefix in the source.",
): string {
  return heldSkipped + sourceCount + unchanged + reserved + alreadyDone + conflicts === 0
    ? `Nothing to change: ${noKeysText}\n`
    : "Nothing to change.\n";
}

/** Formats a conflict. For a continued plan, the writer may also be an --undo, which looks like any other client. */
export function conflictLine({ key, revision, isOverwritten, isUncertain }: Conflict, isContinued: boolean): string {
  const writer = isContinued ? "an --undo or another client" : "another client";
  if (isUncertain) return `Conflict: ${keyText(key)} may have been deleted by ${writer}, and is left alone\n`;
  const what = revision === 0 ? `deleted by ${writer}` : `written by ${writer} at revision ${revision}`;
  return `Conflict: ${keyText(key)} was ${what}, and ${isOverwritten ? "has been OVERWRITTEN" : "is left alone"}\n`;
}

export function outcomeText(outcome: Outcome): string {
  const { create, update, alreadyDone, leaseSkipped, leaseDetached } = outcome;
  return [
    `${create} created, ${update} updated, ${outcome.delete} deleted`,
    ...alreadyDone > 0 ? [`${alreadyDone} already in place`] : [],
    ...leaseSkipped > 0 ? [`${keyCountText(leaseSkipped)} skipped because a lease expired meanwhile`] : [],
    ...leaseDetached > 0 ? [`${keyCountText(leaseDetached)} detached from a lease that expired meanwhile`] : [],
  ].join(", ");
}
