import { create, toBinary } from "@bufbuild/protobuf";
import { afterEach, expect, spyOn, test } from "bun:test";
import { latin1, utf8 } from "../../../src/base/bytes.ts";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { InternalAuthenticateRequestSchema } from "../../../src/gen/etcdserverpb/raft_internal_pb.ts";
import { Watch } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { ANONYMOUS } from "../../../src/member/mod.ts";
import { Auth as KeelsonAuth } from "../../../src/gen/keelson/v1/auth_pb.ts";
import { Code, RpcError } from "../../../src/transport/rpc/call/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import type { ClusterClient } from "../../harness/cluster_client.ts";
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
  read,
  SHORT_LOG,
  start,
  startStopped,
  TTL_MS,
  useLongerThanTtl,
  VALID,
} from "./support.ts";

afterEach(() => cluster.stopAll());

test("a token that is used at one member stays valid at all, and then expires at all", async () => {
  const token = await start();
  await useLongerThanTtl(follower, token);
  await expectEverywhere(token, VALID);
  await cluster.clock.advance(TTL_MS);
  await expectEverywhere(token, INVALID);
});

test("an open watch or keep-alive stream keeps its token until it is closed", async () => {
  const tokens = [await start(), await logIn()];
  const requestUnion = { case: "createRequest", value: { key: KEY } } as const;
  const streams = [
    at(follower, `Bearer ${tokens[0]}`).stream(Watch.method.watch, { requestUnion }),
    at(follower, tokens[1]).stream(Lease.method.leaseKeepAlive, { ID: 1n }),
  ];
  await cluster.clock.advance(1.5 * TTL_MS);
  for (const token of tokens) await expectEverywhere(token, VALID);
  for (const stream of streams) stream.cancel(new RpcError(Code.CANCELED, "closed"));
  await cluster.clock.advance(TTL_MS);
  for (const token of tokens) await expectEverywhere(token, INVALID);
});

test.each([false, true])("tokens survive the kill of all members at once (checkpoint: %p)", async (hasCheckpoint) => {
  const unused = await start();
  const old = await logIn();
  await useLongerThanTtl(follower, old);
  await (await asRoot()).call(Auth.method.userAdd, { name: "bob", password: "bob" });
  const fresh = await logIn();
  await untilEqual(cluster);
  if (hasCheckpoint) await cluster.wait(Promise.all(cluster.machines.map(({ running }) => running.defragment())));
  cluster.machines.forEach(kill);
  await startStopped();
  await expectEverywhere(old, VALID);
  await expectEverywhere(fresh, VALID);
  await expectEverywhere(unused, INVALID);
});

test("a member that joins accepts the tokens in use, and revives none from the log", async () => {
  const unused = await start();
  const token = await logIn();
  await useLongerThanTtl(follower, token);
  await cluster.add("m4", false, leader);
  await cluster.ready();
  await expectEverywhere(token, VALID);
  await expectEverywhere(unused, INVALID);
});

const REVOCATIONS: Record<string, (root: ClusterClient, token: string) => Promise<unknown>> = {
  "setting the same password": (root) => root.call(Auth.method.userChangePassword, { name: "ann", password: "ann" }),
  "adding the user again": async (root) => {
    await root.call(Auth.method.userDelete, { name: "ann" });
    await root.call(Auth.method.userAdd, { name: "ann", password: "ann" });
  },
  "a logout": (_root, token) => at(leader, token).call(KeelsonAuth.method.logout),
  "enabling authentication again": async (root) => {
    await root.call(Auth.method.authDisable);
    await root.call(Auth.method.authEnable);
  },
};

