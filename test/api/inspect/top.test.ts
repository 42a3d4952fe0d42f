import { expect, test } from "bun:test";
import { create, toBinary } from "@bufbuild/protobuf";
import { topOf } from "../../../src/api/inspect/top.ts";
import { latin1, utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Watch } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { Inspect, type Load, LoadKind, TopResponseSchema } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { instanceSubject, noFigures, subjectOfKeys } from "../../../src/member/mod.ts";
import { LoadWindow } from "../../../src/member/stats/load_meter.ts";
import { startStream, startUnary, type StreamMethod, type UnaryMethod } from "../../../src/transport/rpc/call/local.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { TestMember, TestStream } from "../../harness/member.ts";
import { servicesOf } from "../../harness/services.ts";
import { enableAccess, logIn } from "../../harness/users.ts";

const { top } = Inspect.method;

const nameOf = ({ kind, name }: Load) => `${latin1(name)}${kind === LoadKind.PREFIX ? "*" : ""}`;

/** The rows of one second in which `count` puts were made, each by the client and on the key that `callOf` gives. */
function rowsOf(count: number, callOf: (i: number) => [string, string]) {
  const window = new LoadWindow();
  let sampledCount = 0;
  for (let i = 0; i < count; i++) {
    const weight = window.smallCalls.next();
    if (weight === 0) continue;
    sampledCount++;
    const [client, key] = callOf(i);
    window.count(`u${client}`, [subjectOfKeys(utf8(key), undefined)], { ...noFigures(), writes: 1 }, weight);
  }
  return { ...create(TopResponseSchema, topOf([window.report(1)], 10)), sampledCount };
}

test("a hot key gets a row, and other load gets the prefix in which it is concentrated", () => {
  const keyOf = (i: number) =>
    i % 10 < 2
      ? "/registry/leases/kube-system/scheduler"
      : i % 10 < 7
      ? `/registry/pods/busy/pod-${i}`
      : `/registry/pods/team-${i}/pod`;
  const { keys, isEstimate } = rowsOf(1000, (i) => ["api", keyOf(i)]);
  expect(keys.map((row) => [nameOf(row), row.writes])).toEqual([
    ["/registry/pods/busy/*", 500],
    ["/registry/pods/*", 300],
    ["/registry/leases/kube-system/scheduler", 200],
  ]);
  expect(rowsOf(999, (i) => ["api", keyOf(i)]).isEstimate).toBe(false);
  expect(isEstimate).toBe(true);
});

test.each([
  ["session:", "session:*"],
  ["session_", "session_*"],
  ["/session-", "/session-*"],
  ["com.example.user.", "com.example.user.*"],
  ["tenant|cart|", "tenant|cart|*"],
  ["my-app/cache:user:", "my-app/cache:user:*"],
  ["my-app/pods/web-", "my-app/pods/*"],
])("many keys that begin with %j get the row %j", (start, name) => {
  const { keys } = rowsOf(900, (i) => ["api", i % 9 === 0 ? "hot" : `${start}${i}`]);
  expect(keys.map((row) => [nameOf(row), row.writes])).toEqual([[name, 800], ["hot", 100]]);
});

test("the calls with which an open console refreshes itself are no load", async () => {
  const member = await TestMember.start();
  const measured = member.stream(top, {});
  await member.clock.advance(100);
  await member.call(Inspect.method.whoAmI, {});
  await member.clock.advance(1900);
  expect((await measured.next())!.clients).toEqual([]);
});

test("of a million clients and keys a few thousand are kept, and the busy ones are estimated within a fifth", () => {
  const { clients, keys, total, isEstimate, sampledCount } = rowsOf(
    1e6,
    (i) => i % 4 === 0 ? ["busy", "hot"] : [`client-${i}`, `cold/${i}`],
  );
  expect([isEstimate, nameOf(clients[0]), keys.map(nameOf)]).toEqual([true, "busy", ["cold/*", "hot"]]);
  expect(sampledCount).toBeLessThan(6000);
  expect(total!.writes).toBeWithin(0.95e6, 1.05e6);
  expect(clients[0].writes).toBeWithin(200_000, 300_000);
});

