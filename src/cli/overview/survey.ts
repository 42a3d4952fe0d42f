/** Collects the current status of every member of a cluster. */

import { pause, timeoutSignal } from "../../io/system/clock/mod.ts";
import {
  type Condition,
  condition,
  conditionOf,
  find,
  isConflict,
  obstaclesIn,
  obstacleText,
  sentenceOf,
} from "../../base/conditions/condition.ts";
import { fromStatusErrors } from "../../base/conditions/older_texts.ts";
import { EtcdError } from "../../client/mod.ts";
import {
  type Backup,
  Cluster,
  type ClusterEvent,
  Inspect,
  Maintenance,
  type Member,
} from "../../client/messages/mod.ts";
import {
  type ClusterHealth,
  leadersOf,
  type MemberHealth,
  STEP_DOWN_MS,
  type Stray,
} from "../../cluster/membership/mod.ts";
import {
  type ClientSettings,
  diagnose,
  listsMembers,
  type MemberList,
  openCaller,
  problemsOf,
  readConditions,
} from "../../connection/mod.ts";

/** The time limit for connecting to a member and making two Status calls, unless --command-timeout is given. */
export const SURVEY_MS_MAX = 2500;

export interface EndpointStatus extends NonNullable<MemberHealth["response"]> {
  readonly endpoint: string;
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly revision: number;
  readonly conditions: readonly Condition[];
}

interface Failure extends Stray {
  readonly isTokenRefused?: boolean;
}

export interface SurveyedMember extends MemberHealth {
  /** The endpoint at which the member responded or, if it did not, its first advertised client URL. */
  readonly endpoint: string | undefined;
  readonly response: EndpointStatus | undefined;
}

export interface Survey extends ClusterHealth {
  readonly members: readonly SurveyedMember[];
  /** The ID of the surveyed cluster; undefined if `members` is empty. */
  readonly clusterId?: bigint;
  /** The continuous backup; "none" if all members have responded, and none has one; undefined if that is not known. */
  readonly backup?: Backup | "none";
  /** The oldest revision that can be read; 0 if the store was never compacted, and undefined if that is not known. */
  readonly compactRevision?: number;
  /** How long ago `compactRevision` was written, or undefined if that is not known. */
  readonly historyAgeMs?: number;
  /** Autopilot events, the newest first. Undefined if no member has an autopilot, or none has responded. */
  readonly autopilotEvents?: readonly ClusterEvent[];
}

/**
 * Asks one endpoint for the member list, and then asks every member for its status. Both `--endpoints` and the
 * advertised client URLs are tried, since either may be unreachable from this machine. Rejects with an EtcdError if the
 * member list is unavailable and no endpoint reports a condition that explains why.
 */
export async function survey(settings: ClientSettings): Promise<Survey> {
  const first = await surveyOnce(settings);
  if (leadersOf(first).length <= 1) return first;
  await pause(STEP_DOWN_MS);
  return await surveyOnce(settings);
}

