import { expect, test } from "bun:test";
import { EntryType } from "../../../src/cluster/raft/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { Wal } from "../../../src/storage/wal/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { MEMBER_DEFAULTS } from "../../harness/member.ts";
import { type Operation, SimulatedDisk } from "../../harness/simulated_disk.ts";
import { put, untilEqual } from "../cluster_support.ts";

const WAL = "data/member/wal";

function openWal({ clock }: SimulatedCluster, disk: SimulatedDisk) {
  const options = { directory: WAL, segmentSize: MEMBER_DEFAULTS.walSegmentSize, clock, log: silentLogger };
  return Wal.open(disk, { ...options, from: { index: 0, term: 0 } }, { metadata() {}, entry() {} });
}

/**
 * The founder with the lowest ID, whose entry is the first of the log, joins with an empty disk. Returns what a power
 * failure or a kill could leave of that disk at each sync of its WAL.
 */
async function disksOfLateFounder(cluster: SimulatedCluster, founder: ClusterMember): Promise<SimulatedDisk[]> {
  const { id } = founder.running;
  const others = cluster.others(founder);
  await cluster.stop(founder);
  // A new leader knows nothing of what the founder has acknowledged.
  for (const other of others) await cluster.stop(other);
  await cluster.wait(Promise.all(others.map((other) => cluster.begin(other))));
  const leader = await cluster.untilLeader();
  await put(cluster, leader, "key", "value");

  const copies: SimulatedDisk[] = [];
  const fault = ({ kind, path }: Operation): undefined => {
    if (kind !== "sync" || !path.startsWith(`${WAL}`) || !path.endsWith(".wal")) return;
    for (let seed = 0; seed < 8; seed++) copies.push(disk.copy({ seed }));
  };
  const disk: SimulatedDisk = new SimulatedDisk({ seed: 1, fault });
  founder.disk = disk;
  await cluster.join(founder, id, leader);
  await untilEqual(cluster);
  await cluster.stop(founder);
  const hasWal = await Promise.all(copies.map((copy) => Wal.exists(copy, WAL)));
  return copies.filter((_, i) => hasWal[i]);
}

async function start() {
  const cluster = await SimulatedCluster.start(3);
  const [founder] = cluster.machines.toSorted((a, b) => a.running.id < b.running.id ? -1 : 1);
  const { id } = founder.running;
  const disks = await disksOfLateFounder(cluster, founder);
  cluster.network.isolate(id, cluster.network.endpoints.keys());
  return { cluster, founder, disks };
}

/** Restarts the founder without its peers, and returns how many members it then knows. */
async function restartAlone(cluster: SimulatedCluster, founder: ClusterMember, disk: SimulatedDisk): Promise<number> {
  founder.disk = disk;
  await cluster.restart(founder);
  await cluster.clock.advance(2500);
  const { isLeader, membership } = founder.running;
  const count = membership.list().length;
  cluster.crash(founder);
  expect(isLeader).toBe(false);
  return count;
}

test("a founder that crashes during its first catch-up knows all founders or none", async () => {
  const { cluster, founder, disks } = await start();
  const commits = new Set<number>();
  for (const disk of disks) {
    const { hardState } = await openWal(cluster, disk.copy({ seed: 1 }, 1));
    // etcd would start in the configuration of this commit index.
    expect([1, 2]).not.toContain(hardState.commit);
    if (hardState.term > 1 && !commits.has(hardState.commit)) {
      commits.add(hardState.commit);
      expect(await restartAlone(cluster, founder, disk)).toBe(hardState.commit === 0 ? 0 : 3);
    }
  }
  expect([commits.has(0), commits.size > 1]).toEqual([true, true]);
  await cluster.stopAll();
});

test("a commit index among the founders' entries, as after a torn write, is raised to the last of them", async () => {
  const { cluster, founder, disks } = await start();
  for (const disk of disks) {
    const { wal, hardState, tail } = await openWal(cluster, disk);
    if (hardState.commit > 0 || tail.filter(({ type }) => type !== EntryType.NORMAL).length < 3) continue;
    await wal.append({ ...hardState, term: tail.at(-1)!.term, commit: 1 }, [], true);
    await wal.close();
    expect(await restartAlone(cluster, founder, disk)).toBe(3);
    return await cluster.stopAll();
  }
  expect.unreachable("no disk has the founders' entries without their commit index");
});
