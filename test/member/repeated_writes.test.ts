/** A member proposes a write again if it knows that the write had no effect, and only then. */
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { type Message, MessageType } from "../../src/cluster/raft/mod.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { KV, PutRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Namespaces } from "../../src/gen/keelson/v1/namespace_pb.ts";
import { Lock } from "../../src/gen/v3lockpb/lock_pb.ts";
import { INBOX_SIZE_MAX } from "../../src/replication/inbox.ts";
import { PROPOSALS_SIZE_MAX } from "../../src/member/loop/requests.ts";
import { ANONYMOUS, type Caller } from "../../src/member/mod.ts";
import { decodeRaftRequest, RaftOperation } from "../../src/transport/wire/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../harness/cluster.ts";
import { ClusterClient } from "../harness/cluster_client.ts";
import { enableAccess, permissionOf } from "../harness/users.ts";
import { put, untilEqual, valueAt } from "./cluster_support.ts";

const { APPEND, PROPOSAL, TIMEOUT_NOW } = MessageType;
const QUOTA = 1_000_000;
const UNKNOWN = "14 etcdserver: request timed out, possibly due to previous leader failure";

let cluster: SimulatedCluster;
let leader: ClusterMember;
let follower: ClusterMember;
let third: ClusterMember;
let client: ClusterClient;

beforeEach(async () => {
  cluster = await SimulatedCluster.start(3, {
    snapshotCatchUpEntries: 10,
    snapshotCount: 20,
    checkpointLogSize: 1024,
    quotaBackendBytes: QUOTA,
  });
  leader = await cluster.untilLeader();
  [follower, third] = cluster.others(leader);
  client = new ClusterClient(cluster, follower);
});
afterEach(() => cluster.stopAll());

const write = (key: string, through = client) => through.begin(KV.method.put, { key: utf8(key) });
const results = (...calls: { result: Promise<string> }[]) =>
  cluster.wait(Promise.all(calls.map(({ result }) => result)));
const moveLeader = (from: ClusterMember, to: ClusterMember) =>
  cluster.clockUntilSettled((settle) => from.running.moveLeader(to.running.id, settle));

/** Proposes a put at the follower, without the API's `prepareWrite`. */
function propose(caller: Caller, request: MessageInitShape<typeof PutRequestSchema>): Promise<unknown> {
  const body = toBinary(PutRequestSchema, create(PutRequestSchema, request));
  return new Promise((resolve) => follower.running.facade.propose(caller, RaftOperation.PUT, body, resolve));
}

/** The key of each revision, as the follower has applied them. */
function history(): string[] {
  const { store } = follower.running.keyspace;
  const keys: string[] = [];
  for (let row = store.rowAtOrAfter(1); row < store.endRow; row++) keys.push(utf8Text(store.key(row)));
  return keys;
}

/** Takes matching messages out of the network until the result is called, which returns them. */
function intercept(matches: (message: Message) => boolean): () => Message[] {
  const taken: Message[] = [];
  cluster.network.filter = (message) => !matches(message) || !taken.push(message);
  return () => (cluster.network.filter = () => true, taken);
}

function deliver(messages: readonly Message[]): void {
  for (const message of messages) cluster.network.endpoints.get(message.to)!.handler.receive(message);
}

/** Commits an entry so large that a Raft message holds only one of its size. */
async function addLargeRole(root: ClusterClient, name: string) {
  await root.call(Auth.method.roleAdd, { name });
  await root.call(Auth.method.roleGrantPermission, { name, perm: { key: utf8(name.repeat(QUOTA)) } });
}

