/**
 * Derives conditions from texts: the errors of a Status response, and a hold whose code is missing or unknown. No other
 * code matches those texts.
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
    // The member's text is kept, because the facts for the template are unknown.
    return row === undefined ? [] : { ...conditionOf(row[0] as ConditionCode), text: error.slice("keelson: ".length) };
  });
}

/** Converts the `supersededBy` text of a member whose data is on hold. A hold that 0.2.0 stored lacks the name. */
export function fromHold(supersededBy: string, name: string, peerUrl: string): Condition {
  const text = supersededBy.replace("conflict: ", "");
  const reason = / at \S+ is held/.test(text) ? text : `${name} at ${peerUrl} is held: ${text}`;
  return condition("EARLIER_CONFLICT", { reason });
}