test.each([10, 400])("%d idle watchers do not hide the writes, and the rows add up to the total", (watcherCount) => {
  const window = new LoadWindow();
  for (let i = 0; i < watcherCount; i++) {
    window.count(`uidle-${i}`, [`k/config/${i}`], { ...noFigures(), watchers: 1 }, 1);
  }
  for (let i = 0; i < 500; i++) window.count(`uwriter-${i}`, [`k/t/${i % 20}/${i}`], { ...noFigures(), writes: 1 }, 1);
  window.count("uwriter-rare", ["kflat"], { ...noFigures(), writes: 1 }, 1);
  const { clients, keys } = create(TopResponseSchema, topOf([window.report(1)], 10));
  expect(keys.map((row) => [nameOf(row), row.writes, row.watchers])).toEqual([
    ["/t/*", 500, 0],
    ["/config/*", 0, watcherCount],
    ["*", 1, 0],
  ]);
  expect(clients.filter((row) => nameOf(row).startsWith("writer"))).toHaveLength(5);
  expect(clients[10]).toMatchObject({ kind: LoadKind.OTHER_CLIENTS, writes: 496, watchers: watcherCount - 5 });
});

test("a hot key keeps its row while the rows of another column are merged", () => {
  const window = new LoadWindow();
  for (let i = 0; i < 10; i++) window.count("ua", [`k/config/${i}`], { ...noFigures(), watchers: 1 }, 1);
  for (let i = 0; i < 100; i++) window.count("ua", [`k/t/${i < 6 ? "hot" : i}`], { ...noFigures(), writes: 1 }, 1);
  const namesOf = (limit: number) => create(TopResponseSchema, topOf([window.report(1)], limit)).keys.map(nameOf);
  expect(namesOf(10)).toEqual(["/t/*", "/t/hot", "/config/*"]);
  expect(namesOf(1)).toEqual(["/t/*", "*"]);
});

test.each([
  ["a/b", "", "ka/b"],
  ["a/", "a0", "pa/"],
  ["a/page-2\0", "a0", "pa/"],
  ["\0", "\0", "p"],
  ["a", "\0", "p"],
  ["k".repeat(300), "", `p${"k".repeat(256)}`],
])("the range from %j to %j counts for %j", (key, rangeEnd, subject) => {
  expect<string>(subjectOfKeys(utf8(key), utf8(rangeEnd))).toBe(subject);
});

test("any member reports the load of all, and names a member that it has not heard", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [witness, other] = cluster.others(leader);
  const methodOf = ({ running }: ClusterMember, name: string) =>
    servicesOf(running, cluster.clock).find(({ path }) => path.endsWith(name));
  const call = startStream(methodOf(witness, "/Top") as StreamMethod, toBinary(top.input, create(top.input)));
  const stream = new TestStream(cluster.clock, call, top.input, top.output);
  const first = stream.receive();
  await cluster.wait(new Promise<void>((resolve) => cluster.clock.after(100, resolve)));
  const request = toBinary(KV.method.put.input, create(KV.method.put.input, { key: utf8("hot") }));
  for (const member of [leader, other, other, witness]) startUnary(methodOf(member, "/Put") as UnaryMethod, request);
  const response = (await cluster.wait(first))!;
  expect(response).toMatchObject({ memberCount: 3, unheardMembers: [], isEstimate: false });
  expect(response.keys.map((row) => [nameOf(row), row.writes])).toEqual([["hot", 2]]);

  await cluster.stop(other);
  await cluster.wait(stream.receive());
  expect((await cluster.wait(stream.receive()))!.unheardMembers).toEqual([other.name]);
});

