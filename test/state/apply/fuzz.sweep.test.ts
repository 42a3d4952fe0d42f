/**
 * Random and hostile entries, applied by two members that differ in everything in which members may differ. They must agree
 * on each outcome, and after each batch on every bucket. From time to time one of them is started again.
 *
 * KEELSON_FUZZ=1000000 applies as many entries; KEELSON_SEED=N begins elsewhere.
 */
import { expect, test } from "bun:test";
import { seeds } from "../../harness/seeds.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";
import { Machine } from "./fuzz/machine.ts";
import { RequestSource } from "./fuzz/requests.ts";

const ENTRY_COUNT = Number(process.env.KEELSON_FUZZ ?? 20_000);
const BATCH_SIZE = 500;
const BATCHES_PER_RESTART = 7;

const SEEDS = seeds([1, 2]);

test.each(SEEDS)("whatever the log holds, members come to the same state (seed %d)", async (seed) => {
  const random = new SimulatedRandom(seed);
  const source = new RequestSource(random);
  const one = new Machine({
    isWaitedFor: true,
    isPrimary: true,
    hashSeed: 1,
    slabSize: 1 << 16,
    quotaBackendBytes: -1,
  });
  const other = new Machine({
    isWaitedFor: false,
    isPrimary: false,
    hashSeed: 2,
    slabSize: 1 << 22,
    quotaBackendBytes: 9000,
  });
  const met = new Map<string | undefined, number>();
  for (let batch = 0; batch * BATCH_SIZE * SEEDS.length < ENTRY_COUNT; batch++) {
    for (let i = 0; i < BATCH_SIZE; i++) {
      const entry = source.next(one);
      const { error, revision } = one.apply(entry);
      met.set(error, (met.get(error) ?? 0) + 1);
      const result = other.apply(entry);
      if (result.error !== error || result.revision !== revision) {
        throw new Error(`entry ${i} of batch ${batch}: ${error} at ${revision}, ${result.error} at ${result.revision}`);
      }
    }
    if (batch % BATCHES_PER_RESTART === BATCHES_PER_RESTART - 1) await (random.chance(0.5) ? one : other).restart();
    expect([batch, other.hash()]).toEqual([batch, one.hash()]);
    expect(other.leases).toBe(one.leases);
    const [raft, members] = one.votes;
    expect(raft).toEqual(members);
  }
  // A generator whose entries are mostly refused would find no bugs.
  const total = [...met.values()].reduce((sum, count) => sum + count, 0);
  expect(met.get(undefined)! / total).toBeGreaterThan(0.2);
  if (process.env.KEELSON_FUZZ !== undefined) console.log(`seed ${seed}:`, Object.fromEntries(met));
}, 600_000);
