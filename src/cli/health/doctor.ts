/** `keelson doctor`: the cluster, its certificates and clocks, and this machine, with a remedy for each finding. */

import { X509Certificate } from "node:crypto";
import { attempt } from "../../base/errors/attempt.ts";
import { pause } from "../../io/system/clock/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { isLoopbackEndpoint } from "../../base/addresses.ts";
import { certificateCondition, type Condition, condition, conditionOf } from "../../base/conditions/condition.ts";
import { OWN_CERTIFICATE_REMEDY } from "../../base/conditions/table.ts";
import { about, type Finding, findingsOf, summaryOf } from "../../cluster/membership/mod.ts";
import { type ClientSettings, openSession, type Page, problemsOf, readPage } from "../../connection/mod.ts";
import { ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../terminal/output/mod.ts";
import { type EndpointStatus, findingsLines, isJson, styleOf, type Survey, survey } from "../overview/mod.ts";
import {
  backupCondition,
  compactionCondition,
  hotKeyCondition,
  mainThreadCondition,
  type Sample,
} from "./checklist.ts";
import { complete } from "./overview.ts";
import { damageConditions, dataDirectory, descriptorCondition, diskConditions, portCondition } from "./machine.ts";
import { measure, withPage } from "./measure.ts";
import { foldPassedChecks } from "./passed_checks.ts";
import { readRetainedHistory } from "./retained_history.ts";
import {
  diskSizeCondition,
  etcdQuotaConditions,
  memoryConditions,
  rewriteConditions,
  takeoverConditions,
} from "./sizing.ts";

const DEFAULT_PORTS = [2379, 2380];
/** The time over which the load of a main thread is measured. */
const LOAD_SAMPLE_MS = 1500;

/** Returns exit code 1 if it finds a problem, and 0 if there are only warnings. */
export async function examine(invocation: Invocation): Promise<number> {
  const { console, flags } = invocation;
  const style = styleOf(console.isOutputTerminal);
  const { settings, display } = await openSession(invocation, { logsIn: false, isDiagnosing: true });
  const isForPrograms = isJson(display.format);
  const found: Finding[] = [];
  const tell = (findings: readonly Finding[]) => {
    found.push(...findings);
    if (isForPrograms) return;
    const shown = flags.boolean("verbose") ? findings : foldPassedChecks(findings);
    for (const line of findingsLines(shown, style)) console.out(`${line}\n`);
  };
  tell([...await clusterFindings(settings), ...about("--cert", [ownCertificate(settings)])]);
  const directory = dataDirectory(flags.string("data-dir"));
  tell([
    ...about(`database in ${directory}`, await damageConditions(directory)),
    ...about(`disk of ${directory}`, [...diskConditions(directory), ...rewriteConditions(directory)]),
    ...about(`etcd's database in ${directory}`, await takeoverConditions(directory)),
    ...about("open files", [descriptorCondition()]),
  ]);
  const has = (severity: Finding["severity"]) => found.some((finding) => finding.severity === severity);
  const outcome = has("problem")
    ? style.bad("Problems found.")
    : has("warning")
    ? style.warn("No problems found, but see the warnings.")
    : style.good("No problems found.");
  console.out(isForPrograms ? `${harmlessJson({ findings: found })}\n` : `\n${outcome}\n`);
  return has("problem") ? ExitCode.ERROR : ExitCode.SUCCESS;
}

async function clusterFindings(settings: ClientSettings): Promise<Finding[]> {
  let seen: Survey;
  try {
    seen = await survey(settings);
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    return await unreachedFindings(error, settings);
  }
  const pages = seen.members.map(() => "");
  const loads = Promise.all(seen.members.map(({ response }) => response && mainThreadLoad(response, settings)));
  const members = await Promise.all(seen.members.map(async (one, index) => {
    let page: Page | undefined;
    const measured = one.response && await measure(one.response.endpoint, settings, (read) => page = read);
    pages[index] = page?.text ?? "";
    return { ...withPage(one, page), measured };
  }));
  const whole = await complete({ ...seen, members }, settings);
  const { state, text: summary, isServing, hasConflict } = summaryOf(whole);
  const verdict = condition(state === "healthy" ? "CLUSTER_HEALTHY" : "CLUSTER_IMPAIRED", { summary, state });
  const findings = findingsOf(whole);
  const [mainThreads, history] = await Promise.all([loads, readRetainedHistory(whole, settings)]);
  const compaction = compactionCondition(whole, pages, history);
  return [
    ...about("cluster", [isServing && !hasConflict && verdict]),
    ...findings,
    ...about("backup", [backupCondition(whole, findings)]),
    ...about("history", [hotKeyCondition(whole, pages, compaction, history) ?? compaction]),
    ...whole.members.flatMap(({ name, conditions }, i) =>
      about(name, [
        ...conditions.filter(({ code }) => code === "SETTING_NOTED").map((one) => ({
          ...one,
          severity: "warning" as const,
        })),
        ...memoryConditions(pages[i]),
        diskSizeCondition(pages[i]),
        ...etcdQuotaConditions(pages[i]),
        mainThreads[i],
      ])
    ),
  ];
}

async function mainThreadLoad(member: EndpointStatus, settings: ClientSettings): Promise<Condition | undefined> {
  if (member.keelsonVersion === null) return undefined;
  const sample = async (): Promise<Sample> => {
    const page = await readPage(settings, member.endpoint, "/metrics");
    return { page: "problem" in page ? "" : page.text, atMs: Date.now() };
  };
  const first = await sample();
  await pause(LOAD_SAMPLE_MS);
  return mainThreadCondition(first, await sample());
}

/**
 * Explains why the cluster is unreachable. If all endpoints are local and refuse connections, also checks that the
 * default ports are free.
 */
async function unreachedFindings(error: EtcdError, settings: ClientSettings): Promise<Finding[]> {
  const [general, ...ofEndpoints] = await problemsOf(error, settings);
  const problems = ofEndpoints.length > 0 ? ofEndpoints : [general];
  const problem = problems.map(({ text }) => text).join(" ");
  const remedy = problems.find((one) => one.remedy)?.remedy;
  const isVacant = settings.endpoints.every(isLoopbackEndpoint) && problems.every(({ isRefused }) => isRefused);
  const ports = (isVacant ? DEFAULT_PORTS : []).map(async (port) => ({
    about: `port ${port}`,
    ...await portCondition(port),
  }));
  const unreached = condition("CLUSTER_UNREACHED", { problem, reason: error.reason });
  return [{ about: "cluster", ...unreached, remedy }, ...await Promise.all(ports)];
}

function ownCertificate({ tls }: ClientSettings): Condition | undefined {
  if (tls?.cert === undefined || tls.secret?.isRoot) return undefined;
  const endMs = attempt(() => Date.parse(new X509Certificate(tls.cert!).validTo));
  if (endMs === undefined) return conditionOf("CERTIFICATE_INVALID");
  const expiry = certificateCondition(endMs - Date.now());
  return { ...expiry, remedy: expiry.remedy && OWN_CERTIFICATE_REMEDY };
}