describe("while the leader stays in office", () => {
  beforeEach(() => cluster.clock.advance(200));

  test("writes that a broken connection has lost are applied once, in their order and before newer ones", async () => {
    cluster.network.cut(follower.running.id, leader.running.id);
    const lost = [write("a"), write("b")];
    await cluster.clock.advance(400);
    cluster.network.heal();
    const startMs = cluster.clock.nowMs;
    expect([await results(...lost, write("c")), history()]).toEqual([["done", "done", "done"], ["a", "b", "c"]]);
    expect(cluster.clock.nowMs - startMs).toBeLessThan(250);
  });

  test("a write that arrives after its repetition is not applied again", async () => {
    const release = intercept(({ type }) => type === PROPOSAL);
    const call = write("a");
    await cluster.clock.advance(50);
    const delayed = release();
    expect(await results(call)).toEqual(["done"]);
    deliver(delayed);
    await results(write("b"));
    expect([delayed.length, history()]).toEqual([1, ["a", "b"]]);
  });

  test("a write that arrives just before its barrier is not repeated", async () => {
    const release = intercept(({ type }) => type === PROPOSAL);
    const call = write("a");
    await cluster.clock.advance(1300);
    const delayed = release();
    deliver(delayed);
    await results(call, write("b"));
    expect([delayed.length, history(), follower.running.statistics.repeatedProposalCount]).toEqual([2, ["a", "b"], 0]);
  });

  test("a barrier is an empty transaction, which needs neither a user nor space, and creates no revision", async () => {
    await cluster.wait(propose(ANONYMOUS, { key: utf8("a"), value: new Uint8Array(QUOTA) }));
    await enableAccess(client as never, {});
    client.token = (await client.call(Auth.method.authenticate, { name: "root", password: "root" })).token;
    const release = intercept(({ type }) => type === PROPOSAL);
    const call = client.begin(Auth.method.roleAdd, { name: "new" });
    await cluster.clock.advance(1300);
    const [, barrier] = release();
    const { keyspace, statistics } = leader.running;
    expect(decodeRaftRequest(barrier.entries[0].data)).toMatchObject({
      operation: RaftOperation.TXN,
      body: { length: 0 },
    });
    deliver([barrier]);
    expect([await results(call), keyspace.alarms.isEmpty, keyspace.store.revision]).toEqual([["done"], false, 2]);
    expect(statistics.applySeconds.of(RaftOperation.TXN)?.count).toBe(1);
  });

  test("a write that the leader holds during a transfer is not appended after its barrier", async () => {
    const release = intercept(({ type }) => type === TIMEOUT_NOW || type === PROPOSAL);
    const call = write("a");
    await cluster.clock.advance(1300);
    leader.running.moveLeader(third.running.id, () => {});
    const [attempt, barrier] = release().filter(({ type }) => type === PROPOSAL);
    intercept(({ type }) => type === TIMEOUT_NOW);
    deliver([barrier, attempt]);
    await results(call);
    await results(write("b"));
    expect(history()).toEqual(["a", "b"]);
  });

  test("writes survive the loss of all peers for four seconds", async () => {
    const before = write("a");
    cluster.isolate(follower);
    await cluster.clock.advance(3000);
    const during = write("b");
    await cluster.clock.advance(1000);
    cluster.network.heal();
    expect([await results(before, during), history()]).toEqual([["done", "done"], ["a", "b"]]);
  });

  test("a connection that breaks while no leader is known holds back newer writes too", async () => {
    const { id, raftTerm } = follower.running;
    intercept(({ from, to }) => from === id || to === id);
    const lost = write("a");
    await cluster.until(() => follower.running.raftStatus.leader === 0n);
    cluster.network.endpoints.get(id)!.handler.reportUnreachable(leader.running.id);
    const release = intercept(({ type }) => type === PROPOSAL);
    await cluster.until(() => follower.running.raftStatus.leader !== 0n);
    const later = write("b");
    await cluster.clock.advance(20);
    deliver(release());
    expect([await results(lost, later), history()]).toEqual([["done", "done"], ["a", "b"]]);
    expect(follower.running.raftTerm).toBe(raftTerm);
  });

  test("a connection that breaks while the leader seems to ignore fences holds back newer writes too", async () => {
    const release = intercept(({ type }) => type === PROPOSAL);
    const lost = write("a");
    await cluster.clock.advance(20);
    release();
    cluster.network.withoutFences.add(leader.running.id);
    cluster.network.endpoints.get(follower.running.id)!.handler.reportUnreachable(leader.running.id);
    await cluster.clock.advance(20);
    cluster.network.withoutFences.delete(leader.running.id);
    expect([await results(write("b"), lost), history()]).toEqual([["done", "done"], ["a", "b"]]);
  });

  test("a write that is lost before the new leader's first heartbeat is repeated in its order", async () => {
    const release = intercept(({ type }) => type === MessageType.HEARTBEAT);
    await moveLeader(leader, third);
    await results(write("a"));
    cluster.network.cut(follower.running.id, third.running.id);
    const lost = write("b");
    await cluster.clock.advance(20);
    cluster.network.heal();
    release();
    expect([await results(write("c"), lost), history()]).toEqual([["done", "done"], ["a", "b", "c"]]);
  });

  test("slow commits bring barriers, but no write waits for those", async () => {
    cluster.network.filter = (message) =>
      message.type !== MessageType.APPEND_RESPONSE || !cluster.clock.after(4000, () => deliver([message]));
    const calls = [];
    for (let i = 0; i < 10; i++) calls.push(write(`${i}`)), await cluster.clock.advance(500);
    expect(await cluster.wait(results(...calls), 3700)).toEqual(Array(10).fill("done"));
    expect(history()).toHaveLength(10);
  });

  test("a write that has waited behind a barrier sees all that was committed meanwhile", async () => {
    cluster.network.cut(leader.running.id, follower.running.id);
    void propose(ANONYMOUS, { key: utf8("first") });
    await cluster.until(() => valueAt(leader, "first") !== undefined);
    cluster.network.endpoints.get(follower.running.id)!.handler.reportUnreachable(leader.running.id);
    await cluster.clock.advance(10);
    const call = write("a");
    const root = new ClusterClient(cluster, leader);
    for (const name of ["r", "s"]) await addLargeRole(root, name);
    await root.call(Namespaces.method.create, { name: utf8("acme"), prefix: utf8("a"), limits: { readOnly: true } });
    cluster.network.filter = (message) => message.type !== APPEND || !cluster.clock.after(50, () => deliver([message]));
    cluster.network.heal();
    expect(await results(call)).toEqual([expect.stringContaining("is read-only")]);
  });

  test("a write is not repeated with a token that has expired meanwhile", async () => {
    let isExpired = false;
    const caller: Caller = {
      ...ANONYMOUS,
      proof: "jwt",
      identify: () => isExpired ? "invalid_auth_token" : ANONYMOUS.identify(),
    };
    const release = intercept(({ type }) => type === PROPOSAL);
    const outcome = propose(caller, { key: utf8("a") });
    await cluster.clock.advance(50);
    isExpired = true;
    release();
    expect([await cluster.wait(outcome), history()]).toMatchObject([{ error: "invalid_auth_token" }, []]);
  });

  test("a leader that ignores fences gets no barrier and no second attempt", async () => {
    cluster.network.withoutFences.add(leader.running.id);
    let proposalCount = 0;
    cluster.network.filter = (message) => message.type !== PROPOSAL || ++proposalCount < 0;
    expect([await results(write("a")), proposalCount]).toEqual([["14 etcdserver: request timed out"], 1]);
  });

  test("a write that may be in a snapshot is not repeated after its barrier", async () => {
    const release = intercept(({ to, type }) => to === follower.running.id && type !== MessageType.HEARTBEAT);
    const call = write("a");
    for (let i = 0; i < 150; i++) await put(cluster, leader, "other", "value");
    release();
    expect(await results(call)).toEqual(["14 etcdserver: request timed out, possibly due to connection lost"]);
    await untilEqual(cluster);
    expect([history().filter((key) => key === "a"), cluster.network.snapshotCount]).toEqual([["a"], 1]);
  });

  test("a write that had to wait for a leader is dropped if its caller has gone", async () => {
    cluster.isolate(follower);
    await cluster.until(() => follower.running.raftStatus.leader === 0n);
    const call = { isClosed: false };
    const body = toBinary(PutRequestSchema, create(PutRequestSchema, { key: utf8("a") }));
    const settled = new Promise((resolve) =>
      follower.running.facade.propose(ANONYMOUS, RaftOperation.PUT, body, (_, error) => resolve(error), undefined, call)
    );
    await cluster.clock.advance(500);
    call.isClosed = true;
    cluster.network.heal();
    expect([await cluster.wait(settled), history()]).toEqual(["not_taken", []]);
  });
});

