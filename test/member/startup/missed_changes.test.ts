import { expect, test } from "bun:test";
import { type Entry, MessageType } from "../../../src/cluster/raft/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { findSnapshot, Wal } from "../../../src/storage/wal/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { MEMBER_DEFAULTS } from "../../harness/member.ts";
import { beginPut, put, untilEqual, valueAt } from "../cluster_support.ts";

const WAL = "data/member/wal";

/** Opens the WAL of a member that does not run, and returns it with its entries. */
async function openWal({ clock }: SimulatedCluster, disk: ClusterMember["disk"]) {
  const from = await findSnapshot(disk, WAL) ?? { index: 0, term: 0 };
  const options = { directory: WAL, segmentSize: MEMBER_DEFAULTS.walSegmentSize, clock, log: silentLogger, from };
  const committed: Entry[] = [];
  const entry = (entry: Entry) => void committed.push({ ...entry, data: entry.data.slice() });
  const opened = await Wal.open(disk, options, { metadata() {}, entry });
  return { ...opened, entries: [...committed, ...opened.tail] };
}

/**
 * A follower of three misses two puts and the addition of two members. Its WAL then gets all of that as 0.10.0 wrote
 * it: in one write, whose commit index covers none of it. The follower is killed before its next write.
 */
async function followerTwoChangesBehind() {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [follower, companion] = cluster.others(leader);
  await cluster.healthy();
  const { id } = follower.running;
  cluster.network.filter = ({ type, to }) => type !== MessageType.APPEND || to !== id;
  for (const name of ["m4", "m5"]) {
    await put(cluster, leader, `before ${name}`, "kept");
    await cluster.add(name, false, leader);
    await cluster.ready();
    await cluster.healthy();
  }
  await cluster.stop(follower);
  const source = await openWal(cluster, leader.disk.copy({ seed: 1 }));
  const { wal, hardState, lastIndex } = await openWal(cluster, follower.disk);
  const missed = source.entries.filter(({ index }) => index > lastIndex);
  await wal.append({ ...hardState, commit: source.lastIndex }, missed, true);
  follower.disk = follower.disk.kill({ seed: 1 });

  const majority = cluster.machines.filter((machine) => machine !== follower && machine !== companion);
  for (const one of [id, companion.running.id]) cluster.network.isolate(one, majority.map(({ running }) => running.id));
  cluster.network.filter = () => true;
  return { cluster, leader, follower, companion };
}

test("a start applies all entries up to the second-last membership change in the WAL", async () => {
  const { cluster, follower } = await followerTwoChangesBehind();
  await cluster.restart(follower);
  expect(follower.running.membership.list()).toHaveLength(4);
  expect([valueAt(follower, "before m4"), valueAt(follower, "before m5")]).toEqual(["kept", undefined]);

  const { commitIndex } = follower.running.raftStatus;
  const { hardState } = await openWal(cluster, follower.disk.copy({ seed: 1 }, 0));
  expect(hardState.commit).toBe(commitIndex);
  await cluster.stopAll();
});

test("two of five members elect no leader after one has restarted two membership changes behind", async () => {
  const { cluster, leader, follower, companion } = await followerTwoChangesBehind();
  expect(await put(cluster, leader, "key", "majority")).toBe("done");
  await cluster.restart(follower);
  await cluster.clock.advance(10_000);
  expect([follower.running.isLeader, companion.running.isLeader]).toEqual([false, false]);
  const refused = beginPut(follower, "key", "minority");
  await cluster.until(() => refused.answer !== undefined);
  expect(refused.answer).not.toBe("done");

  cluster.network.heal();
  await untilEqual(cluster);
  const values = ["before m4", "before m5", "key"].map((key) => valueAt(follower, key));
  expect(values).toEqual(["kept", "kept", "majority"]);
  await cluster.stopAll();
});
