import { expect, test } from "bun:test";
import { latin1, utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Inspect, type SlowCall } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { startUnary, type UnaryMethod } from "../../../src/transport/rpc/call/local.ts";
import { type Shown, TestMember } from "../../harness/member.ts";
import { enableAccess, logIn } from "../../harness/users.ts";
import { wholeMessage } from "../../harness/whole_message.ts";

const { slowCalls } = Inspect.method;

/** Every call is a slow one. */
const startSlow = () => TestMember.start({ warningUnaryMs: -1 });

function line({ method, key, rangeEnd, user }: SlowCall): string {
  const name = method.split("/").at(-1);
  return [name, latin1(key), latin1(rangeEnd), user].join(" ").trim();
}

async function lines(member: TestMember, count: number, shown?: Shown): Promise<string[]> {
  const stream = member.stream(slowCalls, {}, shown);
  const seen: string[] = [];
  for (let i = 0; i < count; i++) seen.push(line((await stream.next())!));
  return seen;
}

test("slow calls are told with the keys that they name, those of transactions too, and then each new one", async () => {
  const member = await startSlow();
  const key = utf8("a/1");
  await member.call(KV.method.put, { key, value: new Uint8Array(1000) });
  await member.call(KV.method.range, { key, rangeEnd: utf8("a/9") });
  await member.call(KV.method.txn, {
    compare: [{ key: utf8("b"), targetUnion: { case: "version", value: 0n } }],
    success: [{ request: { case: "requestPut", value: { key: utf8("c"), value: new Uint8Array(1000) } } }],
  });
  await member.call(KV.method.txn, {
    success: [{ request: { case: "requestPut", value: { key: utf8("c"), value: new Uint8Array(1000) } } }],
  });
  await member.call(KV.method.range, { key: utf8("long".repeat(100)) });
  const stream = member.stream(slowCalls, {});
  const seen: SlowCall[] = [];
  for (let i = 0; i < 5; i++) seen.push((await stream.next())!);
  expect(seen.map(line)).toEqual(["Put a/1", "Range a/1 a/9", "Txn b", "Txn c", "Range"]);
  expect(seen[0]).toMatchObject({ code: 0, requestSize: 1008n, phases: expect.objectContaining({ quorumMs: 0 }) });
  expect(seen[1].phases).toMatchObject({ queueMs: 0, diskMs: 0, sendingMs: 0 });
  const next = stream.next();
  await member.call(KV.method.deleteRange, { key: utf8("d") });
  expect(line((await next)!)).toBe("DeleteRange d");
  await member.stop();
});

test("a certificate without a name shows nobody else's calls that have no user", async () => {
  const member = await TestMember.start({ warningUnaryMs: -1, member: { certificateUser: () => "" } });
  await member.call(KV.method.put, { key: utf8("secret") });
  await enableAccess(member, { alice: ["rw a"] });
  let told = "nothing";
  void member.stream(slowCalls, {}, { certificate: new Uint8Array(1) }).next().then(
    (call) => told = line(call!),
    () => {},
  );
  // Each of these takes many turns.
  for (const key of ["a", "a"]) await member.call(KV.method.put, { key: utf8(key) }, await logIn(member, "alice"));
  expect(told).toBe("nothing");
  await member.stop();
});

test("users are told of their own slow calls, and of those about keys that they may read", async () => {
  const member = await startSlow();
  await enableAccess(member, { alice: ["r a-c"], bob: ["rw a-z"] });
  const [alice, bob, root] = [await logIn(member, "alice"), await logIn(member, "bob"), await logIn(member, "root")];
  await member.call(KV.method.put, { key: utf8("a") }, bob);
  await member.call(KV.method.put, { key: utf8("x") }, bob);
  await member.call(KV.method.range, { key: utf8("a"), rangeEnd: utf8("d") }, bob);
  await member.errorOf(KV.method.put, { key: utf8("x") }, alice);
  await member.call(Maintenance.method.status, {}, root);
  await member.call(KV.method.put, { key: utf8("b") }, root);
  expect(await lines(member, 3, alice)).toEqual(["Put a  bob", "Put x  alice", "Put b  root"]);
  const all = await lines(member, 20, root);
  expect(all.slice(-6)).toEqual([
    "Put a  bob",
    "Put x  bob",
    "Range a d bob",
    "Put x  alice",
    "Status   root",
    "Put b  root",
  ]);
  await member.stop();
});

test("a read whose client takes its time is slow, and its phases say that the time went into sending", async () => {
  const member = await TestMember.start({ warningUnaryMs: 300 });
  const key = utf8("a");
  await member.call(KV.method.put, { key, value: new Uint8Array(500_000) });
  const range = member.methods.get("/etcdserverpb.KV/Range") as UnaryMethod;
  const body = await member.clock.run(startUnary(range, Uint8Array.of(0x0a, 1, ...key)).response);
  await member.clock.advance(2000);
  wholeMessage(body);
  const seen = await member.stream(slowCalls, {}).next();
  expect(seen).toMatchObject({
    key,
    durationMs: 2000,
    phases: expect.objectContaining({ applyMs: 0, sendingMs: 2000 }),
  });
});

test("a write whose response is a message object has its phases, also if it fails", async () => {
  const member = await startSlow();
  await member.call(Lease.method.leaseGrant, { ID: 1n, TTL: 60n });
  await member.errorOf(Lease.method.leaseGrant, { ID: 1n, TTL: 60n });
  const stream = member.stream(slowCalls, {});
  expect(await stream.next()).toMatchObject({ code: 0, phases: { quorumMs: 0 } });
  expect(await stream.next()).toMatchObject({ code: 9, phases: { quorumMs: 0 } });
  await member.stop();
});
