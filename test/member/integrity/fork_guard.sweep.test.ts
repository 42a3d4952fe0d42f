import { expect, test } from "bun:test";
import { find, statusErrorsOf } from "../../../src/base/conditions/condition.ts";
import { type FailoverLog, sharedIndex } from "../../../src/cluster/membership/mod.ts";
import { MessageType, newMessage } from "../../../src/cluster/raft/mod.ts";
import { parseObject } from "../../../src/base/text/json_text.ts";
import { utf8Text } from "../../../src/base/bytes.ts";
import type { MemberOptions } from "../../../src/member/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { beginPut, put, read, untilEqual, valueAt } from "../cluster_support.ts";

const CHECKS = { checksAtStart: false, intervalMs: 0, compactionIntervalMs: 1000 };
const SHORT_LOG = { snapshotCatchUpEntries: 1, snapshotCount: 5 };

/**
 * All three are stopped. The first two have their disks from before ten writes, which only the third still holds.
 * `restarts`: those writes have a term of their own.
 */
async function revertTwo(options: Partial<MemberOptions> = {}, restarts = true) {
  const log = new RecordingLog();
  const cluster = await SimulatedCluster.start(3, { corruptionChecks: CHECKS, log, ...options });
  const [a, b, intact] = cluster.machines;
  await put(cluster, a, "common", "yes");
  await cluster.until(() => cluster.machines.every(({ running }) => running.hasAgreed));
  await untilEqual(cluster);
  if (restarts) await cluster.stopAll();
  const images = [a, b].map(({ disk }) => structuredClone(disk.contents()));
  if (restarts) await start(cluster, a, b, intact);
  for (let i = 0; i < 10; i++) await put(cluster, a, `order${i}`, "paid");
  await untilEqual(cluster);
  await cluster.stopAll();
  for (const [i, machine] of [a, b].entries()) {
    machine.disk = new SimulatedDisk({ seed: 1 });
    for (const [path, content] of images[i]) if (!path.endsWith("/")) machine.disk.place(path, content);
  }
  return { cluster, log, a, b, intact };
}

async function start(cluster: SimulatedCluster, ...machines: ClusterMember[]): Promise<void> {
  for (const machine of machines) await cluster.restart(machine);
  await cluster.ready();
}

function delayComparisons({ clock, network }: SimulatedCluster, untilMs: () => number): void {
  for (const { handler } of network.endpoints.values()) {
    const respond = handler.respond.bind(handler);
    handler.respond = async (request) => {
      const delayMs = request.path.endsWith("/origin") ? untilMs() - clock.nowMs : 0;
      if (delayMs > 0) await new Promise<void>((resolve) => clock.after(delayMs, resolve));
      return await respond(request);
    };
  }
}

async function failoverLogOf(cluster: SimulatedCluster, machine: ClusterMember): Promise<FailoverLog> {
  const { body } = await cluster.ask(machine, { method: "POST", path: "/keelson/v1/origin" });
  return parseObject(utf8Text(body))!.log as FailoverLog;
}

test.each([2, 30])("an intact disk and a reverted quorum with %d new writes stay apart", async (count) => {
  const { cluster, log, a, b, intact } = await revertTwo({ snapshotCatchUpEntries: 1 });
  await start(cluster, a, b);
  for (let i = 0; i < count; i++) await put(cluster, a, `other${i}`, "x");
  await cluster.restart(intact);
  // As from etcd, which the reverted ones have added. It arrives before any comparison.
  const snapshot = { ...newMessage(MessageType.SNAPSHOT, intact.running.id), from: 7n };
  const { handler } = cluster.network.endpoints.get(intact.running.id)!;
  await expect(cluster.wait(handler.receiveSnapshot(snapshot, (async function* () {})()))).rejects.toThrow("forked");
  await cluster.clock.advance(10_000);
  expect(await put(cluster, b, "after", "x")).toBe("done");
  expect(statusErrorsOf(b.running.conditions)).toEqual([
    expect.stringMatching(
      new RegExp(`forked from that of m3 at .*at revision 12; this member is at revision ${count + 3}$`),
    ),
  ]);

  // With the leader gone, the intact disk would win the election or follow its winner.
  const leader = cluster.leader()!;
  await cluster.stop(leader);
  await cluster.clock.advance(10_000);
  expect(cluster.leader()).toBeUndefined();
  expect([valueAt(intact, "order9"), valueAt(intact, "other0")]).toEqual(["paid", undefined]);
  expect(intact.running.impairments.has("QUARANTINED")).toBe(false);
  expect(cluster.machines.flatMap(({ fatal }) => fatal)).toEqual([]);
  expect(JSON.stringify(log)).toContain("have committed different entries");

  // The operator stops the reverted members one by one, to keep the intact disk.
  await cluster.stop(leader === a ? b : a);
  await expect(cluster.wait(handler.receiveSnapshot(snapshot, (async function* () {})()))).rejects.toThrow("forked");
  expect(JSON.stringify(log)).toContain("refused a snapshot");
  await cluster.stopAll();
});