describe("a repeated write passes the checks of its namespace again", () => {
  /** Loses the calls with their leader, and runs `change` at the next one before the follower hears of that. */
  async function repeatAfter(
    change: (root: ClusterClient) => Promise<unknown>,
    begin: () => { result: Promise<string> }[],
  ) {
    cluster.isolate(follower);
    const calls = begin();
    await cluster.clock.advance(20);
    await moveLeader(leader, third);
    await change(new ClusterClient(cluster, third));
    cluster.network.heal();
    return await results(...calls);
  }
  const namespace = { name: utf8("acme"), prefix: utf8("a") };

  test("puts, deletes and transactions are refused in one that has become read-only", async () => {
    const errors = await repeatAfter(
      (root) => root.call(Namespaces.method.create, { ...namespace, limits: { readOnly: true } }),
      () => [
        write("a"),
        client.begin(KV.method.deleteRange, { key: utf8("a") }),
        client.begin(KV.method.txn, { success: [{ request: { case: "requestPut", value: { key: utf8("a") } } }] }),
        write("b"),
      ],
    );
    expect(errors).toEqual([...Array(3).fill(expect.stringContaining("is read-only")), "done"]);
    expect(history()).not.toContain("a");
  });

  test("it counts against the limits only once", async () => {
    await client.call(Namespaces.method.create, { ...namespace, limits: { keys: 2n, requestsPerSecond: 2n } });
    expect(await repeatAfter(() => Promise.resolve(), () => [write("a1"), write("a2")])).toEqual(["done", "done"]);
  });

  test.each([1, 2])("it leaves nothing reserved, with %d lost attempts", async (count) => {
    await client.call(Namespaces.method.create, { ...namespace, limits: { keys: 2n } });
    await cluster.clock.advance(200);
    let lostCount = 0;
    intercept(({ type, entries }) =>
      type === PROPOSAL && decodeRaftRequest(entries[0].data).operation === RaftOperation.PUT && ++lostCount <= count
    );
    expect([await results(write("a1")), follower.running.statistics.repeatedProposalCount]).toEqual([["done"], count]);
    expect(await results(write("a2"))).toEqual(["done"]);
  });
});

