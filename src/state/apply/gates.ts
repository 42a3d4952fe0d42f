/**
 * Refuses the operations that an active alarm forbids. CORRUPT is checked first, then NOSPACE, and both before
 * permissions.
 */
import { type Alarms, AlarmType } from "../keyspace/mod.ts";
import { txnCost } from "./cost.ts";
import type { ApplyError } from "./outcome.ts";
import type { EntryRequest } from "./request.ts";

/** Returns the error with which an alarm refuses the request, or undefined if the request may be executed. */
export function gate(alarms: Alarms, request: EntryRequest): ApplyError | undefined {
  if (alarms.isEmpty) return undefined;
  if (alarms.isRaised(AlarmType.CORRUPT) && FORBIDDEN_WHEN_CORRUPT.has(request.kind)) return "corrupt";
  return alarms.isRaised(AlarmType.NOSPACE) && needsSpace(request) ? "no_space" : undefined;
}

function needsSpace(request: EntryRequest): boolean {
  return request.kind === "put" || request.kind === "lease_grant" ||
    (request.kind === "txn" && txnCost(request.txn) > 0);
}

const FORBIDDEN_WHEN_CORRUPT: ReadonlySet<EntryRequest["kind"]> = new Set([
  "range",
  "put",
  "delete",
  "txn",
  "compact",
  "lease_grant",
  "lease_revoke",
]);