test.each(["before", "after"])("a fork %s its start is found by a member whose streams are refused", async (when) => {
  const { cluster, a, b, intact } = await revertTwo();
  const { network, clock } = cluster;
  await start(cluster, a, b);
  if (when === "before") await put(cluster, a, "other", "x");
  await cluster.restart(intact);
  // The reverted members treat it as one that was added after their disks were imaged: they only respond to requests.
  const { id } = intact.running;
  network.filter = ({ from, to }) => from !== id && to !== id;
  network.withoutStreams.add(id);
  await clock.advance(3000);
  if (when === "after") await put(cluster, a, "other", "x");
  await clock.advance(3000);
  expect(intact.running.conditions.filter(({ code }) => code === "FORKED")).toHaveLength(2);
  await cluster.stopAll();
});

test.each([
  ["repeats a term", true, 0],
  ["has a later term", false, 0],
  ["does not respond to the comparison at first", true, 1500],
])("an intact disk does not count towards a commit of a reverted leader that %s", async (_, restarts, silentMs) => {
  const { cluster, a, b, intact } = await revertTwo({}, restarts);
  const { clock, network, machines } = cluster;
  await cluster.restart(intact);
  const { id } = intact.running;
  network.isolate(id, intact.running.membership.list().map((member) => member.id));
  for (const machine of [a, b]) await cluster.restart(machine);
  let silentUntilMs = 0;
  delayComparisons(cluster, () => silentUntilMs);
  // The intact member comes within reach during the election, and is the only one that gets the leader's entries.
  network.filter = ({ type, to }) => {
    if (type === MessageType.VOTE) {
      network.heal();
      silentUntilMs = clock.nowMs + silentMs;
    }
    return type !== MessageType.APPEND || to === id;
  };
  const leader = () => machines.find(({ running }) => running.raftStatus.leader === running.id);
  await cluster.until(() => leader() !== undefined);
  const { name, running } = leader()!;
  const { commitIndex } = running.raftStatus;
  for (let i = 0; i < 30; i++) beginPut(leader()!, `other${i}`, "x");
  await cluster.clock.advance(3000);
  expect(running.raftStatus.commitIndex).toBe(commitIndex);
  expect(statusErrorsOf(intact.running.conditions)).toEqual([expect.stringContaining(`forked from that of ${name}`)]);
  expect(valueAt(intact, "order9")).toBe("paid");
  await cluster.stopAll();
});

test("a reverted leader's snapshot does not replace the intact disk while comparisons fail", async () => {
  const { cluster, a, b, intact } = await revertTwo(SHORT_LOG, false);
  await start(cluster, a, b);
  for (let i = 0; i < 150; i++) await put(cluster, a, `other${i}`, "x");
  await cluster.clock.advance(3000);
  await cluster.stopAll();
  await start(cluster, a, b);
  await cluster.restart(intact);
  delayComparisons(cluster, () => 1e6);
  await cluster.clock.advance(120_000);
  expect(cluster.network.snapshotCount).toBeGreaterThan(0);
  expect(valueAt(intact, "order9")).toBe("paid");
  expect(statusErrorsOf(intact.running.conditions)).toContainEqual(
    expect.stringContaining(`that of ${cluster.leader()!.name}`),
  );
  await cluster.stopAll();
});

/** The new member leads, and has compacted its log. */
async function addLeader(cluster: SimulatedCluster, through: ClusterMember): Promise<ClusterMember> {
  const added = await cluster.add("m4", false, through);
  await cluster.ready();
  for (let i = 0; i < 150; i++) await put(cluster, through, "key", `${i}`);
  await cluster.clock.advance(3000);
  cluster.network.filter = ({ type, from }) => type !== MessageType.PRE_VOTE || from === added.running.id;
  const former = cluster.leader()!;
  await cluster.stop(former);
  await cluster.restart(former);
  await cluster.untilLeader((machine) => machine === added);
  return added;
}

test("a snapshot of a leader that the reverted quorum has added does not replace the intact disk", async () => {
  const { cluster, a, b, intact } = await revertTwo({ ...SHORT_LOG, strictReconfigCheck: false }, false);
  await start(cluster, a, b);
  await addLeader(cluster, a);
  await cluster.restart(intact);
  const { snapshotCount } = cluster.network;
  delayComparisons(cluster, () => 1e6);
  await cluster.clock.advance(120_000);
  expect(cluster.network.snapshotCount).toBeGreaterThan(snapshotCount);
  expect([valueAt(intact, "order9"), valueAt(intact, "key")]).toEqual(["paid", undefined]);
  await cluster.stopAll();
});

