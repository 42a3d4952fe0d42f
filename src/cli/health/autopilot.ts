/** What the members' autopilots have done and refused, for `status` and `doctor`. */

import { Inspect, type OverviewResponse } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { type ClientSettings, openCaller } from "../../connection/mod.ts";
import { type Survey, SURVEY_MS_MAX } from "../overview/mod.ts";

/** The first overview that a responding member sends. Undefined if none does: etcd has no such RPC. */
export async function readAutopilots(seen: Survey, settings: ClientSettings): Promise<OverviewResponse | undefined> {
  const endpoints = seen.members.flatMap(({ response }) => response?.endpoint ?? []);
  if (endpoints.length === 0) return undefined;
  const caller = openCaller({ ...settings, endpoints, dialTimeoutMs: 0 });
  const signal = AbortSignal.timeout(settings.isCommandTimeoutSet ? settings.commandTimeoutMs : SURVEY_MS_MAX);
  try {
    for await (const overview of caller.stream(Inspect.overview, {}, { signal })) return overview;
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
  } finally {
    caller.close();
  }
  return undefined;
}

export function withAutopilots(seen: Survey, overview: OverviewResponse | undefined): Survey {
  if (!overview?.members.some(({ autopilot }) => autopilot !== undefined)) return seen;
  const members = seen.members.map((one) => {
    const autopilot = overview.members.find(({ member_id: id }) => id === one.member.ID)?.autopilot;
    if (autopilot === undefined) return one;
    const refusal = autopilot.refusal ? { autopilotRefusal: autopilot.refusal } : {};
    return { ...one, measured: { ...one.measured, hasAutopilot: true, ...refusal } };
  });
  return { ...seen, members, autopilotEvents: overview.autopilot_events };
}
