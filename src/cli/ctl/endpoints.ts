/** Implements `endpoint` and `move-leader`, which query each endpoint separately. */

import { formatDuration } from "../../base/text/duration.ts";
import { checkReadiness, EtcdError } from "../../client/mod.ts";
import { Cluster, type Init, KV, Maintenance, type Method } from "../../client/messages/mod.ts";
import { badArguments, CommandError, ExitCode, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import type { AtEndpoint, Health } from "../../terminal/output/mod.ts";
import { memberNamed } from "./member_names.ts";
import { expectArguments } from "./numbers.ts";
import { explain, headline, openSession, type Session, withFirstLine } from "../../connection/mod.ts";

const ALARMS = ["UNKNOWN", "NOSPACE", "CORRUPT"];

/** Returns `--endpoints`, or with `--cluster` the client URLs of all members. Throws a CommandError. */
export async function endpointsOf(session: Session, isWholeCluster: boolean): Promise<readonly string[]> {
  if (!isWholeCluster) return session.settings.endpoints;
  try {
    const { members } = await session.caller.call(Cluster.memberList, { linearizable: true }, session.deadline());
    return members.flatMap((member) => member.clientURLs);
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    const reason = await explain(error, session.settings);
    throw failed(`failed to fetch endpoints from etcd cluster member list: ${reason}`);
  }
}

export async function endpointHealth(invocation: Invocation): Promise<void> {
  // Each endpoint gets its own connection and login, so that an unhealthy member cannot fail the others' checks.
  const session = await openSession(invocation, { logsIn: false, isDiagnosing: true });
  const endpoints = await endpointsOf(session, invocation.flags.boolean("cluster"));
  const checks = await Promise.all(endpoints.map((endpoint) => healthOf(endpoint, session.at(endpoint))));
  const list = checks.map(({ health }) => health);
  const ill = list.filter(({ error }) => error !== "");
  if (session.display.format === "simple") {
    for (const { endpoint, error } of ill) {
      invocation.console.error(`${endpoint} is unhealthy: failed to commit proposal: ${error}\n`);
    }
  }
  session.show("endpointHealth", list);
  if (ill.length === 0) return;
  // Causes are diagnosed only on a terminal, because that takes time, and a scripted probe may have a deadline.
  const causes = invocation.console.isTerminal ? await Promise.all(checks.map(({ findCause }) => findCause())) : [];
  throw failed(["unhealthy cluster", ...new Set(causes.flat())].join("\n"));
}

interface HealthCheck {
  readonly health: Health;
  /** Diagnoses the failure, and returns the explanation that other commands print below their error message. */
  readonly findCause: () => Promise<string[]>;
}

/**
 * A member is healthy if it serves a linearizable read, has no alarm, and is ready. "Permission denied" counts as
 * served. Rolling restarts wait for this command, and a member whose WAL lags would pass the read.
 */
async function healthOf(endpoint: string, session: Session): Promise<HealthCheck> {
  const beganMs = performance.now();
  const { caller } = session;
  const deadline = session.deadline();
  let error = "";
  let failure: EtcdError | undefined;
  try {
    await caller.call(KV.range, { key: new TextEncoder().encode("health") }, deadline);
  } catch (reason) {
    if (!(reason instanceof EtcdError)) throw reason;
    if (reason.reason !== "PERMISSION_DENIED") failure = reason;
  }
  if (failure !== undefined) error = await headline(failure);
  const took = formatDuration(performance.now() - beganMs);
  if (error === "") {
    try {
      const { alarms } = await caller.call(Maintenance.alarm, {}, deadline);
      if (alarms.length > 0) error = `Active Alarm(s): ${alarms.map(({ alarm }) => `${ALARMS[alarm]} `).join("")}`;
    } catch {
      error = "Unable to fetch the alarm list";
    }
  }
  if (error === "") {
    const unready = await checkReadiness(caller.transport, deadline.signal).then(() => {}, (why: EtcdError) => why);
    if (unready?.status === "UNAVAILABLE" || unready?.status === "DEADLINE_EXCEEDED") error = unready.message;
  }
  caller.close();
  return {
    health: { endpoint, isHealthy: error === "", took, error },
    findCause: async () => failure === undefined ? [] : (await explain(failure, session.settings)).split("\n").slice(1),
  };
}

export async function endpointStatus(invocation: Invocation): Promise<number> {
  const session = await openSession(invocation, { isDiagnosing: true });
  const { responses, failure } = await askEach(session, invocation, Maintenance.status, {}, "status");
  session.show("endpointStatus", responses);
  return failure === undefined ? ExitCode.SUCCESS : ExitCode.ERROR;
}

export async function endpointHashKv(invocation: Invocation): Promise<void> {
  const session = await openSession(invocation, { isDiagnosing: true });
  const revision = invocation.flags.integer("rev");
  const { responses, failure } = await askEach(session, invocation, Maintenance.hashKv, { revision }, "hash");
  session.show("endpointHashKv", responses);
  if (failure !== undefined) throw failed(failure);
}

async function askEach<Request, Response>(
  session: Session,
  { flags, console }: Invocation,
  method: Method<Request, Response>,
  request: Init<Request>,
  what: string,
): Promise<{ responses: AtEndpoint<Response>[]; failure: string | undefined }> {
  const responses: AtEndpoint<Response>[] = [];
  let failure: string | undefined;
  for (const endpoint of await endpointsOf(session, flags.boolean("cluster"))) {
    const at = session.at(endpoint);
    try {
      responses.push({ endpoint, response: await at.call(method, request) });
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      failure = error.message;
      console.error(
        `${withFirstLine(failure, (reason) => `Failed to get the ${what} of endpoint ${endpoint} (${reason})`)}\n`,
      );
    }
    at.caller.close();
  }
  return { responses, failure };
}

export async function moveLeader(invocation: Invocation): Promise<void> {
  expectArguments(invocation, 1, "move-leader command needs 1 argument");
  const findId = memberNamed(invocation, badArguments);
  const session = await openSession(invocation);
  const to = await findId(session);
  const { endpoints } = session.settings;
  for (const endpoint of endpoints) {
    // With several endpoints, each is asked whether it leads, and an exhausted member must not end that search.
    const at = session.at(endpoint, { isDiagnosing: endpoints.length > 1 });
    const { header, leader } = await at.call(Maintenance.status, {});
    if (header?.member_id !== leader) continue;
    session.show("moveLeader", { response: await at.call(Maintenance.moveLeader, { targetID: to }), from: leader, to });
    return;
  }
  throw badArguments(`no leader endpoint given at [${endpoints.join(" ")}]`);
}
