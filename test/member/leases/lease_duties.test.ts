import { expect, test } from "bun:test";
import { fromBinary } from "@bufbuild/protobuf";
import { LeaseRevokeRequestSchema } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { TaskGroup } from "../../../src/io/tasks.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { PeerClient } from "../../../src/member/cluster/mod.ts";
import { LeaseDuties } from "../../../src/member/leases/lease_duties.ts";
import { RenewalRecord } from "../../../src/member/leases/renewal_record.ts";
import { Statistics } from "../../../src/member/common/statistics.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

function leader(proposeAsLeader: (operation: number, body: Uint8Array) => void = () => {}) {
  const clock = new SimulatedClock();
  const keyspace = new Keyspace({ electionTimeoutMs: 1000, revokeRetryMs: 7000, hashSeed: 0 });
  const { lessor } = keyspace;
  const tasks = new TaskGroup(clock);
  const duties = new LeaseDuties({
    clock,
    tasks,
    keyspace,
    isLeader: () => true,
    isHandingOver: () => false,
    isConfirmed: () => true,
    confirmLeadership: (settle) => settle(true),
    isCaughtUp: () => true,
    memberId: 1n,
    raft: { leader: 1n, term: 1 },
    proposeAsLeader,
    whenCaughtUp: (settle) => settle(true),
    linearizableRead: (callback) => callback(undefined),
    peerClient: new PeerClient({ clock, transport: undefined, memberId: 1n, requestTimeoutMs: 7000 }),
    electionTimeoutMs: 1000,
    timeoutMs: 7000,
    statistics: new Statistics(),
  });
  lessor.promote(0, 0);
  return { clock, lessor, duties, tasks };
}

test("expired leases are revoked as fast as their revocations are applied, a batch at a time", async () => {
  const proposed: bigint[] = [];
  const { clock, lessor, duties, tasks } = leader((_, body) =>
    proposed.push(fromBinary(LeaseRevokeRequestSchema, body).ID)
  );
  for (let id = 1n; id <= 9000n; id++) lessor.grant(id, 2, -10_000);
  duties.start();
  await clock.advance(600);
  const batchSizes: number[] = [];
  while (proposed.length > 0) {
    batchSizes.push(proposed.length);
    for (const id of proposed.splice(0)) {
      const revocation = lessor.startRevoke(id)!;
      revocation.step(1);
      revocation.finish();
    }
    await clock.advance(10);
  }
  expect(batchSizes).toEqual([2000, 2000, 2000, 2000, 1000]);
  tasks.stop();
});

test("a revocation settles the renewals of its own lease, and looks at no other", () => {
  const { lessor, duties, tasks } = leader();
  // They have expired long ago, so each renewal waits for the revocation of its lease.
  for (let id = 1n; id <= 100n; id++) lessor.grant(id, 2, -10_000);
  const settled: string[] = [];
  for (let id = 1n; id <= 100n; id++) {
    for (let i = 0; i < 2; i++) duties.renewLease(id, (ttl, error) => settled.push(`${id}: ${ttl} ${error}`));
  }
  expect(settled).toEqual([]);
  let lookups = 0;
  const renew = lessor.renew.bind(lessor);
  lessor.renew = (id, now) => {
    lookups++;
    return renew(id, now);
  };
  const revocation = lessor.startRevoke(7n)!;
  revocation.step(1);
  revocation.finish();
  duties.retryRenewals(7n);
  expect(settled).toEqual(["7: 0 undefined", "7: 0 undefined"]);
  expect(lookups).toBe(2);
  tasks.stop();
  expect(settled.length).toBe(200);
  expect(duties.hasWaiting).toBe(false);
});

test("a renewal that finds no lease counts as failed only after two election timeouts", () => {
  const clock = new SimulatedClock();
  const record = new RenewalRecord(clock, new Statistics(), 5000);
  record.add(clock.monotonicMs() - 9000, 0, undefined);
  expect(record.trouble).toBeUndefined();
  record.add(clock.monotonicMs() - 11_000, 0, undefined);
  expect(record.trouble).toEqual({ failedCount: 1, lateCount: 0 });
});