describe("after a failover", () => {
  test("lost writes are applied once, in their order and before newer ones", async () => {
    cluster.isolate(leader);
    const lost = [write("a"), write("b")];
    const { raftTerm } = follower.running;
    await cluster.until(() => follower.running.raftTerm > raftTerm);
    expect(await results(...lost, write("c"))).toEqual(["done", "done", "done"]);
    expect([history(), follower.running.statistics.repeatedProposalCount]).toEqual([["a", "b", "c"], 2]);
  });

  test("writes that the successor has committed are not repeated", async () => {
    intercept(({ type }) => type === MessageType.APPEND_RESPONSE);
    const calls = [write("a"), write("b")];
    await cluster.clock.advance(20);
    cluster.isolate(leader);
    cluster.network.filter = () => true;
    expect([await results(...calls), history()]).toEqual([["done", "done"], ["a", "b"]]);
    expect(follower.running.statistics.repeatedProposalCount).toBe(0);
  });

  test("a former leader repeats the writes that were removed from its log", async () => {
    cluster.isolate(leader);
    const call = write("a", new ClusterClient(cluster, leader));
    await cluster.untilLeader((machine) => machine !== leader);
    cluster.network.heal();
    expect(await results(call)).toEqual(["done"]);
    await untilEqual(cluster);
    expect(history()).toEqual(["a"]);
  });

  test.each(["follows", "leads again"])("a late first attempt is dropped by a member that %s", async (role) => {
    const release = intercept(({ type }) => type === PROPOSAL);
    const call = write("a");
    await cluster.clock.advance(20);
    const late = release();
    await moveLeader(leader, third);
    if (role === "leads again") await moveLeader(third, leader);
    deliver(late);
    await cluster.clock.advance(500);
    expect([late.length, await results(call), history()]).toEqual([1, ["done"], ["a"]]);
  });

  test("writes continue when the leader is removed from the cluster", async () => {
    await cluster.healthy();
    const { id } = leader.running;
    await cluster.clockUntilSettled((settle) => follower.running.removeMember(id, settle));
    expect([await results(write("a")), history()]).toEqual([["done"], ["a"]]);
  });

  test("a write whose caller has gone is not repeated, nor the first step of its Lock call", async () => {
    cluster.isolate(leader);
    const calls = [write("a"), client.begin(Lock.method.unlock, { key: utf8("b") })];
    await cluster.clock.advance(20);
    expect(follower.running.statistics.repeatedProposalCount).toBe(0);
    for (const { cancel } of calls) cancel();
    await cluster.untilLeader((machine) => machine !== leader);
    expect([await results(write("c")), history()]).toEqual([["done"], ["c"]]);
    expect(follower.running.statistics.repeatedProposalCount).toBe(0);
  });

  test("a write that was given to etcd has no fence, and is not repeated", async () => {
    cluster.network.withoutFences.add(leader.running.id);
    const release = intercept(({ type }) => type === PROPOSAL);
    const call = write("a");
    await cluster.clock.advance(20);
    const late = release();
    await moveLeader(leader, third);
    await cluster.clock.advance(500);
    deliver(late);
    expect([late[0].term, await results(call), history()]).toEqual([0, ["done"], ["a"]]);
    expect(follower.running.statistics.repeatedProposalCount).toBe(0);
  });

  test("a lost write is not overtaken through a former leader that no longer honors fences", async () => {
    const release = intercept(({ type }) => type === PROPOSAL);
    const lost = write("a");
    await cluster.clock.advance(20);
    release();
    cluster.network.withoutFences.add(leader.running.id);
    const later = write("b");
    await cluster.clock.advance(20);
    await moveLeader(leader, third);
    expect([await results(lost, later), history()]).toEqual([["done", "done"], ["a", "b"]]);
  });

  test("a write that may be in a snapshot has an unknown outcome, without a wait for the timeout", async () => {
    const release = intercept(({ to, type }) => to === follower.running.id && type !== MessageType.HEARTBEAT);
    const call = write("a");
    const beganMs = cluster.clock.nowMs;
    await cluster.clock.advance(20);
    await moveLeader(leader, third);
    for (let i = 0; i < 200; i++) await put(cluster, third, "other", "value");
    release();
    expect([await results(call), cluster.network.snapshotCount]).toEqual([[UNKNOWN], 1]);
    expect(cluster.clock.nowMs - beganMs).toBeLessThan(5000);
    expect(history().filter((key) => key === "a")).toEqual(["a"]);
  });

  test("an applied write whose caller still waits for the NOSPACE alarm is not repeated", async () => {
    let proposalCount = 0;
    intercept(({ type, from }) => type === PROPOSAL && from === follower.running.id && ++proposalCount === 2);
    const outcome = propose(ANONYMOUS, { key: utf8("a"), value: new Uint8Array(QUOTA) });
    await cluster.until(() => proposalCount === 2, 1000);
    await moveLeader(leader, third);
    expect(await cluster.wait(outcome, 1000)).toMatchObject({ error: "no_space" });
    await untilEqual(cluster);
    expect(history()).toEqual(["a"]);
  });
});

