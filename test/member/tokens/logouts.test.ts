import { afterEach, expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Cluster } from "../../../src/gen/etcdserverpb/cluster_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { Auth as KeelsonAuth } from "../../../src/gen/keelson/v1/auth_pb.ts";
import { Watch as PageWatch } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { Lock } from "../../../src/gen/v3lockpb/lock_pb.ts";
import { OpenCalls } from "../../../src/member/tokens/open_calls.ts";
import type { ClusterMember } from "../../harness/cluster.ts";
import { untilEqual } from "../cluster_support.ts";
import {
  asRoot,
  at,
  cluster,
  expectEverywhere,
  FILE,
  follower,
  INVALID,
  KEY,
  kill,
  leader,
  logIn,
  outrunLog,
  SHORT_LOG,
  start,
  startStopped,
  TTL_MS,
  useLongerThanTtl,
  VALID,
} from "./support.ts";

afterEach(() => cluster.stopAll());

const logOut = (token: string | undefined, machine = leader) => at(machine, token).errorOf(KeelsonAuth.method.logout);

/** Opens a watch. The result says how it has ended so far. */
async function watch(machine: ClusterMember, token: string): Promise<{ end: string }> {
  const client = at(machine, token);
  const state = { end: "open" };
  const stream = client.stream(Watch.method.watch, { requestUnion: { case: "createRequest", value: { key: KEY } } });
  await cluster.wait(stream.receive());
  void client.endOf(stream).then((end) => state.end = end);
  return state;
}

test("a logout ends one token and its streams at every member before it returns", async () => {
  const token = await start();
  const other = await logIn();
  const ended = [await watch(leader, token), await watch(follower, `Bearer ${token}`)];
  const kept = await watch(leader, other);
  expect(await logOut(token, cluster.others(leader)[1])).toBe(VALID);
  expect([...ended, kept].map(({ end }) => end)).toEqual([INVALID, INVALID, "open"]);
  await expectEverywhere(token, INVALID);
  await expectEverywhere(other, VALID);
  expect(await logOut(token)).toBe(INVALID);
  expect(leader.running.facade.usage.tokenCount).toBe(1);
});

test("a logout ends a page's stream to which its token has only added a watcher", async () => {
  const token = await start();
  const streamId = new Uint8Array(16);
  const client = at(leader, await logIn());
  const stream = client.stream(PageWatch.method.watch, { streamId, creates: [{ key: KEY }] });
  await cluster.wait(stream.receive());
  const change = { streamId, memberId: leader.running.id, sequence: 1n, creates: [{ key: KEY }] };
  await at(leader, token).call(PageWatch.method.change, change);
  await logOut(token);
  expect(await cluster.wait(client.endOf(stream))).toBe(INVALID);
});

test.each(["lags", "is cut off"])(
  "a follower that %s during a logout executes no write for its token",
  async (state) => {
    const token = await start();
    await at(follower, token).call(KV.method.put, { key: KEY });
    cluster.network.filter = ({ type, to }) => type !== MessageType.APPEND || to !== follower.running.id;
    if (state === "is cut off") cluster.isolate(follower);
    expect(await logOut(token)).toBe(VALID);
    const client = at(follower, token);
    const calls = [
      client.begin(KV.method.put, { key: KEY }),
      client.begin(Lease.method.leaseGrant, { TTL: 60n }),
      client.begin(KV.method.compact, { revision: 1n }),
      client.begin(Auth.method.roleAdd, { name: "late" }),
      client.begin(Cluster.method.memberAdd, { peerURLs: ["http://late:2380"], isLearner: true }),
      client.begin(Maintenance.method.downgrade, { action: 1, version: "3.6" }),
    ];
    await cluster.clock.advance(500);
    cluster.network.heal();
    cluster.network.filter = () => true;
    expect(await cluster.wait(Promise.all(calls.map(({ result }) => result)))).toEqual(calls.map(() => INVALID));
  },
);

test("a logout ends a stream that has outlived its token's row at its member", async () => {
  const token = await start();
  const stream = await watch(follower, token);
  // A paused member does not renew the tokens of its streams either.
  using _paused = spyOn(OpenCalls.prototype, "all").mockReturnValue([]);
  cluster.isolate(follower);
  await useLongerThanTtl(leader, token);
  expect([await logOut(token), follower.running.facade.usage.tokenCount]).toEqual([VALID, 0]);
  cluster.network.heal();
  await untilEqual(cluster);
  expect(stream.end).toBe(INVALID);
});

test("writes for a token need no read, however seldom they come", async () => {
  const token = await start();
  let readCount = 0;
  cluster.network.filter = ({ type }) => (readCount += Number(type === MessageType.READ_INDEX), true);
  for (const pauseMs of [2100, 3300, 4700]) {
    await cluster.clock.advance(pauseMs);
    await at(follower, token).call(KV.method.put, { key: KEY });
  }
  expect(readCount).toBe(0);
});

