import { expect, test } from "bun:test";
import { create, toBinary } from "@bufbuild/protobuf";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { CompactionRequestSchema, RangeRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import type { Method } from "../../../src/transport/rpc/call/call.ts";
import { startStream, startUnary } from "../../../src/transport/rpc/call/local.ts";
import { ANONYMOUS, type CorruptionOptions } from "../../../src/member/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import type { Fault } from "../../harness/simulated_disk.ts";
import { beginPut, damage, type Put, put, startWithKeys, untilEqual, valueAt } from "../cluster_support.ts";
import { servicesOf } from "../../harness/services.ts";

const CHECKS: CorruptionOptions = { checksAtStart: false, intervalMs: 0, compactionIntervalMs: 1000 };

/** Starts three members that compare the hashes of their compactions. */
function startCluster(checks: Partial<CorruptionOptions> = {}): Promise<SimulatedCluster> {
  return startWithKeys({ ...CHECKS, ...checks }, 3);
}

/** Compacts, which makes every member hash its data. */
async function compact(cluster: SimulatedCluster): Promise<void> {
  const leader = await cluster.untilLeader();
  await put(cluster, leader, "compacted", "yes");
  const { keyspace: { store }, facade } = leader.running;
  const body = toBinary(CompactionRequestSchema, create(CompactionRequestSchema, { revision: BigInt(store.revision) }));
  const error = await cluster.clockUntilSettled<string | undefined>((settle) =>
    facade.propose(ANONYMOUS, RaftOperation.COMPACTION, body, (outcome, reason) => settle(reason ?? outcome?.error))
  );
  expect(error).toBeUndefined();
}

function alarms({ machines }: SimulatedCluster): bigint[] {
  return machines.flatMap(({ running }) => running.keyspace.alarms.list().map(({ memberId }) => memberId));
}

function isSound(machine: ClusterMember): boolean {
  return !machine.running.impairments.has("QUARANTINED") && valueAt(machine, "key2") === "value";
}

/** What a client of the member gets: an error's text, or "ok". */
async function get(cluster: SimulatedCluster, methods: readonly Method[]): Promise<string> {
  const range = methods.find(({ path }) => path === "/etcdserverpb.KV/Range");
  if (range?.kind !== "unary") throw new Error("there is no Range");
  const request = toBinary(RangeRequestSchema, create(RangeRequestSchema, { key: utf8("key2") }));
  return await cluster.wait(startUnary(range, request).response.then(() => "ok", ({ message }) => message));
}

test("a follower whose data differs serves nobody until it is rebuilt, and the others go on", async () => {
  const cluster = await startCluster();
  const [bad, good] = cluster.others(await cluster.untilLeader());
  const methods = servicesOf(bad.running, cluster.clock);
  const watch = methods.find(({ path }) => path === "/etcdserverpb.Watch/Watch");
  if (watch?.kind !== "bidi_streaming") throw new Error("there is no Watch");
  const end = startStream(watch, undefined).receive().catch(({ message }) => message);
  damage(bad);
  await compact(cluster);
  await cluster.until(() => bad.running.impairments.has("QUARANTINED"));
  expect(await get(cluster, methods)).toContain("keelson: this member's data differs");
  expect(await cluster.wait(end)).toContain("keelson: this member's data differs");
  expect(await put(cluster, good, "meanwhile", "yes")).toBe("done");
  await cluster.until(() => !bad.running.impairments.has("QUARANTINED"));
  expect(await get(cluster, methods)).toBe("ok");
  await untilEqual(cluster);
  expect([valueAt(bad, "key2"), valueAt(bad, "meanwhile")]).toEqual(["value", "yes"]);
  expect(bad.running.statistics.rebuildCount).toBe(1);
  expect(alarms(cluster)).toEqual([]);
  await cluster.stopAll();
});

test("a leader whose data differs hands over first, and leads no more until it is rebuilt", async () => {
  const cluster = await startCluster();
  const bad = await cluster.untilLeader();
  damage(bad);
  await compact(cluster);
  await cluster.until(() => bad.running.impairments.has("QUARANTINED"));
  await cluster.until(() => !bad.running.impairments.has("QUARANTINED"));
  expect(bad.running.isLeader).toBe(false);
  expect(isSound(bad)).toBe(true);
  await cluster.stopAll();
});

test("with a check at the start a sound member still starts, and the one that differs repairs itself", async () => {
  const cluster = await startCluster({ checksAtStart: true });
  const [bad, good] = cluster.others(await cluster.untilLeader());
  await cluster.stop(good);
  damage(bad);
  await cluster.restart(good);
  expect(good.running.impairments.has("QUARANTINED")).toBe(false);
  await cluster.ready();
  await compact(cluster);
  await cluster.until(() => bad.running.statistics.rebuildCount === 1 && isSound(bad));
  // The same holds if the damaged member restarts before the damage is detected.
  damage(good);
  await cluster.wait(good.running.defragment());
  await cluster.stop(good);
  await cluster.restart(good);
  await cluster.until(() => good.running.statistics.rebuildCount === 1 && isSound(good));
  await cluster.stopAll();
});

test("a member that hangs while it should send its database is not waited for", async () => {
  const cluster = await startCluster();
  const [bad] = cluster.others(await cluster.untilLeader());
  let hanging: bigint | undefined;
  for (const { running: { id } } of cluster.others(bad)) {
    const { handler } = cluster.network.endpoints.get(id)!;
    const answer = handler.respond.bind(handler);
    handler.respond = (question) => {
      if (question.path !== "/keelson/v1/database" || hanging !== undefined) return answer(question);
      hanging = id;
      return new Promise(() => {});
    };
  }
  damage(bad);
  await compact(cluster);
  await cluster.until(() => hanging !== undefined);
  cluster.network.isolate(hanging!, cluster.network.endpoints.keys());
  await cluster.clock.advance(60_000);
  cluster.network.heal();
  await cluster.until(() => isSound(bad));
  await cluster.stopAll();
});

test("the only voter leads on while its data is exchanged, and its leases go on", async () => {
  const cluster = await SimulatedCluster.start(1, { corruptionChecks: CHECKS, learnersMax: 2 });
  const [voter] = cluster.machines;
  await cluster.grant(voter, 7n, 60);
  for (let i = 0; i < 5; i++) await put(cluster, voter, `key${i}`, "value");
  for (const name of ["m2", "m3"]) await cluster.add(name, true, voter);
  await untilEqual(cluster);
  await cluster.until(() => voter.running.hasAgreed);
  damage(voter);
  await compact(cluster);
  await cluster.until(() => voter.running.statistics.rebuildCount === 1 && isSound(voter));
  expect(voter.running.isLeader).toBe(true);
  expect(await cluster.remainingTtl(voter, 7n)).toBeGreaterThan(50);
  await cluster.clock.advance(70_000);
  expect(await cluster.remainingTtl(voter, 7n)).toBeUndefined();
  await cluster.stopAll();
});

test("what is written while a member is rebuilt is in its data, too", async () => {
  const cluster = await startCluster();
  const leader = await cluster.untilLeader();
  const [bad] = cluster.others(leader);
  damage(bad);
  await compact(cluster);
  const puts: Put[] = [];
  await cluster.until(() => {
    puts.push(beginPut(leader, `more${puts.length}`, "value"));
    return puts.length > 50 && isSound(bad);
  });
  await cluster.until(() => puts.every(({ answer }) => answer !== undefined));
  await untilEqual(cluster);
  expect(puts.filter(({ key, answer }) => answer !== "done" || valueAt(bad, key) !== "value")).toEqual([]);
  await cluster.stopAll();
});

test("nobody talks a member into giving up data that is sound", async () => {
  const cluster = await startCluster();
  for (const machine of cluster.machines) {
    const { status, body } = await cluster.ask(machine, { method: "POST", path: "/keelson/v1/repair" });
    expect([status, utf8Text(body)]).toEqual([200, "accepted\n"]);
    expect(machine.running.statistics.quarantineCount).toBe(0);
  }
  await cluster.stopAll();
});

test("while one of three is away nobody can tell who of the others is right", async () => {
  const cluster = await startCluster();
  const leader = await cluster.untilLeader();
  const [bad, other] = cluster.others(leader);
  await cluster.stop(other);
  damage(bad);
  const { status } = await cluster.ask(bad, { method: "POST", path: "/keelson/v1/repair" });
  expect([status, bad.running.impairments.has("QUARANTINED")]).toEqual([503, false]);
  await cluster.stopAll();
});

test.each([[true, 1], [false, 0]])(
  "a member whose data differs a second time within an hour stays in quarantine (alarms: %p)",
  async (alarmsAtCompactions, alarmCount) => {
    const cluster = await startCluster({ alarmsAtCompactions });
    const leader = await cluster.untilLeader();
    const [bad] = cluster.others(leader);
    for (let count = 1; count <= 2; count++) {
      damage(bad);
      await compact(cluster);
      await cluster.until(() => bad.running.statistics.quarantineCount === count);
      if (count === 1) await cluster.until(() => isSound(bad));
    }
    await cluster.clock.advance(30_000);
    const ids = cluster.machines.map(() => bad.running.id);
    expect(alarms(cluster)).toEqual(alarmCount === 0 ? [] : ids);
    await cluster.stop(bad);
    await cluster.restart(bad);
    await cluster.clock.advance(30_000);
    expect([bad.running.quarantineAdvice !== undefined, bad.running.statistics.rebuildCount]).toEqual([true, 0]);
    expect(await put(cluster, leader, "key", "value")).toBe(alarmCount === 0 ? "done" : "corrupt" as never);
    await cluster.stopAll();
  },
);

test("a member that counts revisions ahead is found and repaired without a compaction", async () => {
  const cluster = await startCluster();
  const [bad] = cluster.others(await cluster.untilLeader());
  for (let i = 0; i < 5; i++) {
    const transaction = bad.running.keyspace.store.beginWrite();
    transaction.put(utf8("extra"), utf8("value"), 0n);
    transaction.commit();
  }
  await cluster.until(() => bad.running.statistics.rebuildCount === 1 && isSound(bad));
  expect(valueAt(bad, "extra")).toBeUndefined();
  await cluster.stopAll();
});

/** Three members, of which one is in quarantine and may not repair itself. */
async function startWithHeldMember(): Promise<{ cluster: SimulatedCluster; bad: ClusterMember }> {
  const cluster = await startCluster({ repairsItself: false, alarmsAtCompactions: false });
  const [bad] = cluster.others(await cluster.untilLeader());
  damage(bad);
  await cluster.wait(bad.running.defragment());
  await compact(cluster);
  await cluster.until(() => bad.running.impairments.has("QUARANTINED"));
  return { cluster, bad };
}

test("without self-repair a member stays in quarantine while the others serve, until it is switched on", async () => {
  const { cluster, bad } = await startWithHeldMember();
  await cluster.clock.advance(15_000);
  expect(bad.running.quarantineAdvice).toContain("--self-repair is off");
  expect(await put(cluster, await cluster.untilLeader(), "key", "value")).toBe("done");
  await cluster.stop(bad);
  await cluster.clock.run(cluster.begin(bad, { corruptionChecks: CHECKS }));
  await cluster.until(() => isSound(bad));
  await cluster.stopAll();
});

test("--force-new-cluster is refused in quarantine, and leaves the member as it was", async () => {
  const { cluster, bad } = await startWithHeldMember();
  await cluster.stop(bad);
  const failure = await cluster.clock.run(
    cluster.begin(bad, { forcesNewCluster: true }).catch((error) => error.message),
  );
  expect(failure).toContain("--force-new-cluster is refused: this member is in quarantine");
  await cluster.restart(bad);
  expect([bad.running.members.length, bad.running.impairments.has("QUARANTINED")]).toEqual([3, true]);
  await cluster.stopAll();
});

test("each repair keeps its own copy of the database, and none begins without a free name for it", async () => {
  const cluster = await startCluster();
  const [bad] = cluster.others(await cluster.untilLeader());
  const directory = "data/member/snap";
  const copies = async () =>
    (await cluster.wait(bad.disk.list(directory))).filter((name) => name.includes("diverged")).sort();
  const earlier = ["db.diverged", "db.diverged.2", "db.diverged.3", "db.diverged.4", "db.diverged.5"];
  for (const name of earlier) {
    await cluster.wait(
      bad.disk.open(`${directory}/${name}`, { write: true, create: true }).then((file) => file.close()),
    );
  }
  damage(bad);
  await compact(cluster);
  await cluster.clock.advance(15_000);
  expect([bad.running.impairments.has("QUARANTINED"), bad.running.statistics.rebuildCount]).toEqual([true, 0]);
  await cluster.wait(bad.disk.remove(`${directory}/db.diverged.3`));
  await cluster.until(() => isSound(bad));
  expect(await copies()).toEqual(earlier);
  const stats = await cluster.wait(Promise.all(earlier.map((name) => bad.disk.stat(`${directory}/${name}`))));
  expect(stats.map((stat) => stat!.size > 0)).toEqual([false, false, true, false, false]);
  await cluster.stopAll();
});

/** A repair takes about 40 disk operations. The test tries every fifth. */
test.each([0, 5, 10, 15, 20, 25, 30, 35])(
  "a loss of power before operation %d of its disk leaves a member that begins again, and ends with the right data",
  async (count) => {
    const cluster = await startCluster();
    const leader = await cluster.untilLeader();
    const [bad] = cluster.others(leader);
    let left = Infinity;
    const fault = (): Fault | undefined => left-- > 0 ? undefined : "crash-before";
    cluster.crash(bad, { seed: count, fault });
    await cluster.restart(bad);
    // The database is rewritten from the damaged state, so that a restart alone does not fix it.
    damage(bad);
    await cluster.wait(bad.running.defragment());
    await compact(cluster);
    left = count;
    await cluster.until(() => left < 0);
    cluster.crash(bad, { seed: count });
    await cluster.restart(bad);
    // The member may have crashed before it recorded its quarantine.
    if (!bad.running.impairments.has("QUARANTINED") && !isSound(bad)) await compact(cluster);
    // A request to the ended process must first time out.
    await cluster.until(() => isSound(bad), 200_000);
    await cluster.stop(bad);
    await cluster.restart(bad);
    expect(isSound(bad)).toBe(true);
    await cluster.stopAll();
  },
);
