/** Diagnoses a request that got no response, by quickly probing each endpoint without a login. */

import { isEtcdText } from "../base/errors/texts.ts";
import { parseObject } from "../base/text/json_text.ts";
import { EtcdError } from "../client/mod.ts";
import { Maintenance } from "../client/messages/mod.ts";
import {
  asConditions,
  type Condition,
  conditionOf,
  find,
  isConflict,
  obstaclesIn,
  obstacleText,
  sentenceOf,
} from "../base/conditions/condition.ts";
import { OUT_OF_SERVICE } from "../base/conditions/impairments.ts";
import { RECOVER } from "../base/conditions/table.ts";
import { about, connectionProblem, type Problem, USE_CLIENT_PORT } from "./connection_problem.ts";
import { readPage } from "./member_page.ts";
import { openCaller } from "./open_caller.ts";
import type { ClientSettings } from "./settings.ts";

/** Milliseconds in which an endpoint has to respond: enough for a TLS handshake across an ocean. */
const DIAGNOSIS_MS_MAX = 1500;
/** The path of the readiness report, without the check that would wait for a quorum. etcd ignores `format=json`. */
const QUICK_REPORT = "/readyz?verbose&exclude=linearizable_read&format=json";

interface EndpointState extends Problem {
  readonly state: "unreachable" | "leaderless" | "serving";
  /** The member's conditions. Set only if they explain why it does not serve. */
  readonly conditions?: readonly Condition[];
}

const RECOVERY_ADVICE = `If they are lost for good, ${RECOVER}.`;

/**
 * Returns the state of each endpoint, in order. Remedies are given only for the endpoints in the best state found
 * (serving, then leaderless, then unreachable), since those remedies matter most.
 */
export async function diagnose(settings: ClientSettings): Promise<EndpointState[]> {
  const states = await Promise.all(settings.endpoints.map((endpoint) => stateOf(endpoint, settings)));
  const best = ["serving", "leaderless", "unreachable"].find((wanted) => states.some(({ state }) => state === wanted));
  return states.map((one) => one.state === best ? one : { ...one, remedy: undefined });
}

async function stateOf(endpoint: string, settings: ClientSettings): Promise<EndpointState> {
  // Make one attempt without retries. Its timeout is long enough that the diagnosis deadline expires first.
  const timeouts = { dialTimeoutMs: 0, commandTimeoutMs: 2 * DIAGNOSIS_MS_MAX };
  const caller = openCaller({ ...settings, ...timeouts, endpoints: [endpoint], login: undefined, isDiagnosing: true });
  const serving: EndpointState = {
    state: "serving",
    ...about(endpoint, "is up and has a leader, but did not respond in time."),
    remedy: "Try again with a longer --command-timeout.",
  };
  // Request /readyz in parallel. A member that has not joined its cluster responds to that, but lets the RPC wait.
  const report = readConditions(endpoint, settings).then(({ conditions }) => conditions);
  try {
    // A member checks for a leader before it authenticates the caller, so any refusal but NO_LEADER proves a leader.
    const options = { signal: AbortSignal.timeout(DIAGNOSIS_MS_MAX), requiresLeader: true };
    const { isLearner } = await caller.call(STATUS_ONCE, {}, options);
    return isLearner
      ? { state: "unreachable", ...about(endpoint, "is a learner.") }
      : waitingState(endpoint, await report) ?? serving;
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    if (error.reason === "NO_LEADER") return leaderlessState(endpoint, await report);
    if (isEtcdText(error.message) && error.status !== "UNAVAILABLE") {
      return waitingState(endpoint, await report) ?? serving;
    }
    const problem = connectionProblem(error, endpoint, settings);
    if (problem?.isGuess && await isPeerPort(endpoint, settings)) {
      return { state: "unreachable", ...about(endpoint, "is a member's peer port."), remedy: USE_CLIENT_PORT };
    }
    const waiting = waitingState(endpoint, await (problem?.isGuess ? report : Promise.race([report, []])));
    if (waiting !== undefined) return waiting;
    // A response in cleartext rules TLS out.
    if (problem?.isGuess && "text" in await readPage(settings, endpoint, "/version")) {
      return {
        state: "unreachable",
        ...about(endpoint, "serves HTTP but not gRPC, as a port of --listen-client-http-urls does."),
        remedy: "Pass one of the member's --listen-client-urls in --endpoints.",
      };
    }
    return {
      state: "unreachable",
      ...problem ??
        (error.status === "DEADLINE_EXCEEDED"
          ? about(endpoint, "does not respond: the member may be hung, or a firewall may be dropping packets.")
          : { text: `${endpoint}: ${error.message}`, detail: error.message }),
    };
  } finally {
    caller.close();
  }
}