for (const [name, revoke] of Object.entries(REVOCATIONS)) {
  test.each([["down", "log"], ["down", "snapshot"], ["cut off", "log"], ["cut off", "snapshot"]])(
    `${name} revokes a token at a member that is %s and returns by the %s`,
    async (absence, way) => {
      const token = await start(3, way === "snapshot" ? SHORT_LOG : {});
      await expectEverywhere(token, VALID);
      if (absence === "down") await cluster.stop(follower);
      else cluster.isolate(follower);
      await revoke(await asRoot(), token);
      const other = await logIn("root");
      if (way === "snapshot") await outrunLog();
      if (absence === "cut off") await read(follower, token);
      cluster.network.heal();
      await startStopped();
      await untilEqual(cluster);
      expect(cluster.network.snapshotCount > 0).toBe(way === "snapshot");
      await cluster.clock.advance(2500);
      await expectEverywhere(token, INVALID);
      await expectEverywhere(other, VALID);
    },
  );
}

test("a stream's token is valid at every moment of a snapshot that changes another user", async () => {
  const token = await start(3, SHORT_LOG);
  await untilEqual(cluster);
  const caller = await follower.running.facade.callerOf({ metadata: new Map([["token", token]]) } as never);
  cluster.isolate(follower);
  await (await asRoot()).call(Auth.method.userAdd, { name: "bob", password: "bob" });
  await outrunLog();
  const seen: unknown[] = [];
  const { namespaces } = follower.running.facade;
  spyOn(namespaces, "refresh").mockImplementation(() =>
    void seen.push(typeof caller !== "string" && caller.identify())
  );
  cluster.network.heal();
  await untilEqual(cluster);
  expect(cluster.network.snapshotCount).toBe(1);
  expect(seen[0]).toMatchObject({ username: "ann" });
});

/** Brings the follower back by a snapshot, before its streams. Returns a token that was issued while it was cut off. */
async function returnWithoutStreams(): Promise<string> {
  await start(3, SHORT_LOG);
  cluster.isolate(follower);
  const token = await logIn();
  await outrunLog();
  cluster.network.withoutStreams.add(follower.running.id);
  cluster.network.heal();
  await untilEqual(cluster);
  expect(cluster.network.snapshotCount).toBe(1);
  return token;
}

test("a member that returns by a snapshot waits for its streams before it judges a token", async () => {
  const token = await returnWithoutStreams();
  cluster.clock.after(2000, () => cluster.network.withoutStreams.clear());
  expect(await read(follower, token)).toBe(VALID);
});

test("if the streams stay down, it refuses the token after 3 s, so that the client logs in again", async () => {
  const token = await returnWithoutStreams();
  const startMs = cluster.clock.nowMs;
  expect(await read(follower, token)).toBe(INVALID);
  expect(cluster.clock.nowMs - startMs).toBeWithin(3000, 3500);
});

test("a member that is cut off does not call a token invalid that is in use elsewhere", async () => {
  const token = await start();
  await untilEqual(cluster);
  cluster.isolate(follower);
  await useLongerThanTtl(leader, token);
  const stream = at(leader, token).stream(Lease.method.leaseKeepAlive, { ID: 1n });
  expect(await read(follower, token)).toStartWith(`${Code.UNAVAILABLE} `);
  cluster.network.heal();
  expect(await read(follower, token)).toBe(VALID);
  stream.cancel(new RpcError(Code.CANCELED, "closed"));
});

test("the time for which a member is down counts, also if it returns with a longer TTL", async () => {
  const token = await start(1);
  await cluster.clock.advance(2000);
  kill(leader);
  await cluster.clock.advance(TTL_MS - 2000);
  await startStopped({ tokenTtlMs: 10 * TTL_MS });
  await expectEverywhere(token, INVALID);
});

test("a forced cluster begins without tokens, and its next start does not bring them back", async () => {
  const token = await start(1);
  for (const forcesNewCluster of [true, false]) {
    await (await asRoot()).call(KV.method.put, { key: KEY });
    kill(leader);
    await startStopped({ forcesNewCluster });
    await expectEverywhere(token, INVALID);
  }
});

test("a member that joins a forced cluster revives no token, and passwords still work", async () => {
  const token = await start(1, { tokenTtlMs: 10 * TTL_MS });
  // A forced start discards the last entry, whose commit is not on disk.
  await at(leader, token).call(KV.method.put, { key: KEY });
  const { revision } = leader.running.keyspace.auth;
  kill(leader);
  await startStopped({ forcesNewCluster: true });
  expect(leader.running.keyspace.auth.revision).toBe(revision + 2);
  await cluster.add("m2", false, leader);
  await cluster.ready();
  await cluster.clock.advance(2000);
  await expectEverywhere(token, INVALID);
  await expectEverywhere(await logIn(), VALID);
});

