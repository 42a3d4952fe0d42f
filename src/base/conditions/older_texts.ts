/** The adapter for members that have no conditions, etcd and Keelson up to 0.3.0: the only place where their texts are matched. */

import { type Condition, condition, type ConditionCode, conditionOf } from "./condition.ts";
import { STATUS_ROWS } from "./table.ts";

/** The errors of a Status response. */
export function fromStatusErrors(errors: readonly string[]): Condition[] {
  return errors.flatMap((error) => {
    const [, id, alarm] = /memberID:\s*(\d+)\s+alarm:\s*(NOSPACE|CORRUPT)/.exec(error) ?? [];
    if (id !== undefined) return conditionOf(`ALARM_${alarm}` as ConditionCode, { memberId: BigInt(id).toString(16) });
    // A text that begins with another comes first in the table.
    const row = Object.entries(STATUS_ROWS).find(([, [, text]]) =>
      error.startsWith(`keelson: ${text.split(/[[{]/)[0]}`)
    );
    return row === undefined ? [] : worded(row[0] as ConditionCode, error.slice("keelson: ".length));
  });
}

/** What an autopilot waits for. */
export function fromRefusal(reason: string): Condition[] {
  if (reason.includes("conflict: ")) {
    return [condition("EARLIER_CONFLICT", { reason: reason.replace(/^conflict: /, "") })];
  }
  if (reason.endsWith("this member is a spare")) return [worded("SPARE", reason)];
  if (reason.includes("the WAL is missing")) return [conditionOf("WAL_MISSING")];
  return reason === "" ? [] : [condition("EARLIER_WAIT", { reason })];
}

/** The `supersededBy` of a held disk. That of release 0.2.0 does not name the disk. */
export function fromHold(supersededBy: string, name: string, peerUrl: string): Condition {
  const text = supersededBy.replace("conflict: ", "");
  const reason = / at \S+ is held/.test(text) ? text : `${name} at ${peerUrl} is held: ${text}`;
  return condition("EARLIER_CONFLICT", { reason });
}

/** The report of `/readyz?verbose`. */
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

/** A page of metrics. */
export function fromMetrics(page: string): Condition[] {
  return [
    ...page.includes("\nkeelson_autopilot_conflict 1\n") ? fromRefusal("conflict: see its log") : [],
    ...page.includes("\nkeelson_auth_users_file_failing 1\n") ? [conditionOf("USERS_FILE_FAILING")] : [],
  ];
}

/** Its facts are not known, so it keeps the member's own words. */
function worded(code: ConditionCode, text: string): Condition {
  return { ...conditionOf(code), text };
}
