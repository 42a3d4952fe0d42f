/** On random facts, failover decides as that of the last release does, except where a change was intended. */

import { expect, test } from "bun:test";
import { join } from "node:path";
import { decide } from "../../../src/client/failover/decide.ts";
import { drawFacts } from "../../client/failover/facts.ts";
import { seeds } from "../../harness/seeds.ts";
import { Random } from "../../simulation/world/random.ts";
import { checkoutOf } from "./releases.ts";

const FACT_COUNT = 500_000;

const released: { decide: typeof decide } = await import(join(checkoutOf("0.6.0"), "src/client/failover/decide.ts"));

test.each(seeds([1]))("only a write that needs no quorum is held longer than by 0.6.0 (seed %i)", (seed) => {
  const random = new Random(seed), differences = new Set<string>();
  for (let count = 0; count < FACT_COUNT; count++) {
    const { view, call } = drawFacts(random), urls = view.endpoints.length === 1 ? "one URL" : "several URLs";
    for (const subject of [call, ...view.links]) {
      const [before, now] = [released.decide(subject, view), decide(subject, view)];
      if (before?.kind === now?.kind && before?.link === now?.link && Bun.deepEquals(before?.calls, now?.calls)) {
        continue;
      }
      // It is now treated as 0.6.0 treats any other write.
      const isLikeOthers = subject === call && released.decide({ ...call, need: "quorum" }, view)?.kind === now?.kind;
      differences.add(
        `${subject === call ? call.need : "link"}, ${urls}, ${before?.kind}, like others: ${isLikeOthers}`,
      );
    }
  }
  expect([...differences]).toEqual(["response, one URL, send, like others: true"]);
}, 120_000);