describe("a write that waits for a leadership transfer", () => {
  test.each(["fenced", "unfenced"])("is applied once after the transfer if it is %s", async (kind) => {
    if (kind === "unfenced") cluster.network.withoutFences.add(leader.running.id);
    const release = intercept(({ type }) => type === TIMEOUT_NOW);
    leader.running.moveLeader(third.running.id, () => {});
    const call = write("a");
    await cluster.clock.advance(50);
    deliver(release());
    await cluster.clock.advance(500);
    expect([await results(call), history(), cluster.leader()]).toEqual([["done"], ["a"], third]);
  });

  test("is appended in its place if the transfer is aborted", async () => {
    intercept(({ type }) => type === TIMEOUT_NOW);
    leader.running.moveLeader(third.running.id, () => {});
    const calls = [];
    const keys = Array.from({ length: 1200 }, (_, i) => `${i}`);
    for (const key of keys) {
      calls.push(write(key));
      await cluster.clock.advance(1);
    }
    expect([new Set(await results(...calls)), history(), cluster.leader()]).toEqual([new Set(["done"]), keys, leader]);
  });
});

describe("after a change of users or roles", () => {
  let root: ClusterClient;

  beforeEach(async () => {
    root = new ClusterClient(cluster, leader);
    await enableAccess(root as never, { ann: ["rw a-z"] });
    root.token = (await root.call(Auth.method.authenticate, { name: "root", password: "root" })).token;
    client.token = (await client.call(Auth.method.authenticate, { name: "ann", password: "ann" })).token;
  });

  /** The follower proposes "a" and "b" before it learns of the change, and "c" before it learns of their fate. */
  async function writeDuring(change: () => Promise<unknown>): Promise<string[]> {
    const release = intercept(({ type }) => type === PROPOSAL);
    const calls = [write("a"), write("b")];
    await change();
    await untilEqual(cluster);
    calls.push(write("c"));
    await cluster.clock.advance(20);
    deliver(release());
    return await results(...calls);
  }

  test("writes of other users succeed, in their order", async () => {
    expect(await writeDuring(() => root.call(Auth.method.roleAdd, { name: "new" }))).toEqual(["done", "done", "done"]);
    expect([history(), follower.running.statistics.repeatedProposalCount]).toEqual([["a", "b", "c"], 2]);
  });

  test("a write over a slower link is not starved by changes that follow each other without a pause", async () => {
    cluster.network.filter = (message) => {
      if (message.type === PROPOSAL) cluster.clock.after(30, () => deliver([message]));
      return message.type !== PROPOSAL;
    };
    let result: string | undefined;
    const beganMs = cluster.clock.nowMs;
    void write("a").result.then((text) => result = text);
    for (let i = 0; result === undefined; i++) await root.call(Auth.method.roleAdd, { name: `role ${i}` });
    expect([result, history()]).toEqual(["done", ["a"]]);
    expect(cluster.clock.nowMs - beganMs).toBeLessThan(1000);
    expect(follower.running.statistics.repeatedProposalCount).toBeLessThan(12);
  });

  test("granting a permission again fails no write of its holder", async () => {
    const grant = () => root.call(Auth.method.roleGrantPermission, { name: "ann", perm: permissionOf("rw a-z") });
    expect(await writeDuring(grant)).toEqual(["done", "done", "done"]);
  });

  test("a write that loses against every change gets a definite error before it times out", async () => {
    const delayed: Message[] = [];
    cluster.network.filter = (message) => message.type !== PROPOSAL || !delayed.push(message);
    let result: string | undefined;
    void write("a").result.then((text) => result = text);
    for (let i = 0; result === undefined; i++) {
      await cluster.clock.advance(300);
      await root.call(Auth.method.roleAdd, { name: `role ${i}` });
      deliver(delayed.splice(0));
    }
    expect([result, history()]).toEqual(["3 etcdserver: revision of auth store is old", []]);
  });

  test("a proposal that the leader has dropped holds back newer writes only for an election timeout", async () => {
    const release = intercept(({ type }) => type === PROPOSAL);
    write("a");
    await root.call(Auth.method.roleAdd, { name: "new" });
    await untilEqual(cluster);
    release();
    expect(await cluster.wait(write("b").result, 1300)).toBe("done");
  });

  test("a follower that lags lets no revoked token change users or roles", async () => {
    client.token = root.token;
    const release = intercept(({ to, type }) => to === follower.running.id && type === APPEND);
    await root.call(Auth.method.userChangePassword, { name: "root", password: "new" });
    const call = client.begin(Auth.method.roleAdd, { name: "late" });
    await cluster.clock.advance(50);
    release();
    expect(await results(call)).toEqual(["16 etcdserver: invalid auth token"]);
    expect(leader.running.keyspace.auth.roleNames()).not.toContain("late");
  });

  test("an administrator's overlapping changes of its own role succeed in order, and delay no put", async () => {
    await root.call(Auth.method.userGrantRole, { user: "root", role: "ann" });
    await untilEqual(cluster);
    const admin = Object.assign(new ClusterClient(cluster, follower), { token: root.token });
    const perm = permissionOf("r z");
    // A member's first write for a simple token needs a read too.
    await results(write("b"));
    const release = intercept(({ type }) => type === MessageType.READ_INDEX);
    const changes = [
      admin.begin(Auth.method.roleAdd, { name: "new" }),
      admin.begin(Auth.method.roleGet, { role: "new" }),
      admin.begin(Auth.method.roleDelete, { role: "new" }),
    ];
    expect(await cluster.wait(write("a").result, 50)).toBe("done");
    const reads = release();
    await root.call(Auth.method.roleGrantPermission, { name: "ann", perm });
    await root.call(Auth.method.roleRevokePermission, { role: "ann", key: perm.key });
    deliver(reads);
    expect(await results(...changes)).toEqual(["done", "done", "done"]);
  });

  test("a user who has lost the permission is refused", async () => {
    const errors = await writeDuring(() => root.call(Auth.method.userRevokeRole, { name: "ann", role: "ann" }));
    expect([new Set(errors), history()]).toEqual([new Set(["7 etcdserver: permission denied"]), []]);
  });

  test("a JWT is refused, since it is bound to its auth revision", async () => {
    const release = intercept(({ type }) => type === PROPOSAL);
    const { auth } = follower.running.keyspace;
    const claims = auth.requesterOf("ann");
    const identify = () => claims.authRevision < auth.revision ? "auth_old_revision" : claims;
    const outcome = propose({ proof: "jwt", credential: claims, identify }, { key: utf8("a") });
    await root.call(Auth.method.roleAdd, { name: "new" });
    deliver(release());
    expect(await cluster.wait(outcome)).toMatchObject({ error: "auth_old_revision" });
    expect(follower.running.statistics.repeatedProposalCount).toBe(0);
  });

  test("a write that was not counted by its namespace is not repeated with a permission granted since", async () => {
    await root.call(Namespaces.method.create, { name: utf8("all"), prefix: utf8("a") });
    await root.call(Auth.method.userRevokeRole, { name: "ann", role: "ann" });
    await untilEqual(cluster);
    const [a] = await writeDuring(() => root.call(Auth.method.userGrantRole, { user: "ann", role: "ann" }));
    expect([a, history().includes("a")]).toEqual(["3 etcdserver: revision of auth store is old", false]);
  });

  test.each([
    ["role", () => root.call(Auth.method.userRevokeRole, { name: "ann", role: "root" })],
    ["password", () => root.call(Auth.method.userChangePassword, { name: "ann", password: "new" })],
  ])("a former leader does not repeat the calls of an administrator whose %s is gone", async (_, revoke) => {
    await root.call(Auth.method.userGrantRole, { user: "ann", role: "root" });
    const stale = Object.assign(new ClusterClient(cluster, leader), { token: client.token });
    await stale.call(KV.method.put, { key: utf8("a") });
    cluster.isolate(leader);
    const calls = [stale.begin(KV.method.compact, { revision: 2n }), stale.begin(Auth.method.roleAdd, { name: "own" })];
    const successor = await cluster.untilLeader((machine) => machine !== leader);
    root = Object.assign(new ClusterClient(cluster, successor), { token: root.token });
    // The former leader gets the first entry of the new term well before the revocation.
    for (let i = 0; i < 3; i++) await addLargeRole(root, `${i}`);
    await revoke();
    let dueMs = 0;
    cluster.network.filter = (message) => {
      if (message.to !== leader.running.id || message.entries.length === 0 || message.type !== APPEND) return true;
      dueMs = Math.max(dueMs, cluster.clock.nowMs) + 50;
      return !cluster.clock.after(dueMs - cluster.clock.nowMs, () => deliver([message]));
    };
    cluster.network.heal();
    expect(await results(...calls)).not.toContain("done");
    cluster.network.filter = () => true;
    await cluster.until(() => cluster.clock.nowMs > dueMs);
    await untilEqual(cluster);
    const { store, auth } = successor.running.keyspace;
    expect([store.compactRevision > 0, auth.roleNames().includes("own")]).toEqual([false, false]);
  });

  test("a token of the old password is refused", async () => {
    const errors = await writeDuring(() => root.call(Auth.method.userChangePassword, { name: "ann", password: "new" }));
    expect([new Set(errors), history()]).toEqual([new Set(["16 etcdserver: invalid auth token"]), []]);
  });
});