async function surveyOnce(settings: ClientSettings): Promise<Survey> {
  const caller = openCaller(settings);
  try {
    const deadline = () => ({ signal: timeoutSignal(settings.commandTimeoutMs) });
    const first = await caller.call(Cluster.memberList, { linearizable: false }, deadline());
    const lists = listsMembers(first)
      ? [first]
      : await Promise.all(settings.endpoints.map((one) => listAt(one, settings)));
    const list = lists.find((one) => "members" in one);
    if (list === undefined) return { members: [], strays: lists.filter((one) => "problem" in one) };
    const { members, header } = list;
    const token = (await caller.headers(deadline().signal))[0]?.[1];
    const login = token === undefined ? undefined : { kind: "token", token } as const;
    const endpoints = new Set([...settings.endpoints, ...members.flatMap((member) => member.clientURLs)]);
    const clusterId = header.cluster_id;
    const responses = await Promise.all(Array.from(endpoints, async (endpoint): Promise<EndpointStatus | Failure> => {
      let found = await ask({ ...settings, login, endpoints: [endpoint] });
      // The endpoint may belong to another cluster, which rejects our token, so log in there separately.
      if ("problem" in found && found.isTokenRefused) found = await ask({ ...settings, endpoints: [endpoint] });
      if ("problem" in found || found.clusterId === clusterId) return found;
      const other = { clusterId: found.clusterId.toString(16), otherRevision: found.revision };
      return strayFor(endpoint, condition("OTHER_CLUSTER", other));
    }));
    return {
      clusterId,
      strays: straysOf(responses, members),
      members: members.toSorted((a, b) => a.name < b.name ? -1 : 1).map((member) => surveyed(member, responses)),
    };
  } catch (error) {
    const isUnserved = error instanceof EtcdError && ["DEADLINE_EXCEEDED", "UNAVAILABLE"].includes(error.status);
    const states = isUnserved ? await diagnose(settings) : [];
    if (states.some(({ state }) => state === "serving") || !states.some(({ conditions }) => conditions)) throw error;
    const strays = settings.endpoints.map((endpoint, index): Stray => {
      const { text, detail = text, remedy, conditions = [] } = states[index];
      return { endpoint, problem: detail, remedy, conditions };
    });
    return { members: [], strays };
  } finally {
    caller.close();
  }
}

/** Requests the member list from one endpoint. It is used after a proxy has responded, to find a real member. */
async function listAt(endpoint: string, settings: ClientSettings): Promise<MemberList | Stray> {
  const own = { ...settings, endpoints: [endpoint], dialTimeoutMs: 0 };
  const caller = openCaller(own);
  try {
    const signal = timeoutSignal(settings.commandTimeoutMs);
    const response = await caller.call(Cluster.memberList, { linearizable: false }, { signal });
    if (listsMembers(response)) return response;
    const proxy = conditionOf("ENDPOINT_IS_PROXY");
    return { endpoint, problem: proxy.text, remedy: proxy.remedy, conditions: [proxy] };
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    const [{ text, detail = text, remedy, conditions = [] }] = await diagnose(own);
    return { endpoint, problem: detail, remedy, conditions };
  } finally {
    caller.close();
  }
}

function surveyed(
  { ID: id, name, isLearner, clientURLs }: Member,
  responses: readonly (EndpointStatus | Failure)[],
): SurveyedMember {
  const isAdvertised = ({ endpoint }: EndpointStatus | Failure): boolean => clientURLs.includes(endpoint);
  const own = responses.filter((one) => "memberId" in one).filter(({ memberId }) => memberId === id);
  // Prefer the response from an advertised URL, so that every run shows the same endpoint.
  const response = own.find(isAdvertised) ?? own.at(0);
  const known = { id, name, isLearner, response, endpoint: response?.endpoint ?? clientURLs.at(0) };
  if (response !== undefined) return { ...known, problem: "", conditions: response.conditions };
  const failures = responses.filter((one) => "problem" in one).filter(isAdvertised);
  const failure = failures.find(({ conditions }) => conditions.length > 0) ?? failures.at(0);
  const unreached = name === "" ? "has not been started yet" : "advertises no client URL";
  return { ...known, problem: failure?.problem ?? unreached, conditions: failure?.conditions ?? [] };
}

/**
 * Returns the endpoints that belong to no listed member. While a member is down, an endpoint that merely fails is
 * omitted: it may be another address of that member, which would then be reported twice.
 */
