import { expect, test } from "bun:test";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { LeaseDuties } from "../../../src/member/leases/lease_duties.ts";
import { Statistics } from "../../../src/member/core/statistics.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

test("a revocation settles the renewals of its own lease, and looks at no other", () => {
  const clock = new SimulatedClock();
  const keyspace = new Keyspace({ electionTimeoutMs: 1000, revokeRetryMs: 7000, hashSeed: 0 });
  const { lessor } = keyspace;
  const duties = new LeaseDuties({
    clock,
    keyspace,
    isLeader: () => true,
    isHandingOver: () => false,
    isConfirmed: () => true,
    confirmLeadership: (settle) => settle(true),
    isCaughtUp: () => true,
    hasLeader: () => true,
    proposeAsLeader: () => {},
    linearizableRead: (callback) => callback(undefined),
    askLeaderToRenew: () => Promise.resolve(undefined),
    askLeaderForTtl: () => Promise.resolve(undefined),
    timeoutMs: 7000,
    statistics: new Statistics(),
  });
  lessor.promote(0, 0);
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
  duties.stop();
  expect(settled.length).toBe(200);
  expect(duties.hasWaiting).toBe(false);
});
