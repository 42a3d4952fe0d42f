/**
 * Derives conditions from the messages of etcd and of Keelson up to 0.3.0, which report none. No other code matches
 * those messages.
 */

import { type Condition, condition, type ConditionCode, conditionOf } from "./condition.ts";
import { STATUS_ROWS } from "./table.ts";

/** Converts the errors of a Status response to conditions. */
export function fromStatusErrors(errors: readonly string[]): Condition[] {
  return errors.flatMap((error) => {
    const [, id, alarm] = /memberID:\s*(\d+)\s+alarm:\s*(NOSPACE|CORRUPT)/.exec(error) ?? [];
    if (id !== undefined) return conditionOf(`ALARM_${alarm}` as ConditionCode, { memberId: BigInt(id).toString(16) });
    // The first match wins, so a text must precede any other row whose text is a prefix of it.
    const row = Object.entries(STATUS_ROWS).find(([, [, text]]) =>
      error.startsWith(`keelson: ${text.split(/[[{]/)[0]}`)
    );
    return row === undefined ? [] : worded(row[0] as ConditionCode, error.slice("keelson: ".length));
  });
}

/** Converts the reason why an older member's autopilot is waiting to conditions. */
export function fromRefusal(reason: string): Condition[] {
  if (reason.includes("conflict: ")) {
    return [condition("EARLIER_CONFLICT", { reason: reason.replace(/^conflict: /, "") })];
  }
  if (reason.endsWith("this member is a spare")) return [worded("SPARE", reason)];
  if (reason.includes("the WAL is missing")) return [conditionOf("WAL_MISSING")];
  return reason === "" ? [] : [condition("EARLIER_WAIT", { reason })];
}

/** Converts the `supersededBy` text of a member whose data is on hold. Release 0.2.0 omits the member's name there. */
export function fromHold(supersededBy: string, name: string, peerUrl: string): Condition {
  const text = supersededBy.replace("conflict: ", "");
  const reason = / at \S+ is held/.test(text) ? text : `${name} at ${peerUrl} is held: ${text}`;
  return condition("EARLIER_CONFLICT", { reason });
}

/** Converts the output of `/readyz?verbose` to conditions. */
export function fromReadiness(report: string): Condition[] {
  if (/^\[-\]capacity failed/m.test(report)) return [conditionOf("FALLING_BEHIND")];
  if (/^\[-\]quarantine failed/m.test(report)) return [conditionOf("QUARANTINED")];
  const lost = /^\[\+\](quorum lost: .*)$/m.exec(report)?.[1];
  if (lost !== undefined) return [worded("QUORUM_LOST", lost)];
  const reason = /^\[-\]startup failed: (.*)$/m.exec(report)?.[1];
  if (reason === undefined) return [];
  if (/^waiting for a (?:quorum|leader)/.test(reason)) return [worded("STARTING", reason)];
  return [conditionOf("OPENING"), ...reason.startsWith("keelson: ") ? fromStatusErrors([reason]) : fromRefusal(reason)];
}

/** Derives conditions from a member's Prometheus metrics. */
export function fromMetrics(page: string): Condition[] {
  return [
    ...page.includes("\nkeelson_autopilot_conflict 1\n") ? fromRefusal("conflict: see its log") : [],
    ...page.includes("\nkeelson_auth_users_file_failing 1\n") ? [conditionOf("USERS_FILE_FAILING")] : [],
  ];
}

/** Builds a condition with the member's original text, because the facts for the template are unknown. */
function worded(code: ConditionCode, text: string): Condition {
  return { ...conditionOf(code), text };
}
