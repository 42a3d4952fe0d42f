/** /health, /livez, /readyz and /version, as etcd serves them. */

import {
  type Condition,
  type ConditionCode,
  fill,
  find,
  headOf,
  impairmentsIn,
} from "../../../base/conditions/condition.ts";
import { IMPAIRMENTS } from "../../../base/conditions/impairments.ts";
import type { Logger } from "../../../io/log.ts";
import type { OperationsMetrics } from "./metrics.ts";
import { methodNotAllowed, notFound, TEXT_TYPE, textError, textResponse } from "../../exchange/mod.ts";

/** The state of the member that the operations endpoints report. */
export interface ServerStatus {
  /** The member ID in hexadecimal. A gRPC proxy has none. */
  readonly memberId?: string;
  conditions(): readonly Condition[];
  /** Reads one key from this member's local state, as root. Rejects if the read fails. */
  serializableRead(): Promise<void>;
  /** Like `serializableRead`, but linearizable, so it needs a quorum. */
  linearizableRead(): Promise<void>;
  /**
   * `cluster` is undefined until the cluster version is decided, and `storage` while the storage version is unknown.
   */
  versions(): { readonly server: string; readonly cluster: string | undefined; readonly storage: string | undefined };
}

/** The status that the health endpoints check, and the metrics and log in which they record the results. */
export interface HealthOptions {
  readonly status: ServerStatus;
  readonly statistics: OperationsMetrics;
  readonly log: Logger;
}

const READ_CHECKS: readonly string[] = ["serializable_read", "linearizable_read"];
/** etcd's checks of /readyz, in its order. Other checks show in a report only when they fail. */
const ETCD_CHECKS: readonly string[] = ["data_corruption", ...READ_CHECKS, "non_learner"];

/** The texts that /health gives as its `reason`, by condition. */
const ALARMS: Partial<Record<ConditionCode, string>> = { ALARM_NOSPACE: "NOSPACE", ALARM_CORRUPT: "CORRUPT" };
const SHORTAGES: Partial<Record<ConditionCode, string>> = {
  DISK_FULL: "DISK FULL",
  MEMORY_FULL: "MEMORY FULL",
  NO_QUORUM_SPACE: "NO QUORUM HAS SPACE",
  BACKLOG_FULL: "BACKLOG FULL",
};

const CHECKS_OF_PATH: Readonly<Record<string, readonly string[]>> = {
  "/livez": ["serializable_read"],
  "/readyz": [...new Set([...ETCD_CHECKS, ...Object.values(IMPAIRMENTS).flatMap(({ check }) => check || [])])],
};

export const CHECK_ROOTS: readonly string[] = Object.keys(CHECKS_OF_PATH);

/** Serves /health. It checks alarms, then the leader, then a read. */
export function healthResponse(
  method: string,
  query: URLSearchParams,
  { status, statistics, log }: HealthOptions,
): Promise<Response> {
  return serveHealth(method, async () => {
    const problem = await healthProblem(query, status, log);
    if (problem === "") statistics.healthyCount++;
    else statistics.unhealthyCount++;
    return problem;
  }, log);
}

/** Responds in the format of /health. `problem` returns the reason for a failure, or an empty string if healthy. */
export async function serveHealth(method: string, problem: () => Promise<string>, log: Logger): Promise<Response> {
  if (method !== "GET") {
    log.warn("/health error", { "status-code": 405 });
    return methodNotAllowed();
  }
  const reason = await problem();
  const body = JSON.stringify({ health: reason === "" ? "true" : "false", reason });
  if (reason !== "") {
    log.warn("/health error", { output: body, "status-code": 503 });
    return textError(503, body);
  }
  return textResponse(body, { "content-type": TEXT_TYPE });
}

async function healthProblem(query: URLSearchParams, status: ServerStatus, log: Logger): Promise<string> {
  const excluded = query.getAll("exclude");
  const conditions = status.conditions();
  const alarm = conditions.flatMap(({ code }) => ALARMS[code] ?? []).find((name) => !excluded.includes(name));
  if (alarm !== undefined) {
    log.warn("serving /health false due to an alarm", { alarm });
    return `ALARM ${alarm}`;
  }
  const isSerializable = query.get("serializable") === "true";
  // A serializable check is a liveness probe (kubeadm up to 1.30), so quarantine must not fail it. A restart would
  // begin the repair again, and cost the cluster a voter.
  if (!isSerializable && find(conditions, "QUARANTINED")) {
    log.warn("serving /health false; this member is in quarantine");
    return `QUARANTINE: ${IMPAIRMENTS.QUARANTINED.failure}`;
  }
  const [shortage] = conditions.flatMap(({ code, facts }) => SHORTAGES[facts.shortage as ConditionCode ?? code] ?? []);
  if (shortage !== undefined && !isSerializable && !excluded.includes("NOSPACE")) {
    log.warn("serving /health false; puts are refused", { reason: shortage });
    return shortage;
  }
  if (!isSerializable && find(conditions, "NO_LEADER")) {
    log.warn("serving /health false; no leader");
    return "RAFT NO LEADER";
  }
  try {
    await (isSerializable ? status.serializableRead() : status.linearizableRead());
    return "";
  } catch (error) {
    log.warn("serving /health false; Range fails", { error });
    return `RANGE ERROR:${textOf(error)}`;
  }
}

