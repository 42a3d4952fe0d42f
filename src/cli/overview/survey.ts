/** What all members say of themselves and of each other, at one moment. */

import { EtcdError } from "../../client/mod.ts";
import {
  type AlarmMember,
  Cluster,
  type ClusterEvent,
  Maintenance,
  type Member,
  type StatusResponse,
} from "../../client/messages/mod.ts";
import type { Measurements } from "../../cluster/membership/mod.ts";
import { type ClientSettings, explain, openCaller } from "../../connection/mod.ts";

/** Milliseconds in which a member has to connect and respond twice, unless --command-timeout is given. */
export const SURVEY_MS_MAX = 2500;

/** By their numbers in etcd's protocol. */
export const ALARMS: readonly string[] = ["NONE", "NOSPACE", "CORRUPT"];

export interface Answer {
  readonly endpoint: string;
  readonly tookMs: number;
  readonly status: StatusResponse;
}

export interface SurveyedMember {
  readonly member: Member;
  readonly answer: Answer | undefined;
  /** Why there is no answer, in a line. */
  readonly problem: string;
  /** Only `doctor` takes the time for these. */
  readonly measured?: Measurements;
}

export interface Survey {
  readonly members: readonly SurveyedMember[];
  readonly alarms: readonly AlarmMember[];
  readonly clusterId: bigint;
  /** The newest first. Undefined: no member has an autopilot, or none has responded. */
  readonly autopilotEvents?: readonly ClusterEvent[];
}

/**
 * Asks one endpoint who belongs to the cluster, and then everybody, at `--endpoints` and at the URLs that members advertise:
 * either may be out of reach from here. Rejects with an EtcdError where nobody answers.
 */
export async function survey(settings: ClientSettings): Promise<Survey> {
  const caller = openCaller(settings);
  try {
    const deadline = () => ({ signal: AbortSignal.timeout(settings.commandTimeoutMs) });
    const { members, header } = await caller.call(Cluster.memberList, { linearizable: false }, deadline());
    const token = (await caller.headers(deadline().signal))[0]?.[1];
    const login = token === undefined ? undefined : { kind: "token", token } as const;
    const endpoints = new Set([...settings.endpoints, ...members.flatMap((member) => member.clientURLs)]);
    const answers = await Promise.all(
      Array.from(endpoints, (endpoint) => ask({ ...settings, login, endpoints: [endpoint] })),
    );
    return {
      alarms: alarmsOf(answers.flatMap((one) => "status" in one ? one.status.errors : [])),
      clusterId: header!.cluster_id,
      members: members.toSorted((a, b) => a.name < b.name ? -1 : 1).map((member) => {
        const own = answers.flatMap((one) =>
          "status" in one && one.status.header?.member_id === member.ID ? [one] : []
        );
        const failures = answers.filter((one) => member.clientURLs.includes(one.endpoint));
        const problem = failures.map((one) => "problem" in one ? one.problem : "").find((text) => text !== "") ??
          (member.name === "" ? "has not been started yet" : "advertises no client URL");
        // By the address that it advertises, if that can be reached: the same at every run.
        const answer = own.find(({ endpoint }) => member.clientURLs.includes(endpoint)) ?? own[0];
        return { member, answer, problem: answer === undefined ? problem : "" };
      }),
    };
  } finally {
    caller.close();
  }
}

/** A member's status lists the alarms as text. The Alarm RPC would need a quorum on etcd. */
function alarmsOf(errors: readonly string[]): AlarmMember[] {
  const alarms = new Map<string, AlarmMember>();
  for (const text of errors) {
    const [, id, name] = /memberID:\s*(\d+)\s+alarm:\s*(\w+)/.exec(text) ?? [];
    if (id !== undefined) alarms.set(`${id} ${name}`, { memberID: BigInt(id), alarm: ALARMS.indexOf(name) });
  }
  return [...alarms.values()];
}

async function ask(
  settings: ClientSettings,
): Promise<Answer | { readonly endpoint: string; readonly problem: string }> {
  const [endpoint] = settings.endpoints;
  const caller = openCaller({ ...settings, dialTimeoutMs: 0 });
  const signal = AbortSignal.timeout(settings.isCommandTimeoutSet ? settings.commandTimeoutMs : SURVEY_MS_MAX);
  try {
    // The first answer waits for the connection too.
    await caller.call(Maintenance.status, {}, { signal });
    const beganMs = performance.now();
    const status = await caller.call(Maintenance.status, {}, { signal });
    return { endpoint, status, tookMs: performance.now() - beganMs };
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    if (error.status === "DEADLINE_EXCEEDED") return { endpoint, problem: "does not respond" };
    const reason = await explain(error, settings);
    const shown = reason.includes("refuses connections")
      ? "refuses connections"
      : reason.split("\n").slice(0, 2).at(-1)!;
    return { endpoint, problem: shown };
  } finally {
    caller.close();
  }
}
