import { expect, test } from "bun:test";
import fc from "fast-check";
import { detailsOf } from "../../../src/base/errors/details.ts";
import { ownError } from "../../../src/transport/rpc/call/errors.ts";
import { concatBytes, latin1 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import { applyPlan, planRest, planUndo } from "../../../src/client/rollback/mod.ts";
import { seeds } from "../../harness/seeds.ts";
import { World } from "./support.ts";

const world = new World();

const name = fc.array(fc.constantFrom(0, 1, 0x2f, 0xff), { minLength: 1, maxLength: 4 }).map((all) =>
  Uint8Array.from(all)
);
/** Puts, and deletes where there is no value. */
const writes = fc.array(fc.tuple(name, fc.option(fc.uint8Array({ maxLength: 4 }))), { maxLength: 60, size: "max" });
const scenario = fc.record({
  prefix: fc.constantFrom([0], [0xff], [0xff, 0xff], [1, 0xff]).map((all) => Uint8Array.from(all)),
  before: writes,
  after: writes,
  outside: writes,
  operationsMax: fc.integer({ min: 1, max: 20 }),
  faults: fc.array(fc.constantFrom("none", "lost", "throttled", "fatal", "fatal after"), { maxLength: 4 }),
});

async function write(prefix: Uint8Array, all: readonly [Uint8Array, Uint8Array | null][]): Promise<void> {
  await Promise.all(all.map(([name, value]) => {
    const key = concatBytes([prefix, name]);
    return value === null ? world.etcd.delete(key) : world.etcd.put(key, value);
  }));
}

test.each(seeds([1]))(
  "despite faults a prefix ends as it was, nothing else changes, and undo restores all (seed %d)",
  async (seed) => {
    await fc.assert(
      fc.asyncProperty(scenario, async ({ prefix, before, after, outside, operationsMax, faults }) => {
        await world.etcd.deleteAll("");
        await write(prefix, before);
        const [revision, wanted] = [await world.revision(), await world.state(prefix)];
        await write(prefix, after);
        await write(new Uint8Array(0), outside);
        const [whole, all] = [await world.plan(prefix, revision), await world.state("")];
        // Neither continuing nor undoing needs the history.
        await world.etcd.call(KV.compact, { revision: BigInt(await world.revision()) }).catch(() => {});
        const pending = [...faults];
        const cluster = world.intercepted(async (request, send) => {
          if (request.success.length > operationsMax) {
            throw new EtcdError("INVALID_ARGUMENT", "etcdserver: too many operations in txn request");
          }
          const fault = pending.pop() ?? "none";
          if (fault === "none") return await send();
          if (fault === "throttled") {
            const { message, details } = ownError("RATE_LIMIT_EXCEEDED");
            throw new EtcdError("RESOURCE_EXHAUSTED", message, { details: detailsOf(details) });
          }
          // A refusal. After INTERNAL a key that is absent may have been written and deleted since, which is a conflict.
          if (fault === "fatal") throw new EtcdError("FAILED_PRECONDITION", fault);
          await send();
          throw new EtcdError(fault === "lost" ? "UNAVAILABLE" : "INTERNAL", fault);
        });
        for (let isDone = false; !isDone;) {
          const plan = await planRest(world.etcd, whole, {});
          const outcome = await applyPlan(cluster, plan).catch((error) =>
            void expect(error.message).toStartWith("fatal")
          );
          isDone = outcome !== undefined;
          if (outcome) {
            expect(outcome.create + outcome.update + outcome.delete + outcome.alreadyDone).toBe(whole.changeCount);
          }
        }
        const others = Object.entries(all).filter(([key]) => !key.startsWith(latin1(prefix)));
        expect(await world.state("")).toEqual({ ...Object.fromEntries(others), ...wanted });
        await applyPlan(world.etcd, await planUndo(world.etcd, whole, {}));
        expect(await world.state("")).toEqual(all);
      }),
      { seed, numRuns: 15 },
    );
  },
);
