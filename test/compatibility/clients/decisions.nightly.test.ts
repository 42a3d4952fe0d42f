/** On random facts, failover decides as that of the last release does, except where a change was intended. */

import { expect, test } from "bun:test";
import { join } from "node:path";
import { decide } from "../../../src/client/failover/decide.ts";
import { drawFacts } from "../../client/failover/facts.ts";
import { seeds } from "../../harness/seeds.ts";
import { Random } from "../../simulation/world/random.ts";
import { checkoutOf } from "../checkout.ts";

const FACT_COUNT = 500_000;

const released: { decide: typeof decide } = await import(join(checkoutOf("released"), "src/client/failover/decide.ts"));

test.each(seeds([1]))("failover decides as in the last release (seed %i)", (seed) => {
  const random = new Random(seed);
  const differences = new Set<string>();
  for (let count = 0; count < FACT_COUNT; count++) {
    const { view, call } = drawFacts(random);
    const urls = view.endpoints.length === 1 ? "one URL" : "several URLs";
    for (const subject of [call, ...view.links]) {
      const [before, now] = [released.decide(subject, view), decide(subject, view)];
      if (before?.kind === now?.kind && before?.link === now?.link && Bun.deepEquals(before?.calls, now?.calls)) {
        continue;
      }
      differences.add(`${subject === call ? call.need : "link"}, ${urls}: ${before?.kind}, now ${now?.kind}`);
    }
  }
  expect([...differences]).toEqual([]);
}, 120_000);
