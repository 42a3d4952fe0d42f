import { strictEqual } from "node:assert/strict";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { programPath } from "../tools.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Kind, Member } from "../cluster/member.ts";

const SHORT_LOG = ["--snapshot-count", "100", "--snapshot-catchup-entries", "10"];

export const clusterMoved: Case = {
  name: "cluster_moved",
  isTimed: true,
  about: "a follower takes the first snapshot of a leader whose peer URL has changed while the follower was down",
  release: "test/member/integrity has the same for a leader that does not respond",
  async run(context) {
    const told: string[] = [];
    for (const leader of ["subject", "etcd"] as const) told.push(await catchUp(context, leader, "subject"));
    told.push(await catchUp(context, "subject", "etcd"));
    return told.join("; ");
  },
};

async function catchUp(context: Context, leaderKind: Kind, followerKind: Kind): Promise<string> {
  const cluster = await Cluster.start(context, [leaderKind, leaderKind, followerKind], { flags: SHORT_LOG });
  const [leader, , follower] = cluster.members as [Member, Member, Member];
  await cluster.moveLeader(leader);
  await follower.stop("SIGTERM");

  const moved = `http://127.0.0.1:${context.takePort()}`;
  await cluster.ask("cluster/member/update", { ID: await cluster.idOf(leader), peerURLs: [moved] });
  await leader.stop("SIGKILL");
  cluster.launch(leader, "existing", ["--listen-peer-urls", moved, "--initial-advertise-peer-urls", moved]);
  await leader.ready();
  await cluster.moveLeader(leader);
  await executeOrThrow(programPath("load"), [
    "put",
    "--endpoint",
    leader.endpoint,
    "--total",
    "2000",
    "--clients",
    "20",
  ]);

  const startMs = performance.now();
  await cluster.restart(follower);
  await cluster.caughtUp(follower);
  const seconds = (performance.now() - startMs) / 1000;
  strictEqual(leader.log().includes('"sent database snapshot'), true, "no snapshot was sent");
  strictEqual(leader.log().includes("failed to send database snapshot"), false, "a snapshot was refused");
  await cluster.compare();
  await cluster.stop();
  return `${followerKind} from ${leaderKind} in ${seconds.toFixed(1)} s`;
}