/** Whether `endpoint` is a peer port. Tests this by requesting /raft/probing, which a client port does not serve. */
async function isPeerPort(endpoint: string, settings: ClientSettings): Promise<boolean> {
  const page = await readPage(settings, endpoint, "/raft/probing");
  return "text" in page && parseObject(page.text)?.OK === true;
}

/** The Status RPC without retries. The client would otherwise retry until a leader is elected. */
const STATUS_ONCE = { ...Maintenance.status, isRepeatable: false };

/**
 * Describes an endpoint that has no leader. The missing members are taken from its /readyz conditions, which need no
 * login. A login would need a quorum.
 */
function leaderlessState(endpoint: string, conditions: readonly Condition[]): EndpointState {
  const conflict = conditions.find(isConflict);
  const lost = find(conditions, "QUORUM_LOST")?.text;
  const cause = conflict ? sentenceOf(conflict) : lost ?? "the quorum is lost, or an election is in progress";
  return {
    state: "leaderless",
    ...about(endpoint, `has no leader; ${cause}.`),
    remedy: conflict ? undefined : `Restart or reconnect the missing members. ${RECOVERY_ADVICE}`,
    conditions: find(conditions, "NO_LEADER") ? conditions : [conditionOf("NO_LEADER"), ...conditions],
  };
}

/**
 * Reads a member's conditions from /readyz, which needs no login and works before the member serves. Only a serving
 * member also reports its ID.
 */
export async function readConditions(
  endpoint: string,
  settings: ClientSettings,
): Promise<{ memberId?: unknown; conditions: Condition[] }> {
  const page = await readPage(settings, endpoint, QUICK_REPORT);
  const body = "problem" in page ? page.body ?? "" : page.text;
  const report = parseObject(body);
  return { memberId: report?.memberId, conditions: asConditions(report?.conditions) ?? [] };
}

/** Describes an endpoint whose `conditions` keep it from serving clients. Returns undefined if none of them does. */
function waitingState(endpoint: string, conditions: readonly Condition[]): EndpointState | undefined {
  const obstacles = obstaclesIn(conditions);
  const [first] = obstacles;
  const reason = obstacleText(conditions);
  if (first === undefined) return undefined;
  if (find(obstacles, ...OUT_OF_SERVICE)) {
    const cause = first.code === "DISK_TOO_SLOW" ? "because its disk is stalled or too slow" : "for lack of space";
    const state = first.code === "QUARANTINED" ? "in quarantine" : `falling behind ${cause}`;
    const problem = about(endpoint, `is ${state}, and serves no clients.`);
    return { state: "unreachable", ...problem, remedy: `Use another member, and ${first.remedy}.`, conditions };
  }
  // The texts of these conditions already say what to do, so no remedy is added.
  if (first.code !== "STARTING" && first.code !== "QUORUM_LOST") {
    const state = isConflict(first) || find(obstacles, "WAL_MISSING", "USERS_FILE_AWAITED", "OPENING")
      ? "does not serve"
      : "is in no cluster yet";
    return { state: "leaderless", ...about(endpoint, `has started, and ${state}: ${reason}.`), conditions };
  }
  return {
    state: "leaderless",
    ...about(endpoint, `has started and is ${reason}.`),
    remedy: "A member serves clients once it has a quorum: start the other members, or check their peer URLs and " +
      `TLS. ${RECOVERY_ADVICE}`,
    conditions,
  };
}
