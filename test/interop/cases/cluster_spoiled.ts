import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { programPath } from "../tools.ts";
import { Cluster, SETTLING, STEADY } from "../cluster/cluster.ts";
import { gateway } from "../../processes/gateway.ts";
import type { Kind, Member } from "../cluster/member.ts";

const FLAGS = [...STEADY, "--compact-hash-check-time", "1s"];
const AT_START = ["--feature-gates", "InitialCorruptCheck=true"];
const WHILE_IT_RUNS = ["--feature-gates", "CompactHashCheck=true"];
const PUTS = 300;
const END_MS = 60_000;

/** The program of the leader that detects the corruption, and of the member whose database is changed. */
const PAIRS: readonly (readonly [leader: Kind, victim: Kind])[] = [["etcd", "subject"], ["subject", "etcd"]];

export const clusterSpoiled: Case = {
  name: "cluster_spoiled",
  about: "a member whose database was changed behind its back is found out by members of the other program",
  async run(context) {
    const told: string[] = [];
    for (const [leader, victim] of PAIRS) told.push(await findOut(context, leader, victim));
    return told.join("\n      ");
  },
};

async function load(member: Member): Promise<void> {
  await executeOrThrow(programPath("load"), [
    ...["put", "--endpoint", member.endpoint, "--total", String(PUTS), "--clients", "5"],
  ]);
}

async function findOut(context: Context, leaderKind: Kind, victimKind: Kind): Promise<string> {
  const cluster = await Cluster.start(context, [leaderKind, victimKind, victimKind], {
    flags: [...FLAGS, ...WHILE_IT_RUNS],
  });
  const [leader, sound, victim] = cluster.members as [Member, Member, Member];
  await cluster.moveLeader(leader);
  await load(leader);
  await cluster.compare();
  const victimId = await cluster.idOf(victim);
  // The member stops cleanly, so that its database has every put.
  await victim.stop("SIGTERM");
  await executeOrThrow(programPath("spoil"), [join(victim.dataDirectory, "member", "snap", "db")]);

  cluster.launch(victim, "new", AT_START);
  const timer = setTimeout(() => void victim.stop("SIGKILL"), END_MS);
  const { code } = await victim.end;
  clearTimeout(timer);
  if (code !== 1) throw new Error(`${victim}, spoiled, ended with ${code}\n${victim.logTail()}`);

  // The intact follower must have its hash first. Otherwise no quorum agrees, and the leader raises the alarm for the
  // whole cluster.
  const { header } = await cluster.ask<{ header: { revision: string } }>("kv/put", { key: btoa("last") });
  await gateway(sound.url, "kv/compaction", { revision: header.revision, physical: true });

  // Without the initial corruption check, the victim serves until the leader compares the hashes of a compaction.
  await cluster.restart(victim);
  await cluster.moveLeader(leader);
  await until(
    async () => {
      const { alarms } = await cluster.ask<{ alarms?: { memberID: string; alarm: string }[] }>("maintenance/alarm", {});
      const raised = alarms?.find(({ alarm }) => alarm === "CORRUPT");
      if (raised !== undefined && raised.memberID !== victimId) {
        throw new Error(`of ${raised.memberID}, not ${victimId}`);
      }
      return raised !== undefined;
    },
    `the alarm of ${victim} is raised`,
    SETTLING,
  );
  await cluster.stop();
  return `${victimKind}, spoiled, is refused at its start with exit code ${code}, and found out by ${leaderKind}`;
}
