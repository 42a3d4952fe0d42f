/** Fetches cluster-wide data from any Keelson member: conditions, autopilot actions, and the usage of namespaces. */

import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { asConditions } from "../../base/conditions/condition.ts";
import { parseJson } from "../../base/text/json_text.ts";
import { Inspect, Namespaces, type OverviewResponse } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { readTenants } from "../../client/rollback/mod.ts";
import { type ClientSettings, openCaller } from "../../connection/mod.ts";
import { shareConditions, type Survey, SURVEY_MS_MAX } from "../overview/mod.ts";
import { findsProposalStuck } from "./proposal.ts";

/**
 * Adds the response of Inspect.Overview, any problems of namespace tenants, and the result of a trial proposal to a
 * survey of the members. The survey must include metrics, which tell which members have namespaces.
 */
export async function complete(seen: Survey, settings: ClientSettings): Promise<Survey> {
  const keelsons = keelsonsOf(seen);
  const hosts = keelsons.filter(({ measured: { namespaces } = {} }) =>
    namespaces !== "unsupported" && namespaces?.count !== 0
  );
  const [overview, tenants, isProposalStuck] = await Promise.all([
    askAny(keelsons, settings, async (caller, signal) => {
      for await (const first of caller.stream(Inspect.overview, {}, { signal })) return first;
      return undefined;
    }),
    askAny(
      hosts,
      settings,
      (caller, signal) =>
        readTenants((request) => caller.call(Namespaces.usage, request, { signal }), new Uint8Array()),
    ),
    findsProposalStuck(seen, settings),
  ]);
  return {
    ...withOverview(seen, overview),
    tenantConditions: tenants && shareConditions(tenants),
    isProposalStuck,
    compactRevision: overview && Number(overview.compact_revision),
    historyAgeMs: Number(overview?.history_age_ms) || undefined,
  };
}

/** Returns the members that have responded, and run Keelson. */
export function keelsonsOf({ members }: Survey): Survey["members"] {
  return members.filter(({ response }) => response !== undefined && response.keelsonVersion !== null);
}

/** Runs `ask` with a client for any of `members`. Returns undefined if there are none, or if the RPC fails. */
export async function askAny<Result>(
  members: Survey["members"],
  settings: ClientSettings,
  ask: (caller: ReturnType<typeof openCaller>, signal: AbortSignal) => Promise<Result>,
): Promise<Result | undefined> {
  if (members.length === 0) return undefined;
  const caller = openCaller({ ...settings, endpoints: members.map((one) => one.response!.endpoint), dialTimeoutMs: 0 });
  try {
    return await ask(
      caller,
      timeoutSignal(settings.isCommandTimeoutSet ? settings.commandTimeoutMs : SURVEY_MS_MAX),
    );
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    return undefined;
  } finally {
    caller.close();
  }
}

/**
 * Merges the response of Inspect.Overview into a survey. Since that RPC requires a login, it can disclose the
 * autopilot's full messages. It also covers members behind a proxy.
 */
export function withOverview(seen: Survey, overview: OverviewResponse | undefined): Survey {
  const members = seen.members.map((one) => {
    const state = overview?.members.find(({ member_id: id }) => id === one.id);
    if (!state?.is_keelson) return one;
    const backup = one.measured?.backup &&
      { ...one.measured.backup, isEmpty: state.backup?.is_empty, directoryId: state.backup?.directory_id };
    const conditions = one.response ? asConditions(parseJson(state.conditions)) ?? one.conditions : one.conditions;
    const uptimeMs = Number(state.now_ms - state.start_ms);
    const connections = one.connections ?? { connectedIds: state.connected_ids, uptimeMs };
    return {
      ...one,
      conditions,
      connections,
      measured: { ...one.measured, hasAutopilot: state.autopilot !== undefined, backup },
    };
  });
  const hasAutopilot = overview?.members.some(({ autopilot }) => autopilot !== undefined);
  const isWhole = overview?.members.every(({ is_up }) => is_up) ??
    (members.length > 0 && members.every(({ response }) => response?.keelsonVersion === null));
  const backup = overview?.backup ?? (isWhole ? "none" : undefined);
  return { ...seen, members, backup, autopilotEvents: hasAutopilot ? overview!.autopilot_events : undefined };
}