test("a process that was paused for longer than the request timeout completes its writes", async () => {
  const call = write("a");
  await cluster.clock.pass(10_000);
  expect([await results(call), history()]).toEqual([["done"], ["a"]]);
});

test("large writes that a broken connection has lost hold back no others", async () => {
  cluster.network.cut(follower.running.id, leader.running.id);
  // They name a missing lease, so that they use none of the quota when they are repeated.
  const large = { key: utf8("large"), value: new Uint8Array(2 ** 20), lease: 1n };
  for (let i = 0; i < 16; i++) void propose(ANONYMOUS, large);
  await cluster.clock.advance(20);
  cluster.network.heal();
  expect(await cluster.wait(propose(ANONYMOUS, { key: utf8("a") }), 500)).toMatchObject({ error: undefined });
});

test("the bytes that a follower keeps and forwards are limited", async () => {
  const release = intercept(({ type }) => type === PROPOSAL);
  const body = new Uint8Array(2 ** 20);
  const errors: unknown[] = [];
  for (let size = 0; size <= PROPOSALS_SIZE_MAX; size += body.length) {
    follower.running.facade.propose(ANONYMOUS, RaftOperation.PUT, body, (_, error) => errors.push(error));
    await cluster.clock.advance(1);
  }
  expect(errors).toEqual(["too_many_requests"]);
  expect(release()).toHaveLength(INBOX_SIZE_MAX / 4 / body.length);
});
