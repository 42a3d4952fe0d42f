/** Reads what the stored history shows about compactions. Unlike a member's metrics, that outlasts a restart. */

import { isMonitor } from "../../base/privileges.ts";
import { COMPACTOR_KEY } from "../../base/reserved_keys.ts";
import { Inspect, KV, type LargestKeyResponse } from "../../client/messages/mod.ts";
import type { ClientSettings } from "../../connection/mod.ts";
import type { Survey } from "../overview/mod.ts";
import { askAny, keelsonsOf } from "./overview.ts";

/** If the oldest revision is older than this, nothing compacts as often as kube-apiserver does. */
const HISTORY_AGE_MS_MAX = 3_600_000;
/** A history that is shorter than this ends before an operator has noticed a mistake. */
export const SHORT_HISTORY_MS = 60_000;

/** A revision is undefined if it could not be read, for example for lack of a permission. */
export interface RetainedHistory {
  /** The oldest revision that can be read; 0 if the store was never compacted. */
  readonly compactRevision?: number;
  /** The revision of HISTORY_AGE_MS_MAX ago; 0 if the members' records begin later. */
  readonly agedRevision?: number;
  /** The revision at which Kubernetes' compactor last wrote its key; 0 if there is no such key. */
  readonly compactorRevision?: number;
  /**
   * The key that takes the most space, and the total. It is read only if the history is short, since that takes a scan,
   * and only for root and monitors.
   */
  readonly shortHistory?: LargestKeyResponse;
}

export async function readRetainedHistory(survey: Survey, settings: ClientSettings): Promise<RetainedHistory> {
  const members = keelsonsOf(survey);
  const isShort = (survey.historyAgeMs ?? Infinity) < SHORT_HISTORY_MS;
  const [agedRevision, compactorRevision, shortHistory] = await Promise.all([
    askAny(members, settings, async (caller, signal) => {
      const request = { time_ms: BigInt(Date.now() - HISTORY_AGE_MS_MAX) };
      return Number((await caller.call(Inspect.revisionAt, request, { signal })).revision);
    }),
    askAny(members, settings, async (caller, signal) => {
      const { kvs } = await caller.call(KV.range, { key: COMPACTOR_KEY, serializable: true }, { signal });
      return Number(kvs[0]?.mod_revision ?? 0n);
    }),
    askAny(isShort ? members : [], settings, async (caller, signal) => {
      // A denied call would be recorded in the audit log.
      if (!isMonitor(await caller.call(Inspect.whoAmI, {}, { signal }))) return undefined;
      return await caller.call(Inspect.largestKey, {}, { signal });
    }),
  ]);
  return { compactRevision: survey.compactRevision, agedRevision, compactorRevision, shortHistory };
}
