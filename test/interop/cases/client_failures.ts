/** One application on our client and on etcd's Go client, side by side through the same failures. */

import { join } from "node:path";
import { connect as connectGrpc } from "../../../src/client/grpc/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { delay, until } from "../../harness/until.ts";
import { Process } from "../../processes/process.ts";
import { application, DEADLINE_MS, TTL } from "../clients/application.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case, Context } from "../context.ts";
import { programPath } from "../tools.ts";

/** This is longer than the TTL of a lease. */
const LONG_MS = (TTL + 3) * 1000;
/** A longer time without a count, or without an event, is an interruption. */
const GAP_MS = 1000;
const SETTLING = { timeoutMs: 120_000, pollMs: 200 };

interface Failure {
  readonly name: string;
  readonly victim: "leader" | "follower";
  run(cluster: Cluster, victim: Member): Promise<void>;
}

async function silence(_: Cluster, victim: Member): Promise<void> {
  victim.signal("SIGSTOP");
  await delay(LONG_MS);
  victim.signal("SIGCONT");
}

const outage = (ms: number) => async (cluster: Cluster) => {
  await cluster.stop("SIGKILL");
  await delay(ms);
  await Promise.all(cluster.members.map((member) => cluster.restart(member)));
};

const FAILURES: readonly Failure[] = [
  { name: "silent follower", victim: "follower", run: silence },
  { name: "silent leader", victim: "leader", run: silence },
  {
    name: "rolling restart",
    victim: "leader",
    async run(cluster) {
      for (const member of cluster.members) {
        await member.stop("SIGTERM");
        await cluster.restart(member);
      }
    },
  },
  { name: "outage within the TTL", victim: "leader", run: outage(1000) },
  { name: "outage beyond the TTL", victim: "leader", run: outage(LONG_MS) },
];

export const clientFailures: Case = {
  name: "client_failures",
  about: "through silent members, restarts and outages, our client keeps each lease that Go's keeps, and is no later",
  release: "takes two minutes, and compares times",
  isTimed: true,
  async run(context) {
    const cluster = await Cluster.start(context, ["subject", "subject", "subject"]);
    const lines: string[] = [];
    const problems: string[] = [];
    for (const failure of FAILURES) {
      const [go, ...ours] = await live(context, cluster, failure);
      lines.push(failure.name, ...[go, ...ours].map(outcomeText));
      for (const own of ours) {
        problems.push(...problemsOf(own, go).map((text) => `${failure.name}, ${own.name}: ${text}`));
      }
    }
    if (problems.length > 0) throw new Error([...problems, ...lines].join("\n"));
    return `\n${lines.join("\n")}`;
  },
};

type Line = readonly [timeMs: number, what: string];

interface Outcome {
  readonly name: string;
  readonly lostCount: number;
  /** From the start of the failure to the end of the last interruption of the counter and the watch. */
  readonly servingMs: number;
  /**
   * The same time, until the application is registered and leads again. It is 0 if the application never lost either.
   */
  readonly holdingMs: number;
  readonly isWatchWhole: boolean;
}

/**
 * Returns the Go client's outcome first. Our client uses one endpoint at a time, so one instance begins at the victim
 * and one at another member.
 */
async function live(context: Context, cluster: Cluster, failure: Failure): Promise<Outcome[]> {
  const leader = await cluster.leader();
  const stopped = new AbortController();
  const victim = failure.victim === "leader" ? leader : cluster.members.find((member) => member !== leader)!;
  const others = cluster.members.filter((member) => member !== victim);
  const go = context.adopt(new Process(join(context.directory, `${failure.name}.log`)));
  go.launch([programPath("clientv3"), "--endpoint", cluster.endpoints.join(), "--application", `${failure.name}/Go`]);
  const logs = new Map<string, () => Line[]>([
    ["Go", () => go.logLines().map((line) => [parseInt(line), line.slice(line.indexOf(" ") + 1)])],
  ]);
  const running = Object.entries({ Connect: connect, gRPC: connectGrpc }).flatMap(([protocol, open]) =>
    Object.entries({ victim: [victim, ...others], other: [...others, victim] }).map(([first, members]) => {
      const name = `${protocol}, ${first} first`;
      const lines: Line[] = [];
      logs.set(name, () => lines);
      const report = (what: string) => void lines.push([Date.now(), what]);
      return application(open(members.map(({ url }) => url)), `${failure.name}/${name}`, report, stopped.signal)
        .catch((error) => report(`failed: ${error}`));
    })
  );
  const settle = async () => {
    const sinceMs = Date.now() + DEADLINE_MS;
    for (const [name, log] of logs) {
      await until(() => isWell(log(), sinceMs), () => `${name} is well: ${log().slice(-5).join("; ")}`, SETTLING);
    }
  };
  try {
    await settle();
    const beganMs = Date.now();
    await failure.run(cluster, victim);
    await settle();
    return [...logs].map(([name, log]) => outcomeOf(name, log(), beganMs));
  } finally {
    stopped.abort();
    await Promise.all([go.stop("SIGKILL"), ...running]);
  }
}

function timesOf(lines: readonly Line[], pattern: RegExp): number[] {
  return lines.filter(([, what]) => pattern.test(what)).map(([timeMs]) => timeMs);
}

function isWell(lines: readonly Line[], sinceMs: number): boolean {
  return timesOf(lines, /^(?:registered|leading)$/).length === timesOf(lines, /^lost$/).length + 2 &&
    [/^counted$/, /^saw /].every((pattern) => timesOf(lines, pattern).at(-1)! > sinceMs);
}

function outcomeOf(name: string, lines: readonly Line[], beganMs: number): Outcome {
  const resumptions = [/^counted$/, /^saw /].flatMap((pattern) =>
    timesOf(lines, pattern).filter((timeMs, index, all) => timeMs - all[index - 1] > GAP_MS)
  );
  const seen = lines.filter(([, what]) => /^(?:saw |reset|delete)/.test(what));
  return {
    name,
    lostCount: timesOf(lines, /^lost$/).length,
    servingMs: Math.max(beganMs, ...resumptions) - beganMs,
    holdingMs: Math.max(beganMs, ...timesOf(lines, /^(?:registered|leading)$/)) - beganMs,
    isWatchWhole: seen.every(([, what], index) => what === `saw ${index + 1}`),
  };
}

/** By chance, a write may be in progress when the failure begins. That costs either client one deadline. */
function problemsOf(own: Outcome, go: Outcome): string[] {
  return [
    own.lostCount > go.lostCount && "lost a lease that Go's client kept",
    own.servingMs > go.servingMs + DEADLINE_MS && "served again later than Go's client",
    own.holdingMs > go.holdingMs + DEADLINE_MS && "registered or led again later than Go's client",
    !own.isWatchWhole && "its watch missed or repeated an event",
  ].filter((problem) => problem !== false);
}

function outcomeText({ name, lostCount, servingMs, holdingMs }: Outcome): string {
  const holding = lostCount === 0 ? "" : `, held again after ${holdingMs} ms`;
  return `  ${name.padEnd(22)} served after ${String(servingMs).padStart(5)} ms, leases lost: ${lostCount}${holding}`;
}
