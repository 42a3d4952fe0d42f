import { expect, test } from "bun:test";
import { create, toBinary } from "@bufbuild/protobuf";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmRequestSchema,
  AlarmType,
} from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { ANONYMOUS, CorruptionError, type CorruptionOptions, MemberRemovedError } from "../../../src/member/mod.ts";
import type { Transport } from "../../../src/cluster/peer/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { damage, put, startWithKeys } from "../cluster_support.ts";

const OFF: CorruptionOptions = { checksAtStart: false, intervalMs: 0, compactionIntervalMs: 0 };

function startCluster(options: Partial<CorruptionOptions>, count = 3): Promise<SimulatedCluster> {
  return startWithKeys({ ...OFF, ...options }, count);
}

function corruptIds({ running }: ClusterMember): bigint[] {
  return running.keyspace.alarms.list().map(({ memberId }) => memberId);
}

async function propose(cluster: SimulatedCluster, { running }: ClusterMember, operation: number, body: Uint8Array) {
  const error = await cluster.clockUntilSettled<string | undefined>((settle) =>
    running.facade.propose(ANONYMOUS, operation, body, (outcome, reason) => settle(reason ?? outcome?.error))
  );
  expect(error).toBeUndefined();
}

test("a member whose memory is damaged is found by everything's hash; nobody writes until an operator allows it", async () => {
  const cluster = await startCluster({ intervalMs: 10_000 });
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(25_000);
  expect(corruptIds(leader)).toEqual([]);
  const [bad, good] = cluster.others(leader);
  damage(bad);
  await cluster.clock.advance(11_000);
  for (const machine of cluster.machines) expect(corruptIds(machine)).toEqual([bad.running.id]);
  expect(await put(cluster, good, "key", "value")).toBe("corrupt" as never);
  const request = { action: AlarmAction.DEACTIVATE, memberID: bad.running.id, alarm: AlarmType.CORRUPT };
  await propose(cluster, good, RaftOperation.ALARM, toBinary(AlarmRequestSchema, create(AlarmRequestSchema, request)));
  expect(await put(cluster, good, "key", "value")).toBe("done");
  await cluster.stopAll();
});

test("where nobody can tell who is wrong, a member that starts refuses to serve, and says what to do", async () => {
  const cluster = await startCluster({ checksAtStart: true }, 2);
  const leader = await cluster.untilLeader();
  const [other] = cluster.others(leader);
  await cluster.stop(other);
  await cluster.restart(other);
  await cluster.stop(other);
  damage(leader);
  const failure = cluster.restart(other);
  expect(failure).rejects.toThrow("found data inconsistency with peers; find out which members agree");
  await failure.catch((error) => expect(error).toBeInstanceOf(CorruptionError));
});

test("a start that fails while others are asked for their hashes leaves nothing running", async () => {
  const cluster = await startCluster({ checksAtStart: true });
  const [machine] = cluster.machines;
  await cluster.stopAll();
  await cluster.clock.advance(60_000);
  const before = cluster.clock.timerCount;
  const transport: Transport = {
    // The member exits a second after it learns of its removal, while its requests to its peers are still pending.
    start: (_id, _clusterId, handler) => handler.reportRemoved(),
    ask: () => new Promise((resolve) => cluster.clock.after(3000, () => resolve(undefined))),
    stop: () => Promise.resolve(),
    sendSnapshot: () => Promise.resolve(false),
    addPeer() {},
    updatePeer() {},
    removePeer() {},
    send() {},
    activeSinceMs: () => undefined,
    versionOf: () => undefined,
    supportsFencesAndLogouts: () => false,
    enforcesRevocations: () => false,
  };
  const failure = cluster.wait(cluster.begin(machine, { transport }).catch((error) => error));
  expect(await failure).toBeInstanceOf(MemberRemovedError);
  await cluster.clock.advance(10_000);
  expect(cluster.clock.timerCount).toBe(before);
});
