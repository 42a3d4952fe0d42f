/**
 * Whether a cluster can spare a member. Before Kubernetes 1.37, the StatefulSet controller begins a rolling update of
 * parallel pods by deleting the highest one, even if another is down, and it does not consult the disruption budget.
 *
 * Only /readyz and /metrics are read: they need no login, and work under the NOSPACE alarm.
 */

import { lookup } from "node:dns/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { parseDuration } from "../../base/text/duration.ts";
import { quorumOf, toleranceOf } from "../../cluster/membership/mod.ts";
import { type ClientSettings, type PeerView, peerViewOf, readPage, readSettings } from "../../connection/mod.ts";
import { badArguments, CommandError, failed, type Invocation } from "../../terminal/command_line/mod.ts";

const POLL_MS = 500;
/** The default wait is longer than an election or a quick restart, and well within the usual grace period of 30 s. */
const WAIT_MS_MAX = 10_000;

const REMEDY = [
  "Wait until `keelson status` is healthy, and repeat the upgrade.",
  "If it is healthy, let the pods of the release reach each other on port 2379 in your NetworkPolicy.",
  "If this upgrade is the repair, set updateStrategy=OnDelete, and then delete the pods that are not ready.",
  "To restart the pods regardless, set preUpgradeCheck=false.",
].join("\n");

interface Verdict {
  readonly canSpare: boolean;
  readonly text: string;
}

export async function checkUpgrade({ flags, console }: Invocation): Promise<void> {
  // This is not a flag, because the chart may run an older image, which would refuse one.
  const uptimeMsMin = parseDuration(console.environment["KEELSON_MIN_UPTIME"] || "0");
  if (uptimeMsMin === undefined) throw badArguments("KEELSON_MIN_UPTIME must be a duration, such as 40s");
  // Succeed before reading the settings if there are no pods. Argo CD also runs this hook before the first sync, when
  // not even the cluster secret exists.
  if (!(await Promise.all(flags.strings("endpoints").map(mayExist))).includes(true)) {
    console.out("The upgrade may begin: no member has a pod.\n");
    return;
  }
  const settings = await readSettings(flags, console, { isLocal: true }).catch((error: unknown) => {
    throw error instanceof CommandError ? new CommandError(error.code, `${error.message}\n${REMEDY}`) : error;
  });
  const { canSpare, text } = await awaitSpare(settings, () => judgeCluster(settings, uptimeMsMin));
  if (!canSpare) throw failed(`the cluster cannot spare a member: ${text}\n${REMEDY}`);
  console.out(`The upgrade may begin: ${text}.\n`);
}

/** Waits, for a limited time, until the cluster can spare this member. It is meant for a pod's preStop hook. */
export async function delayStop({ flags, console }: Invocation): Promise<void> {
  const settings = await readSettings(flags, console, { isLocal: true });
  const { canSpare, text } = await awaitSpare(settings, async () => {
    const view = await readPeers(settings, settings.endpoints[0]);
    if (view === undefined) return { canSpare: true, text: "it does not serve" };
    const { memberCount } = view;
    const connectedCount = view.connections.connectedIds.length;
    return {
      canSpare: memberCount === 1 || connectedCount >= quorumOf(memberCount),
      text: `${connectedCount} of its ${memberCount - 1} peers are connected`,
    };
  });
  console.out(`The member ${canSpare ? "may stop" : "stops although the quorum needs it"}: ${text}.\n`);
}

/** Polls `judge` until the cluster can spare a member or the time limit expires, and returns the last verdict. */
async function awaitSpare(settings: ClientSettings, judge: () => Promise<Verdict>): Promise<Verdict> {
  const untilMs = performance.now() + (settings.isCommandTimeoutSet ? settings.commandTimeoutMs : WAIT_MS_MAX);
  for (;; await sleep(POLL_MS)) {
    const verdict = await judge();
    if (verdict.canSpare || performance.now() >= untilMs) return verdict;
  }
}

/**
 * Decides whether the cluster can spare a member. Only a voter that has caught up is ready. A learner counts as a
 * member that is not ready, so the replacement of a member must finish first. So does a member that has been up
 * for less than `uptimeMsMin`: its pod is not ready yet, and Kubernetes 1.37 replaces all such pods at once.
 */
async function judgeCluster(settings: ClientSettings, uptimeMsMin: number): Promise<Verdict> {
  const problems: string[] = [];
  const views = new Map<bigint, PeerView>();
  await Promise.all(settings.endpoints.map(async (endpoint) => {
    if (!await mayExist(endpoint)) return;
    const page = await readPage(settings, endpoint, "/readyz");
    const note = (problem: string): void => void problems.push(`\n  ${endpoint}: ${problem}`);
    if ("problem" in page) return note(/^\[-\](.*)/m.exec(page.body ?? "")?.[1] ?? page.problem);
    const view = await readPeers(settings, endpoint);
    if (view === undefined) note("is ready, but its /metrics do not list its peers");
    // The uptime can be slightly negative, because the Date header has whole seconds.
    else if (Math.max(0, view.connections.uptimeMs ?? Infinity) < uptimeMsMin) note("has started too recently");
    else views.set(view.id, view);
  }));
  const ready = [...views.values()];
  const memberCount = Math.max(0, ...ready.map((view) => view.memberCount));
  const counts = memberCount > 0 ? `${ready.length} of ${memberCount} members are ready` : "no member is ready";
  if (memberCount === 1 || toleranceOf(ready, memberCount).provenCount > 0) return { canSpare: true, text: counts };
  const cause = ready.length > quorumOf(memberCount) ? ", but too few of them reach each other's peer URLs" : "";
  return { canSpare: false, text: counts + cause + problems.sort().join("") };
}

/** Reads a member's peer connections from /metrics. Returns undefined if it does not respond, or has not joined. */
async function readPeers(settings: ClientSettings, endpoint: string): Promise<PeerView | undefined> {
  const page = await readPage(settings, endpoint, "/metrics");
  return "problem" in page ? undefined : peerViewOf(page);
}

/**
 * Whether the endpoint's host may exist. False only if DNS says that there is no such host, since a failure of the DNS
 * server proves nothing.
 */
function mayExist(endpoint: string): Promise<boolean> {
  const host = URL.parse(endpoint.includes("://") ? endpoint : `http://${endpoint}`)?.hostname;
  if (!host || host.startsWith("[") || endpoint.startsWith("unix")) return Promise.resolve(true);
  return lookup(host).then(() => true, ({ code }: NodeJS.ErrnoException) => code !== "ENOTFOUND");
}
