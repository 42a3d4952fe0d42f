/** Tests whether the cluster commits, with the proposal that `endpoint health` makes. */

import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { Maintenance } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { summaryOf } from "../../cluster/membership/mod.ts";
import { type ClientSettings, openCaller } from "../../connection/mod.ts";
import type { Survey } from "../overview/mod.ts";

/**
 * Lists the alarms, which every user may do. That passes through the Raft log, but changes no revision. A timeout or an
 * outage counts, as when the leader steps down meanwhile. A refusal of this caller says nothing about the quorum.
 */
export async function findsProposalStuck(seen: Survey, settings: ClientSettings): Promise<boolean> {
  if (!summaryOf(seen).isServing) return false;
  const following = seen.members.flatMap(({ isLearner, response }) => !isLearner && response?.leader ? response : []);
  const { endpoint } = following.find(({ leader, memberId }) => leader === memberId) ?? following[0];
  const caller = openCaller({ ...settings, endpoints: [endpoint], dialTimeoutMs: 0 });
  try {
    await caller.call(Maintenance.alarm, {}, { signal: timeoutSignal(settings.commandTimeoutMs) });
    return false;
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    return error.status === "DEADLINE_EXCEEDED" || error.status === "UNAVAILABLE";
  } finally {
    caller.close();
  }
}
