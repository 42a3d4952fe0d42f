import { ANONYMOUS } from "../../../src/member/mod.ts";
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../../src/base/limits.ts";
import { Compare_CompareResult, Compare_CompareTarget, TxnRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { put, read, untilEqual } from "../cluster_support.ts";

type Txn = MessageInitShape<typeof TxnRequestSchema>;

const KEYS: Txn = {
  success: Array.from({ length: JOB_STEP_BUDGET + 1 }, (_, i) => ({
    request: { case: "requestPut", value: { key: utf8(`k${i}`) } },
  })),
};

/** Every comparison looks at all the keys, which takes more than one step. */
const MANY_STEPS: Txn = {
  compare: Array.from({ length: 200 }, () => ({
    key: utf8("k"),
    rangeEnd: utf8("l"),
    target: Compare_CompareTarget.VERSION,
    result: Compare_CompareResult.GREATER,
    targetUnion: { case: "version", value: 0n },
  })),
  success: [{ request: { case: "requestPut", value: { key: utf8("last"), value: utf8("done") } } }],
};

async function carryOut(cluster: SimulatedCluster, { running }: ClusterMember, txn: Txn): Promise<void> {
  const body = toBinary(TxnRequestSchema, create(TxnRequestSchema, txn));
  const error = await cluster.clockUntilSettled((settle) =>
    running.facade.propose(ANONYMOUS, RaftOperation.TXN, body, (outcome, error) => settle(error ?? outcome?.error))
  );
  expect(error).toBeUndefined();
}

test("a snapshot replaces the state while an entry is half applied and a checkpoint waits for its end", async () => {
  const cluster = await SimulatedCluster.start(3, { snapshotCatchUpEntries: 10 });
  const leader = await cluster.untilLeader();
  const [follower] = cluster.others(leader);
  const { running } = follower;
  const replaced = running.keyspace.store;
  await carryOut(cluster, leader, KEYS);
  await untilEqual(cluster);
  // The follower receives a put and the long transaction, but neither their commit index nor anything later. It applies
  // the put only just before the transaction, so its database file lacks the put, and a checkpoint is needed.
  let sentCount = 0;
  cluster.network.filter = (message) => {
    const { from, to, type, entries } = message;
    if (from === running.id) return type === MessageType.APPEND_RESPONSE;
    if (to !== running.id) return true;
    if (type !== MessageType.APPEND || entries.length === 0 || sentCount === 2) return false;
    sentCount++;
    Object.assign(message, { commit: 0 });
    return true;
  };
  await put(cluster, leader, "key", "first");
  await carryOut(cluster, leader, MANY_STEPS);
  for (let i = 0; i < 150; i++) expect(await put(cluster, leader, "key", `${i}`)).toBe("done");

  // Now each step of the transaction takes a turn.
  cluster.clock.readingMs = 3;
  cluster.network.filter = () => true;
  while (running.headRevision === 0) await cluster.clock.pass(1);
  const checkpoint = running.openSnapshot();
  await cluster.until(() => running.headRevision === 0);
  cluster.clock.readingMs = 0;
  // The caller that requested the checkpoint gets one of the installed snapshot's state.
  const snapshot = await cluster.wait(checkpoint);
  expect(cluster.network.snapshotCount).toBe(1);
  expect(snapshot.index).toBeGreaterThan(150);
  await cluster.wait(snapshot.close());

  await untilEqual(cluster);
  expect(await read(cluster, follower, "key")).toBe("149");
  expect(await read(cluster, follower, "last")).toBe("done");
  expect(replaced.pinCount).toBe(0);
  await cluster.stopAll();
}, 120_000);