test("a member that joins after a migration revives no token that etcd has issued", async () => {
  await start(1);
  const schema = InternalAuthenticateRequestSchema;
  const login = toBinary(schema, create(schema, { name: "ann", simpleToken: "old" }));
  const token = `old.${leader.running.raftStatus.appliedIndex}`;
  await cluster.clockUntilSettled((done) =>
    leader.running.facade.propose(ANONYMOUS, RaftOperation.AUTHENTICATE, login, done)
  );
  await expectEverywhere(token, VALID);
  await cluster.clock.advance(TTL_MS);
  await cluster.add("m2", false, leader);
  await cluster.ready();
  await expectEverywhere(token, INVALID);
});

test.each([-3_600_000, 3_600_000])("a new token works at a member whose clock is off by %d ms", async (offsetMs) => {
  await start();
  await cluster.stop(follower);
  const clock = new Proxy(cluster.clock, {
    get: (real, name: "wallMs") =>
      name === "wallMs" ? () => real.wallMs() + offsetMs : real[name as "after"].bind(real),
  });
  await startStopped({ clock });
  const token = await logIn();
  await untilEqual(cluster);
  await expectEverywhere(token, VALID);
});

test("neither the file nor a peer's response holds anything that works as a token", async () => {
  const token = await start();
  await cluster.clock.advance(2000);
  const { body } = await cluster.ask(leader, { method: "POST", path: "/keelson/v1/tokens" });
  for (const text of [latin1(body), latin1(leader.disk.peek(FILE) as Uint8Array)]) {
    const [prefix, index] = token.split(".");
    const [[digest, username]] = JSON.parse(text.slice(8)).rows;
    expect(username).toBe("ann");
    expect(text).not.toContain(prefix);
    for (const shown of [digest, `${digest}.${index}`]) expect(await read(leader, shown)).toBe(INVALID);
  }
});

test("a damaged file costs only a login", async () => {
  const token = await start(1);
  await cluster.stop(leader);
  const file = await cluster.wait(leader.disk.open(FILE, { write: true }));
  await cluster.wait(file.write(utf8(latin1(leader.disk.peek(FILE) as Uint8Array).replace('"ann"', '"root"')), 0));
  await startStopped();
  await expectEverywhere(token, INVALID);
  await expectEverywhere(await logIn(), VALID);
});

test("the work of other members does not grow with invalid tokens", async () => {
  await start();
  await cluster.clock.advance(2000);
  const respond = spyOn(cluster.network.endpoints.get(leader.running.id)!.handler, "respond");
  let readCount = 0;
  cluster.network.filter = ({ type }) => (readCount += Number(type === MessageType.READ_INDEX), true);
  const fetchCount = () => respond.mock.calls.filter(([{ path }]) => path.endsWith("/tokens")).length;
  // Just after the regular fetches.
  await cluster.until(() => fetchCount() === 2);
  for (let i = 0; i < 20; i++) expect(await read(follower, i === 0 ? "forged" : `forged.${i % 5}`)).toBe(INVALID);
  expect(fetchCount()).toBe(2);
  // Tokens that may be newer than this member's log share one fetch.
  const results = await Promise.all(Array.from({ length: 20 }, (_, i) => read(follower, `forged.9999${i}`)));
  expect(new Set(results)).toEqual(new Set([INVALID]));
  expect([fetchCount(), readCount]).toEqual([3, 0]);
});

test("an idle cluster refuses an expired token without waiting for its next tick", async () => {
  const token = await start();
  await cluster.clock.advance(2 * TTL_MS);
  const startMs = cluster.clock.nowMs;
  await expectEverywhere(token, INVALID);
  expect(cluster.clock.nowMs - startMs).toBeLessThan(100);
});
