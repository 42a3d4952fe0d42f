/** A database many times as large as the value cache: memory follows the cache, and a list of everything evicts no hot key. */
import { readFileSync } from "node:fs";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { until } from "../../harness/until.ts";
import { bytes, Client } from "../../processes/client.ts";
import { type Case, check, type Context, megabytes } from "../context.ts";
import type { Server } from "../server.ts";

const MIB = 2 ** 20;
const VALUE_SIZE = 4096;
const KEYS_PER_TXN = 100;
const PAGE_KEYS = 500;
const HOT_KEYS = 100;
const WAIT_MS_MAX = 120_000;
/** docs/sizing.md: what a member needs whatever its data, and for each revision with a key of this test's size. */
const BASE_SIZE = 300e6;
const ROW_SIZE = 200;

export const valueCacheMemory: Case = {
  name: "value_cache_memory",
  about:
    "1 GB behind a cache of 64 MiB (--long: 8 GB behind 256 MB) takes the anonymous memory that the sizing page says",
  release: "writes 1 GB",
  run(context) {
    const [keyCount, cacheSize] = context.settings.isLong ? [2_000_000, 256e6] : [250_000, 64 * MIB];
    return exercise(context, keyCount, cacheSize, BASE_SIZE + cacheSize + keyCount * ROW_SIZE);
  },
};

async function exercise(context: Context, keyCount: number, cacheSize: number, statedSize: number): Promise<string> {
  const server = context.server({ flags: [`--value-cache-bytes=${cacheSize}`, "--quota-backend-bytes=-1"] });
  await server.start();
  const client = await Client.open(server.port);
  context.onEnd(() => client.close());
  for (let first = 0; first < keyCount; first += KEYS_PER_TXN) {
    const success = Array.from({ length: KEYS_PER_TXN }, (_, i) => ({
      request: { case: "requestPut" as const, value: { key: keyOf(first + i), value: valueOf(first + i) } },
    }));
    await client.call(KV.method.txn, { success });
  }
  // No later checkpoint may evict anything while the cache is observed.
  await client.call(Maintenance.method.defragment, {});
  const { keelson_slab_live_bytes: liveSize } = await settled(server, cacheSize);
  check(liveSize < cacheSize + keyCount * ROW_SIZE, `${megabytes(liveSize)} are still in memory`);

  const missesOfHotKeys = async (): Promise<number> => {
    const before = await server.metrics();
    for (let i = 0; i < HOT_KEYS; i++) {
      checkValue((await client.call(KV.method.range, { key: keyOf(i) })).kvs[0].value, i);
    }
    return (await server.metrics()).keelson_value_cache_misses_total - before.keelson_value_cache_misses_total;
  };
  check(await missesOfHotKeys() === HOT_KEYS, "the oldest values were still in memory");
  let memory = anonymousMemory(server);
  for (let first = 0; first < keyCount; first += PAGE_KEYS) {
    const { kvs } = await client.call(KV.method.range, { key: keyOf(first), rangeEnd: keyOf(first + PAGE_KEYS) });
    check(kvs.length === PAGE_KEYS, `a page has ${kvs.length} keys`);
    kvs.forEach(({ value }, i) => checkValue(value, first + i));
    memory = Math.max(memory, anonymousMemory(server));
  }
  const missCount = await missesOfHotKeys();
  check(missCount === 0, `the list evicted ${missCount} hot keys`);
  check((await server.metrics()).keelson_value_blocking_reads_total === 0, "a read blocked the member");
  const report = `${megabytes(memory)} of anonymous memory for ${megabytes(keyCount * VALUE_SIZE)}; the sizing page ` +
    `says ${megabytes(statedSize)}`;
  check(memory < 2 * statedSize, report);
  return report;
}

/** The metrics, once all values are checkpointed and the cache has space again. */
function settled(server: Server, cacheSize: number): Promise<Record<string, number>> {
  let sizes = "";
  const look = async () => {
    const metrics = await server.metrics();
    const { keelson_value_uncheckpointed_bytes: unwritten, keelson_value_cache_bytes: cached } = metrics;
    sizes = `${megabytes(cached)} are cached, and ${megabytes(unwritten)} not checkpointed`;
    return unwritten === 0 && cached <= cacheSize * 15 / 16 && metrics;
  };
  return until(look, () => `the cache settles: ${sizes}`, { timeoutMs: WAIT_MS_MAX, pollMs: 100 });
}

function keyOf(index: number): Uint8Array {
  return bytes(`/registry/pods/default/deployment-${String(index).padStart(8, "0")}`);
}

function valueOf(index: number): Uint8Array {
  return new Uint8Array(new Uint32Array(VALUE_SIZE / 4).fill(index).buffer);
}

function checkValue(value: Uint8Array, index: number): void {
  check(Buffer.compare(value, valueOf(index)) === 0, `key ${index} has another value`);
}

function anonymousMemory({ pid }: Server): number {
  return Number(/^RssAnon:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) * 1024;
}