test("only an administrator sees the load, in which a client is its user and a denied call is a refusal", async () => {
  const member = await TestMember.start();
  await enableAccess(member, { alice: [] });
  const [root, alice] = [await logIn(member, "root"), await logIn(member, "alice")];
  await expect(member.stream(top, {}, alice).next()).rejects.toThrow("permission denied");
  const measured = member.stream(top, {}, root);
  await expect(member.call(KV.method.put, { key: utf8("secret") }, alice)).rejects.toThrow("permission denied");
  await member.clock.advance(2000);
  const row = (await measured.next())!.clients.find(({ name }) => latin1(name) === "alice");
  expect(row).toMatchObject({ kind: LoadKind.USER, writes: 0.5, refusals: 0.5 });
});

test("the watchers of a long stream are sampled evenly", async () => {
  const member = await TestMember.start();
  const watching = member.stream(Watch.method.watch);
  for (let i = 0; i < 2000; i++) {
    const folder = i < 16 ? "config" : i % 2 === 0 ? "jobs" : "pods";
    watching.send({ requestUnion: { case: "createRequest", value: { key: utf8(`/${folder}/${i}`) } } });
    await watching.next();
  }
  const measured = member.stream(top, {});
  await member.clock.advance(2000);
  const { keys, total, isEstimate } = (await measured.next())!;
  expect([total!.watchers, isEstimate]).toEqual([2000, true]);
  for (const name of ["/jobs/*", "/pods/*"]) {
    expect(keys.find((row) => nameOf(row) === name)?.watchers).toBeWithin(950, 1050);
  }
});

test("the messages on streams that are older than the measurement are counted", async () => {
  const member = await TestMember.start();
  await member.call(Lease.method.leaseGrant, { ID: 1n, TTL: 60n });
  const renewing = member.stream(Lease.method.leaseKeepAlive);
  const watching = member.stream(Watch.method.watch);
  const measured = member.stream(top, {});
  await member.clock.advance(100);
  for (let i = 0; i < 10; i++) renewing.send({ ID: 1n });
  for (let i = 0; i < 4; i++) watching.send({ requestUnion: { case: "createRequest", value: { key: utf8("a") } } });
  await member.clock.advance(1900);
  const { total, keys } = (await measured.next())!;
  expect(total).toMatchObject({ writes: 5, reads: 2 });
  expect(keys.map((row) => [nameOf(row), row.reads])).toEqual([["a", 2]]);
});

test("the instances of a user are one client, unless they are split by address", () => {
  const window = new LoadWindow();
  const instances = [["a b", "10.0.0.1"], ["a b", "2001:db8::1"], ["", "2001:db8::1"], ["", "2001:db8::2"]];
  instances.forEach(([user, address], i) =>
    window.count(instanceSubject(user, address), [], { ...noFigures(), writes: 1 }, 4 - i)
  );
  const rowsOf = (isByAddress: boolean) => {
    const report = window.report(1, isByAddress);
    const { clients } = create(TopResponseSchema, topOf([report, report], 10));
    return clients.map(({ name, address, writes }) => [new TextDecoder().decode(name), address, writes]);
  };
  expect(rowsOf(false)).toEqual([["a b", "", 14], ["2001:db8:0:0::", "", 6]]);
  expect(rowsOf(true)).toEqual([
    ["a b", "10.0.0.1", 8],
    ["a b", "2001:db8::1", 6],
    ["2001:db8::1", "", 4],
    ["2001:db8::2", "", 2],
  ]);
});

test("every member splits its load by address on request", async () => {
  const cluster = await SimulatedCluster.start(2);
  const leader = await cluster.untilLeader();
  const [other] = cluster.others(leader);
  const asked = [false, true].map((isByAddress) => leader.running.loadOf(other.running.id, isByAddress));
  expect((await cluster.wait(Promise.all(asked))).map((report) => report?.isByAddress)).toEqual([false, true]);
});