export function straysOf(
  responses: readonly (EndpointStatus | Failure)[],
  members: readonly Member[],
): Stray[] {
  const ids = responses.flatMap((one) => "memberId" in one ? one.memberId : []);
  const isAnyDown = members.some(({ ID, name }) => name !== "" && !ids.includes(ID));
  return responses.flatMap((one) => {
    const { endpoint } = one;
    if ("memberId" in one) {
      const { memberId: id, leader, conditions } = one;
      // An unlisted member that follows this cluster's leader has just been added or removed, which is no problem.
      if (members.some(({ ID }) => ID === id || ID === leader)) return [];
      const memberId = id.toString(16);
      if (leader !== 0n) return strayFor(endpoint, condition("UNLISTED_MEMBER", { memberId }));
      const problem = `runs as member ${memberId}, which this cluster does not list`;
      return { endpoint, problem, conditions };
    }
    const owner = members.find(({ clientURLs }) => clientURLs.includes(endpoint));
    if (one.conditions.some(isConflict)) return owner === undefined || ids.includes(owner.ID) ? one : [];
    return owner === undefined && !isAnyDown ? one : [];
  });
}

function strayFor(endpoint: string, conflict: Condition): Stray {
  return { endpoint, problem: sentenceOf(conflict), conditions: [conflict] };
}

async function ask(settings: ClientSettings): Promise<EndpointStatus | Failure> {
  const [endpoint] = settings.endpoints;
  const caller = openCaller({ ...settings, dialTimeoutMs: 0 });
  const timeout = timeoutSignal(settings.isCommandTimeoutSet ? settings.commandTimeoutMs : SURVEY_MS_MAX);
  const explained = new AbortController();
  const signal = AbortSignal.any([timeout, explained.signal]);
  let conditions: Condition[] = [];
  // A member that does not serve yet blocks the RPCs below, but still reports its conditions. It may be about to serve,
  // so the RPCs get SURVEY_MS_MAX more. A longer --command-timeout does not apply, since it is meant for slow members.
  const reported = readConditions(endpoint, settings).then((report) => {
    conditions = report.conditions;
    if (obstaclesIn(conditions).length > 0) setTimeout(() => explained.abort(), SURVEY_MS_MAX).unref();
    return report.memberId;
  });
  try {
    // The first Status call includes connecting, so the latency is measured with a second call.
    const [keelsonVersion] = await Promise.all([
      caller.call({ ...Inspect.whoAmI, isRepeatable: false }, {}, { signal })
        .then(({ version }) => version, (error: EtcdError) => error.status === "UNIMPLEMENTED" ? null : undefined),
      caller.call(Maintenance.status, {}, { signal }),
    ]);
    const beganMs = performance.now();
    const status = await caller.call(Maintenance.status, {}, { signal });
    const tookMs = performance.now() - beganMs;
    const { cluster_id: clusterId, member_id: memberId, revision } = status.header!;
    // Behind a proxy or a load balancer, the conditions may have come from another member.
    const hasList = keelsonVersion !== null && await reported === memberId.toString(16);
    return {
      endpoint,
      clusterId,
      memberId,
      revision: Number(revision),
      leader: status.leader,
      tookMs,
      commitIndex: Number(status.raftIndex),
      appliedIndex: Number(status.raftAppliedIndex),
      dataSize: Number(status.dbSizeInUse),
      quotaSize: Number(status.dbSizeQuota),
      version: status.version,
      keelsonVersion,
      conditions: hasList ? conditions : fromStatusErrors(status.errors),
    };
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    // The RPC can fail before the conditions arrive: a lagging member refuses a login at once, and a quarantined member
    // closes the connection.
    if (error.status === "UNAVAILABLE" && !timeout.aborted) await reported;
    const waitsFor = obstacleText(conditions);
    if (waitsFor !== "") return { endpoint, problem: `does not serve: ${waitsFor}`, conditions };
    // A member without a leader cannot validate a new token, so the RPC times out. Its conditions give the cause.
    const silence = find(conditions, "NO_LEADER")?.text ?? "does not respond";
    if (error.status === "DEADLINE_EXCEEDED") return { endpoint, problem: silence, conditions };
    const [general, own] = await problemsOf(error, settings);
    const shown = own?.isRefused ? "refuses connections" : own?.text ?? general.remedy?.split("\n")[0] ?? general.text;
    return { endpoint, problem: shown, conditions, isTokenRefused: error.reason === "INVALID_AUTH_TOKEN" };
  } finally {
    caller.close();
  }
}
