import { match, strictEqual } from "node:assert/strict";
import { until, within } from "../../harness/until.ts";
import type { Case, Context } from "../context.ts";
import { Cluster, HASTY, type MemberInfo, SETTLING } from "../cluster/cluster.ts";
import type { Kind, Member } from "../cluster/member.ts";
import { Traffic } from "../cluster/traffic.ts";

/** With these flags the leader must send a snapshot to a new member. */
const FLAGS = ["--snapshot-count", "200", "--snapshot-catchup-entries", "20", HASTY];

export const join: Case = {
  name: "join",
  about:
    "members that add themselves to a cluster of etcd, or of the server under test, killed at each step, under load",
  async run(context) {
    const told = [await grow(context, "etcd")];
    if (context.settings.isLong) told.push(await grow(context, "etcd-3.6"), await grow(context, "subject"));
    return told.join("\n      ");
  },
};

/**
 * Grows a cluster from two members to four. Both new members start at once, although the cluster admits only one
 * learner at a time.
 */
async function grow(context: Context, kind: Kind): Promise<string> {
  const cluster = await Cluster.start(context, [kind, kind], { flags: FLAGS });
  const traffic = await Traffic.start(context, cluster);
  const first = cluster.place("subject");
  await joinInterrupted(cluster, first);
  const second = cluster.place("subject");
  cluster.join(second);
  await until(
    () => /waiting to join|joining the cluster/.test(second.lastLog()),
    "the second one waits, or is in",
    SETTLING,
  );
  await until(
    async () => {
      const list = await cluster.list();
      return list.length === 4 && list.every(({ name, isLearner }) => name !== undefined && !isLearner);
    },
    "four members have votes",
    SETTLING,
  );
  for (const member of cluster.members) await member.ready();
  await traffic.follow(cluster);
  const verdict = await traffic.judge();
  const agreed = await cluster.compare();
  await expectFounderRefused(context, cluster);
  await cluster.stop();
  return `into ${kind}: ${verdict}; ${agreed.split(", ")[0]}`;
}

async function expectFounderRefused(context: Context, cluster: Cluster): Promise<void> {
  const founder = await context.start("subject");
  await founder.stop();
  founder.spawn("--initial-cluster", "", "--join", cluster.members[0].url);
  strictEqual((await within(SETTLING.timeoutMs!, founder.end)).code, 1);
  match(founder.lastLog(), /belongs to cluster \w+, but --join \S+ is cluster \w+/);
}

/** Kills the new member after each step that its peers or its disk record, and restarts it with the same flags. */
async function joinInterrupted(cluster: Cluster, member: Member): Promise<void> {
  const isOwn = ({ peerURLs }: MemberInfo) => peerURLs.includes(member.peerUrl);
  const steps: [string, () => boolean | Promise<boolean>][] = [
    ["the cluster knows it", async () => (await cluster.list()).some(isOwn)],
    ["it has a log", () => member.lastLog().includes("starting local member")],
    ["it serves", () => member.lastLog().includes("now serving peer/client/metrics")],
  ];
  for (const [step, isReached] of steps) {
    cluster.join(member);
    await until(isReached, step, SETTLING);
    await member.stop("SIGKILL");
  }
  cluster.join(member);
}