test("a snapshot ends the streams of the tokens that were logged out in it, and no others", async () => {
  const token = await start(3, SHORT_LOG);
  const other = await logIn();
  const watches = [await watch(follower, token), await watch(follower, other)];
  cluster.isolate(follower);
  await logOut(token);
  await (await asRoot()).call(Auth.method.roleAdd, { name: "unrelated" });
  await outrunLog();
  cluster.network.heal();
  await untilEqual(cluster);
  await cluster.clock.advance(100);
  expect([cluster.network.snapshotCount, ...watches.map(({ end }) => end)]).toEqual([
    1,
    expect.stringMatching(/^14 .*watch again/),
    "open",
  ]);
  await expectEverywhere(token, INVALID);
});

test("a logout is repeated if a change of leader and a snapshot hide whether it was applied", async () => {
  const token = await start(3, SHORT_LOG);
  const third = cluster.others(leader)[1];
  await at(follower, token).call(KV.method.put, { key: KEY });
  let lostCount = 0;
  cluster.network.filter = ({ type }) => type !== MessageType.PROPOSAL || lostCount++ > 0;
  const { result } = at(follower, token).begin(KeelsonAuth.method.logout, {});
  await cluster.until(() => lostCount > 0, 1000);
  cluster.network.filter = ({ type, to }) => to !== follower.running.id || type === MessageType.HEARTBEAT;
  await outrunLog();
  await cluster.clockUntilSettled((settle) => leader.running.moveLeader(third.running.id, settle));
  cluster.network.filter = () => true;
  expect([await cluster.wait(result), cluster.network.snapshotCount]).toEqual(["done", 1]);
  await expectEverywhere(token, INVALID);
});

test("an old token file revives no token that was logged out before the last checkpoint", async () => {
  const token = await start(1);
  await cluster.clock.advance(2000);
  const old = leader.disk.peek(FILE) as Uint8Array;
  await logOut(token);
  await cluster.wait(leader.running.defragment());
  kill(leader);
  const file = await cluster.wait(leader.disk.open(FILE, { write: true }));
  await cluster.wait(file.write(old, 0));
  await startStopped();
  await expectEverywhere(token, INVALID);
});

test("the other tokens survive a logout, a checkpoint and the kill of all members", async () => {
  const token = await start();
  const other = await logIn();
  // The token files are written before the logout, so only the logout makes them outdated.
  await cluster.clock.advance(2000);
  await logOut(token);
  await cluster.wait(Promise.all(cluster.machines.map(({ running }) => running.defragment())));
  cluster.machines.forEach(kill);
  await startStopped();
  await expectEverywhere(token, INVALID);
  await expectEverywhere(other, VALID);
});

test("beside an older program a logout fails and ends nothing, and it succeeds after the upgrade", async () => {
  await start();
  cluster.network.withoutFences.add(follower.running.id);
  const token = await logIn();
  expect(await logOut(token)).toStartWith(
    `9 keelson: the token was not ended, because member ${follower.running.id.toString(16)}`,
  );
  await expectEverywhere(token, VALID);
  cluster.network.withoutFences.clear();
  expect(await logOut(token)).toBe(VALID);
  await expectEverywhere(token, INVALID);
});

test("a peer of unknown release prevents the logout only of a token that an older program would accept", async () => {
  const hashed = await start();
  const { id } = follower.running;
  const { withoutFences, ofUnknownRelease } = cluster.network;
  withoutFences.add(id);
  const plain = await logIn();
  withoutFences.clear();
  ofUnknownRelease.add(id);
  cluster.isolate(follower);
  expect(await logOut(plain)).toStartWith(`9 keelson: the token was not ended, because member ${id.toString(16)}`);
  expect(await logOut(hashed)).toBe(VALID);

  ofUnknownRelease.clear();
  cluster.network.heal();
  await untilEqual(cluster);
  await expectEverywhere(hashed, INVALID);
  await expectEverywhere(plain, VALID);
  expect(await logOut(plain)).toBe(VALID);
  await expectEverywhere(plain, INVALID);
});

test("a logout fails without a login", async () => {
  const token = await start(1);
  expect(await logOut(undefined)).toBe("3 etcdserver: user name is empty");
  await at(leader, token).call(Auth.method.authDisable);
  expect(await logOut(token)).toBe("9 etcdserver: authentication is not enabled");
});

test("a call that waits for a lock keeps its token, and leaves the queue even after a logout", async () => {
  const token = await start(1);
  const name = utf8("lock");
  for (const ID of [1n, 2n]) await at(leader, token).call(Lease.method.leaseGrant, { ID, TTL: 1000n });
  await (await asRoot()).call(Lock.method.lock, { name, lease: 1n });
  const waiting = at(leader, token).begin(Lock.method.lock, { name, lease: 2n });
  await cluster.clock.advance(2 * TTL_MS);
  expect(await logOut(token)).toBe(VALID);
  waiting.cancel();
  await cluster.clock.advance(100);
  expect((await (await asRoot()).call(KV.method.range, { key: utf8("lock/2") })).count).toBe(0n);
});
