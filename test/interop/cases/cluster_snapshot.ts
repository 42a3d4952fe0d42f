import { executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { goProgram, programPath } from "../tools.ts";
import { Cluster, HASTY } from "../cluster/cluster.ts";
import type { Kind, Member } from "../cluster/member.ts";
import { Traffic } from "../cluster/traffic.ts";

/** With these flags the leader keeps few entries, so a new or briefly absent member needs a snapshot. */
const FLAGS = ["--snapshot-count", "100", "--snapshot-catchup-entries", "10", HASTY];
const PUTS = 2_000;
const LONG_PUTS = 100_000;
const VALUE_SIZE = 512;

/** The program of the leader, and of the follower that catches up with it. */
const PAIRS: readonly (readonly [leader: Kind, follower: Kind])[] = [
  ["etcd", "subject"],
  ["subject", "etcd"],
  ["subject", "etcd-3.6"],
];

export const clusterSnapshot: Case = {
  name: "cluster_snapshot",
  about: "a follower, and a learner that is then promoted, catch up by snapshot from the other program, and replace it",
  needs: [goProgram("etcd-3.6")],
  async run(context) {
    const told: string[] = [];
    for (const [leader, follower] of PAIRS) told.push(await catchUp(context, leader, follower));
    return told.join("\n      ");
  },
};

async function catchUp(context: Context, leaderKind: Kind, followerKind: Kind): Promise<string> {
  // A third member of the leader's kind keeps the quorum while the follower is away.
  const cluster = await Cluster.start(context, [leaderKind, leaderKind, followerKind], { flags: FLAGS });
  const [leader, , follower] = cluster.members as [Member, Member, Member];
  await cluster.moveLeader(leader);
  await follower.stop("SIGKILL");
  const puts = String(context.settings.isLong ? LONG_PUTS : PUTS);
  await executeOrThrow(programPath("load"), [
    ...["put", "--endpoint", leader.endpoint, "--total", puts, "--clients", "20", "--val-size", String(VALUE_SIZE)],
  ]);
  const traffic = await Traffic.start(context, cluster);
  await expectSnapshot(cluster, leader, async () => {
    await cluster.restart(follower);
    await cluster.caughtUp(follower);
  });
  await cluster.compare();

  const learner = await expectSnapshot(cluster, leader, async () => {
    const added = await cluster.add(followerKind, true);
    await cluster.caughtUp(added);
    return added;
  });
  await cluster.promote(learner);
  await learner.ready();
  await traffic.watch(learner);
  await traffic.follow(cluster);
  await cluster.compare();
  // It is now a full member: it can lead, and replace one of the other program.
  await cluster.moveLeader(learner);
  await traffic.unwatch(leader);
  await cluster.remove(leader);
  await traffic.follow(cluster);
  const verdict = await traffic.judge();
  const agreed = await cluster.compare();
  await cluster.stop();
  return `${followerKind} from ${leaderKind}: ${verdict}; ${agreed.split(", ")[0]}`;
}

/** The leader must log that it sends a snapshot during the action. Otherwise the case would test nothing. */
async function expectSnapshot<Result>(
  cluster: Cluster,
  leader: Member,
  action: () => Promise<Result>,
): Promise<Result> {
  const sentBefore = snapshotsSent(leader);
  const result = await action();
  if (await cluster.leader() === leader && snapshotsSent(leader) === sentBefore) {
    throw new Error(`${leader} has sent no snapshot\n${leader.logTail()}`);
  }
  return result;
}

function snapshotsSent(leader: Member): number {
  return leader.log().split('"sent database snapshot').length - 1;
}
