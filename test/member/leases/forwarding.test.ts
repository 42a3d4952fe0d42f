import { expect, test } from "bun:test";
import { PEER_REQUESTS_MAX } from "../../../src/cluster/peer/mod.ts";
import { textResponse } from "../../../src/member/cluster/peer_texts.ts";
import { ANONYMOUS } from "../../../src/member/mod.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";

const BATCH = "/keelson/v1/renewals";
const SINGLE = "/leases";

/** A follower whose leader has lease 7. `intercept` may respond in the leader's place. */
async function start(intercept: (path: string) => unknown = () => undefined) {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [follower] = cluster.others(leader);
  await cluster.grant(leader, 7n, 60);
  const { handler } = cluster.network.endpoints.get(leader.running.id)!;
  const respond = handler.respond;
  const paths: string[] = [];
  handler.respond = async (request) => {
    if (request.path !== BATCH && request.path !== SINGLE) return await respond.call(handler, request);
    paths.push(request.path);
    return await intercept(request.path) as never ?? await respond.call(handler, request);
  };
  const renew = (id: bigint, call?: { isClosed: boolean; deadlineMs: number }) =>
    new Promise((resolve) =>
      follower.running.facade.leases.renew(ANONYMOUS, id, (ttl, error) => resolve(error ?? ttl), call)
    );
  const renewMany = (count: number, leaseCount = 1) =>
    Promise.all(Array.from({ length: count }, (_, i) => renew(7n + BigInt(i % leaseCount))));
  return { cluster, leader, follower, paths, renew, renewMany };
}

const never = () => new Promise(() => {});

test("renewals that arrive together travel together, and an unknown lease is asked for singly", async () => {
  const { cluster, paths, renew, renewMany } = await start();
  const [unknown, known] = await cluster.wait(Promise.all([renew(8n), renewMany(5000)]));
  expect([unknown, new Set(known)]).toEqual([0, new Set([60])]);
  expect(paths.sort()).toEqual([BATCH, SINGLE]);
  await cluster.stopAll();
});

test("a leader that knows no batches gets single renewals: a bounded number at a time, and one for all that wait", async () => {
  const gate = Promise.withResolvers<void>();
  const { cluster, paths, renewMany } = await start((path) =>
    path === BATCH ? textResponse(404, "404 page not found") : gate.promise
  );
  const renewed = renewMany(600, 200);
  await cluster.clock.advance(500);
  expect(paths).toHaveLength(1 + PEER_REQUESTS_MAX);
  gate.resolve();
  expect(new Set(await cluster.wait(renewed))).toEqual(new Set([60, 0]));
  expect(paths).toHaveLength(1 + 200);
  await cluster.stopAll();
});

test("a renewal is not acknowledged by a request that was sent before it arrived", async () => {
  const gate = Promise.withResolvers<void>();
  const { cluster, paths, renew } = await start(() => paths.length === 1 ? gate.promise : never());
  const first = renew(7n);
  await cluster.clock.advance(1500);
  const second = renew(7n);
  gate.resolve();
  expect(await cluster.wait(Promise.all([first, second]))).toEqual([60, "timeout"]);
  await cluster.stopAll();
});

test("a follower reports a lease's time, and that it is gone", async () => {
  const { cluster, follower } = await start();
  const timeOf = (id: bigint) => cluster.clockUntilSettled((done) => follower.running.facade.leases.findTime(id, done));
  await cluster.clock.advance(10_500);
  expect([await timeOf(7n), await timeOf(8n)]).toMatchObject([{ ttl: 49, grantedTtl: 60 }, undefined]);
  await cluster.stopAll();
});

test("a renewal on a dead connection is repeated after an election timeout", async () => {
  let count = 0;
  const { cluster, renew } = await start(() => count++ === 0 ? never() : undefined);
  expect(await cluster.wait(renew(7n), 1500)).toBe(60);
  await cluster.stopAll();
});

test("renewals that a silent leader holds go to its successor", async () => {
  const { cluster, leader, renewMany } = await start(never);
  const renewed = renewMany(10);
  await cluster.clock.advance(10);
  cluster.isolate(leader);
  expect(new Set(await cluster.wait(renewed, 4000))).toEqual(new Set([60]));
  await cluster.stopAll();
});

test("a renewal waits until its deadline, or for the request timeout; failed and late ones are counted", async () => {
  let isSilent = true;
  const { cluster, follower, renew } = await start(() => isSilent ? never() : undefined);
  const patient = renew(7n, { isClosed: false, deadlineMs: 1e12 });
  expect(await cluster.wait(renew(7n))).toBe("timeout");
  await cluster.clock.advance(15_000);
  isSilent = false;
  expect(await cluster.wait(patient)).toBe(60);
  expect(follower.running.statistics).toMatchObject({ failedRenewalCount: 1, lateRenewalCount: 1 });
  expect(follower.running.conditions).toMatchObject([
    { code: "RENEWALS_FAILING", facts: { failedCount: 1, lateCount: 1 } },
  ]);
  await cluster.clock.advance(60_000);
  expect(follower.running.conditions).toEqual([]);
  await cluster.stopAll();
});

test("a renewal whose lease expires while it waits counts as failed, and one of an unknown lease does not", async () => {
  let isSilent = false;
  const { cluster, leader, follower, renew } = await start(() => isSilent ? never() : undefined);
  expect(await cluster.wait(renew(8n))).toBe(0);
  expect(follower.running.statistics.failedRenewalCount).toBe(0);
  await cluster.grant(leader, 8n, 3);
  isSilent = true;
  const renewed = renew(8n, { isClosed: false, deadlineMs: 1e12 });
  await cluster.clock.advance(4500);
  isSilent = false;
  expect(await cluster.wait(renewed)).toBe(0);
  expect(follower.running.statistics.failedRenewalCount).toBe(1);
  await cluster.stopAll();
});