/** Serves /livez or /readyz (`root`), or a single health check below it, such as /livez/serializable_read. */
export function checkResponse(
  method: string,
  root: string,
  path: string,
  query: URLSearchParams,
  options: HealthOptions,
): Promise<Response> {
  if (path === root) {
    const excluded = new Set(query.getAll("exclude").filter((name) => name !== ""));
    const names = CHECKS_OF_PATH[root].filter((name) => !excluded.delete(name));
    if (excluded.size > 0) {
      const missing = [...excluded].map((name) => JSON.stringify(name)).join(",");
      options.log.warn("some health checks cannot be excluded", { "missing-health-checks": missing });
    }
    return runChecks(method, path, names, query, options);
  }
  const name = path.slice(root.length + 1);
  if (!CHECKS_OF_PATH[root].includes(name)) return Promise.resolve(notFound());
  return runChecks(method, path, [name], query, options);
}

async function runChecks(
  method: string,
  path: string,
  names: readonly string[],
  query: URLSearchParams,
  { status, statistics, log }: HealthOptions,
): Promise<Response> {
  if (method !== "GET") {
    log.warn("Health request error", { path, "status-code": 405 });
    return methodNotAllowed();
  }
  const type = path.startsWith("/livez") ? "livez" : "readyz";
  let report = "";
  let isHealthy = true;
  // Run the checks that perform a read first, since they may wait. All other checks then share one list of the member's
  // health conditions.
  const readProblems: Record<string, string | undefined> = {};
  for (const name of READ_CHECKS) if (names.includes(name)) readProblems[name] = await readProblemOf(name, status);
  const known = names.some((name) => !(name in readProblems)) ? status.conditions() : undefined;
  for (const name of names) {
    const problem = name in readProblems ? readProblems[name] : problemOf(name, known!);
    statistics.checked(type, name, problem === undefined);
    isHealthy &&= problem === undefined;
    if (problem !== undefined) report += `[-]${name} failed: ${problem}\n`;
    else if (ETCD_CHECKS.includes(name)) report += `[+]${name} ok\n`;
  }
  const isJson = query.get("format") === "json";
  const conditions = !isHealthy || isJson || (path === "/readyz" && query.has("verbose"))
    ? known ?? status.conditions()
    : [];
  const advice = conditions.map((one) => `${isHealthy ? "[+]" : "[>]"}${lineOf(one)}\n`).join("");
  if (!isHealthy) log.error("Health check error", { path, reason: report, advice, "status-code": 503 });
  if (isJson) return Response.json({ memberId: status.memberId, conditions }, { status: isHealthy ? 200 : 503 });
  if (!isHealthy) return textError(503, query.has("verbose") ? report + advice : report);
  return textResponse(`${query.has("verbose") ? report + advice : ""}ok\n`, {
    "content-type": TEXT_TYPE,
    "x-content-type-options": "nosniff",
  });
}

/** Formats a condition as one line. */
function lineOf(one: Condition): string {
  return `${headOf(one)}${one.remedy ? `; ${one.remedy}` : ""} (${one.code})`;
}

function problemOf(check: string, conditions: readonly Condition[]): string | undefined {
  const impairment = impairmentsIn(conditions).find((one) => one.check === check);
  return impairment && fill(impairment.failure, impairment.facts);
}

function readProblemOf(check: string, status: ServerStatus): Promise<string | undefined> {
  const read = check === "serializable_read" ? status.serializableRead() : status.linearizableRead();
  return read.then(() => undefined, textOf);
}

export function versionResponse(method: string, status: ServerStatus): Response {
  if (method !== "GET") return methodNotAllowed();
  const { server, cluster, storage } = status.versions();
  const body = JSON.stringify({
    etcdserver: server,
    etcdcluster: cluster ?? "not_decided",
    storage: storage ?? "unknown",
  });
  return textResponse(body, { "content-type": "application/json" });
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
