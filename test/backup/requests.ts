/**
 * Counts the requests of three members' archivers on the simulated clock, and scales them to a month on Amazon S3:
 * `npx bun test/backup/requests.ts [HOURS]`. The default is one hour, which leaves out the daily base.
 */

import { utf8 } from "../../src/base/bytes.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import type { Objects } from "../../src/io/objects.ts";
import { BackupWorld } from "./support.ts";

const HOUR_MS = 3_600_000;
const MONTH_HOURS = 30 * 24;
/** S3 bills each page of a listing as one request. */
const PAGE_COUNT_MAX = 1000;
const DOLLARS_PER_1000 = { PUT: 0.005, LIST: 0.005, GET: 0.0004, DELETE: 0 };
const DEFAULTS = { intervalMs: 10_000, baseIntervalMs: 24 * HOUR_MS, retentionMs: 168 * HOUR_MS };

export type Counts = Record<keyof typeof DOLLARS_PER_1000, number>;

export function noRequests(): Counts {
  return { PUT: 0, LIST: 0, GET: 0, DELETE: 0 };
}

/** Wraps an object store, and adds each of its requests to `counts`. */
export function counting(objects: Objects, counts: Counts): Objects {
  const count = async <T>(kind: keyof Counts, request: Promise<T>): Promise<T> => {
    const result = await request;
    counts[kind] += Array.isArray(result) ? Math.max(1, Math.ceil(result.length / PAGE_COUNT_MAX)) : 1;
    return result;
  };
  return {
    address: objects.address,
    create: (...args) => count("PUT", objects.create(...args)),
    replace: (...args) => count("PUT", objects.replace(...args)),
    read: (...args) => count("GET", objects.read(...args)),
    list: (...args) => count("LIST", objects.list(...args)),
    folders: (...args) => count("LIST", objects.folders(...args)),
    remove: (...args) => count("DELETE", objects.remove(...args)),
  };
}

async function measure(hours: number, isWriting: boolean): Promise<Counts> {
  const world = await BackupWorld.start(1, DEFAULTS);
  const { server } = world;
  const counts = noRequests();
  const archivers = [true, false, false].map((isLeader, i) =>
    world.makeArchiver({
      objects: counting(world.objects, counts),
      source: world.source(() => isLeader),
      workDirectory: `data/backup${i}`,
    })
  );
  const pass = async (ms: number) => {
    for (const endMs = world.wallMs + ms; world.wallMs < endMs;) {
      if (isWriting) await server.call(KV.method.put, { key: utf8("key"), value: utf8("value") });
      await server.clock.advance(1000);
      await server.clock.run(Promise.all(archivers.map((archiver) => archiver.round())));
    }
  };
  // The requests that begin a backup do not recur.
  await pass(300_000);
  Object.assign(counts, noRequests());
  await pass(hours * HOUR_MS);
  await server.stop();
  return counts;
}

if (import.meta.main) {
  const hours = Number(process.argv[2] ?? 1);
  if (!(hours > 0)) throw new Error("HOURS must be a positive number");
  for (const isWriting of [false, true]) {
    const counts = await measure(hours, isWriting);
    const kinds = Object.keys(counts) as (keyof Counts)[];
    const monthly = (kind: keyof Counts) => Math.round(counts[kind] * MONTH_HOURS / hours);
    const dollars = kinds.reduce((sum, kind) => sum + monthly(kind) * DOLLARS_PER_1000[kind] / 1000, 0);
    const columns = kinds.map((kind) => `${monthly(kind)} ${kind}`).join(", ");
    console.log(`${isWriting ? "a put each second" : "idle"}: ${columns}, $${dollars.toFixed(2)} a month`);
  }
}
