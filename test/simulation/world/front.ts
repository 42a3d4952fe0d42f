/** A front thread before a simulated member: the real relay on tiny rings, whose wake-ups come late and overtake each other. */

import type { Budget, BudgetShare } from "../../../src/transport/admission/budget.ts";
import type { Method } from "../../../src/transport/rpc/call/call.ts";
import { relayTo, wakerBy } from "../../harness/relay.ts";
import type { ProcessTime } from "./clock.ts";
import type { Coverage } from "./coverage.ts";
import type { Random } from "./random.ts";

const RING_SIZES = [256, 512, 4096];
const CONNECTIONS = 3;

/** A few events fill it, so that watchers often have to fetch theirs. */
const MIRROR_HALF_SIZE = 2048;

export interface SimulatedFront {
  readonly methods: readonly Method[];
  /** The share of any of its connections. */
  readonly share: () => BudgetShare;
}

export function startFront(
  methods: readonly Method[],
  { time, budget, random, coverage }: { time: ProcessTime; budget: Budget; random: Random; coverage: Coverage },
): SimulatedFront {
  let fullCount = 0;
  const waker = wakerBy((wake) => {
    const isLate = random.chance(0.05);
    if (isLate) coverage.count("fronts: late wake-ups");
    for (; fullCount < relay.link.fullCount; fullCount++) coverage.count("fronts: full rings");
    time.run(random.between(0, isLate ? 30 : 0.2), wake);
  });
  const relay = relayTo(methods, {
    clock: time,
    budget,
    ringSize: random.pick(RING_SIZES),
    mirrorHalfSize: MIRROR_HALF_SIZE,
    waker,
  });
  // These clients have no socket, and each waits for its answer before it asks again.
  const client = { remoteAddress: "clients", hold() {}, release() {} };
  const lanes = Array.from({ length: CONNECTIONS }, () => relay.connect(client, budget.share(client.remoteAddress)));
  return { methods: relay.methods(methods), share: () => random.pick(lanes).share };
}
