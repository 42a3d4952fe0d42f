/** Tenants who exceed their limits or make mistakes, and clients that send a lot at once. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { prefixRange } from "../clients.ts";
import { isExplained } from "../errors.ts";
import { LIMITED_PREFIX, SMALL_LIMITS, SMALL_PREFIX } from "../tenants.ts";
import type { Event, Scene } from "./event.ts";
import { rollBack } from "./rollback.ts";

const BURST_MS = 20_000;

/** Each member checks limits before the WAL, so those that write at the same time may each add one request. */
async function exceedLimits({ site, random, machine }: Scene): Promise<void> {
  const value = new Uint8Array(random.pick([10, 3000])).fill(1);
  for (let i = 0; i < 2 * SMALL_LIMITS.keys; i++) {
    const response = await site.call(machine, KV.put, { key: utf8(`${SMALL_PREFIX}${i}`), value });
    if (response instanceof EtcdError && response.status !== "RESOURCE_EXHAUSTED") break;
  }
  const found = await site.call(machine, KV.range, prefixRange(SMALL_PREFIX));
  await site.call(machine, KV.deleteRange, prefixRange(SMALL_PREFIX));
  // The namespace is lost with the data.
  if (found instanceof EtcdError || site.excuses("operator")) return;
  const size = found.kvs.reduce((sum, { value }) => sum + value.length, 0);
  const slack = site.replicas;
  if (found.kvs.length > SMALL_LIMITS.keys + slack || size > SMALL_LIMITS.bytes + slack * 3000) {
    site.fail("limit", `a tenant has ${found.kvs.length} keys with ${size} bytes`);
  }
}

async function churn({ site, machine }: Scene): Promise<void> {
  const put = { key: utf8(`${LIMITED_PREFIX}key`), value: new Uint8Array(2000).fill(2) };
  for (let i = 0; i < 40; i++) if (await site.call(machine, KV.put, put) instanceof EtcdError) break;
}

/** Far more bytes at once than a member may buffer. Its clients wait their turn, and none is refused. */
async function burst({ site, random, machine }: Scene): Promise<void> {
  const { episode, setup } = site;
  const value = new Uint8Array(random.pick([40_000, 90_000])).fill(3);
  const key = utf8("/burst");
  // A write of this size would not fit into a small quota.
  const writes = setup.bulk === undefined && random.chance(0.5);
  episode.hadWriteBurst ||= writes;
  await site.call(machine, KV.put, { key, value });
  const responses = await Promise.all(Array.from({ length: 40 }, async (_, i) => {
    for (const endMs = site.nowMs + BURST_MS;; await site.sleep(100)) {
      const response = writes && i % 2 === 0
        ? await site.call(machine, KV.put, { key, value }, BURST_MS)
        : await site.call(machine, KV.range, { key }, BURST_MS);
      // The thousand waiting requests of transport/admission are ten with this budget. gRPC libraries retry the others.
      const isUnseen = response instanceof EtcdError && response.message.includes("REFUSED_STREAM");
      if (!isUnseen || site.nowMs >= endMs) return response;
    }
  }));
  await site.call(machine, KV.deleteRange, { key });
  const error = responses.filter((response) => response instanceof EtcdError).find((one) => !isExplained(site, one));
  if (error !== undefined) site.fail("refused", `a call of a burst to ${machine.name} fails: ${error.message}`);
}

export const TENANTS: readonly Event[] = [
  { name: "a tenant exceeds its limits", needs: ["tenants"], run: exceedLimits },
  { name: "a tenant fills its history", needs: ["tenants"], run: churn },
  { name: "rollback", needs: ["tenants"], isAlwaysOn: true, run: rollBack },
  { name: "burst", needs: ["bursts"], run: burst },
];