test.each(["it knows", "was added"])("a follower takes the first snapshot of a silent leader that %s", async (kind) => {
  const cluster = await SimulatedCluster.start(3, { ...SHORT_LOG, checkpointLogSize: 0, strictReconfigCheck: false });
  const first = await cluster.untilLeader();
  const [follower] = cluster.others(first);
  await cluster.stop(follower);
  const leader = kind === "was added" ? await addLeader(cluster, first) : first;
  for (let i = 0; i < 150; i++) await put(cluster, leader, "key", `new ${i}`);
  await cluster.clock.advance(3000);
  const { snapshotCount } = cluster.network;
  const { ranges } = await failoverLogOf(cluster, leader);
  delayComparisons(cluster, () => 1e6);
  await cluster.restart(follower);
  await cluster.until(() => valueAt(follower, "key") === "new 149", 10_000);
  expect(cluster.network.snapshotCount).toBe(snapshotCount + 1);
  // It has the leader's failover log too, without a gap.
  expect(sharedIndex((await failoverLogOf(cluster, follower)).ranges, ranges)).toBe(ranges.at(-1)!.last);
  await cluster.stopAll();
});

test("a follower whose acknowledgements were lost catches up, although its leader never responds to a comparison", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [follower] = cluster.others(leader);
  delayComparisons(cluster, () => 1e6);
  cluster.network.filter = ({ type, from }) => type !== MessageType.APPEND_RESPONSE || from !== follower.member?.id;
  for (let i = 0; i < 3; i++) await put(cluster, leader, `key${i}`, "x");
  await cluster.clock.advance(300);
  await cluster.stop(follower);
  await put(cluster, leader, "missed", "x");
  cluster.network.filter = () => true;
  await cluster.restart(follower);
  await cluster.until(() => valueAt(follower, "missed") === "x", 20_000);
  expect([cluster.leader(), statusErrorsOf(follower.running.conditions)]).toEqual([leader, []]);
  await cluster.stopAll();
});

test("a reverted quorum that has seen the intact disk elects nobody, says so, and then gets its writes back", async () => {
  const { cluster, a, b, intact } = await revertTwo();
  cluster.network.filter = () => false;
  for (const machine of [intact, a, b]) await cluster.restart(machine);
  await cluster.clock.advance(500);
  await cluster.stop(intact);
  cluster.network.filter = () => true;
  await cluster.clock.advance(10_000);
  expect(cluster.leader()).toBeUndefined();
  const floorOf = ({ running }: ClusterMember) => find(running.conditions, "BELOW_FLOOR")?.facts;
  expect([a, b].map(floorOf)).toMatchObject(Array(2).fill({ ownRevision: 2, witness: "m3", witnessRevision: 12 }));
  // One member alone may merely lag.
  await cluster.stop(b);
  await cluster.clock.advance(10_000);
  expect(floorOf(a)).toBeUndefined();

  await start(cluster, intact, b);
  expect(await read(cluster, a, "order9")).toBe("paid");
  expect(a.running.conditions).toEqual([]);
  await cluster.stopAll();
});

test.each([6000, 6200])("a reverted quorum that has been idle for %d ms sees the intact disk at once", async (ms) => {
  const { cluster, a, b, intact } = await revertTwo();
  cluster.network.filter = () => false;
  // With the default election timeout, campaigns keep a member from becoming idle.
  const options = { electionTicks: 70, advancesInitialElection: false };
  for (const machine of [a, b]) await cluster.clock.run(cluster.begin(machine, options));
  await cluster.clock.advance(ms);
  await cluster.restart(intact);
  await cluster.clock.advance(150);
  await cluster.stop(intact);
  cluster.network.filter = () => true;
  await cluster.clock.advance(30_000);
  expect(cluster.leader()?.name).toBeUndefined();
  await cluster.stopAll();
});

test("the failover log outlives checkpoints and power losses, and comes with a snapshot", async () => {
  const cluster = await SimulatedCluster.start(3, {
    snapshotCount: 5,
    snapshotCatchUpEntries: 1,
    checkpointLogSize: 0,
  });
  for (let round = 0; round < 3; round++) {
    const leader = await cluster.untilLeader();
    for (let i = 0; i < 60; i++) await put(cluster, leader, "key", `${round} ${i}`);
    await cluster.clock.advance(3000);
    for (const machine of cluster.machines) cluster.crash(machine);
    await start(cluster, ...cluster.machines);
  }
  await cluster.healthy();
  await cluster.add("m4", true, cluster.leader()!);
  await cluster.ready();
  await untilEqual(cluster);
  expect(cluster.network.snapshotCount).toBeGreaterThan(0);
  const first = await failoverLogOf(cluster, cluster.machines[0]);
  expect(first.ranges.filter(({ digest }) => digest).length).toBe(4);
  expect(sharedIndex(first.ranges, first.ranges)).toBe(first.commit);
  for (const machine of cluster.machines) expect(await failoverLogOf(cluster, machine)).toEqual(first);
  await cluster.stopAll();
});
