/** One of three members fails for long, and nothing else does. Unlike after a random fault, failover then has time limits. */

import { connect } from "../../../src/client/grpc/mod.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV, type ResponseHeader } from "../../../src/client/messages/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import type { Computer } from "../os/mod.ts";
import type { Random } from "../world/random.ts";
import { CONFIG, Service } from "./service.ts";
import { FAILURES, ROOT_LOGIN, type Stage } from "./stage.ts";

/** From when the cluster has a leader and the balancer has noticed, until a service is current. */
const FAILOVER_MS = 5000;
/** What distance may add to that: handshakes, a probe, a login and the steps of a call. */
const FAILOVER_ROUND_TRIPS = 12;
/** Locks of the default TTL survive if the balancer notices, and the others serve, this soon and this near. */
const SURVIVABLE = { noticeMs: 2000, electionMs: 3000, distanceMs: 40 };
/** One way, from the programs and the balancer to the members that stay. The member that fails is always near. */
const DISTANCES_MS = [0, 0, 40, 150, 300];
const SERVICE_COUNT = 5;

export async function runOutage(stage: Stage, random: Random): Promise<void> {
  const victim = random.pick(stage.computers);
  const others = stage.computers.filter((one) => one !== victim);
  const failure = random.weighted(FAILURES);
  const distanceMs = random.pick(DISTANCES_MS);
  const travelMs = FAILOVER_ROUND_TRIPS * 2 * distanceMs;
  const limitMs = FAILOVER_MS + travelMs;
  const services = Array.from({ length: SERVICE_COUNT }, (_, i) => new Service(stage, random.branch("service"), i));
  await using witness = connect(`${others[0].address}:2379`, ROOT_LOGIN);
  await publish(stage, witness);
  stage.moveAway(others, distanceMs);
  await Promise.all(services.map((service) => service.start()));
  await stage.sleep(random.between(200, 5000));

  const startMs = stage.nowMs;
  const repair = stage.takeOut(victim, failure);
  for (const service of services) service.beginCalls();
  const after = await publish(stage, witness);
  const electionMs = stage.nowMs - startMs;
  const revision = Number(after.revision);
  const rerouting = untilRerouted(stage, victim).then((noticedMs) => ({
    noticeMs: noticedMs - startMs,
    readyMs: stage.nowMs - startMs,
  }));
  const verdicts = await Promise.all(services.map(async (service) => {
    const { noticeMs, readyMs } = service.isBalanced ? await rerouting : { noticeMs: 0, readyMs: electionMs };
    // Without a balancer, the client has the time for noticing that a good one has.
    if (!service.isBalanced) await stage.sleep(Math.max(0, SURVIVABLE.noticeMs - electionMs));
    const keepsLocks = noticeMs <= SURVIVABLE.noticeMs && readyMs <= SURVIVABLE.electionMs &&
      distanceMs <= SURVIVABLE.distanceMs;
    const lapses = await service.judge({ startMs, revision, limitMs, loginMs: travelMs, keepsLocks });
    const facts = `${failure}, ${distanceMs} ms to the others, which served after ${Math.round(readyMs)} ms`;
    return lapses.map((lapse) => `${lapse} (${facts})`);
  }));
  for (const text of verdicts.flat()) stage.fail("failover", text);
  await Promise.all(services.map((service) => service.close()));
  repair();
}

/** Changes what the services observe, as soon as the cluster has a leader. */
async function publish(stage: Stage, witness: Client): Promise<ResponseHeader> {
  for (;;) {
    const options = { signal: AbortSignal.timeout(200) };
    const result = await witness.call(KV.put, { key: utf8(CONFIG) }, options).catch(() => undefined);
    if (result !== undefined) return result.header!;
    await stage.sleep(20);
  }
}

/** During an election every member fails its health checks. Resolves to when the balancer took `victim` out. */
async function untilRerouted(stage: Stage, victim: Computer): Promise<number> {
  const { downSinceMs } = stage.balancer;
  await stage.until(() => downSinceMs.has(victim) && downSinceMs.size === 1);
  return downSinceMs.get(victim)!;
}
