/**
 * Both ends of a relay on one thread. With KEELSON_RING=4096, the tests of the protocols call their methods through
 * such a relay.
 */
import process from "node:process";
import type { Budget } from "../../src/transport/admission/budget.ts";
import type { Clock } from "../../src/io/clock.ts";
import type { Method } from "../../src/transport/rpc/call/call.ts";
import type { Waker } from "../../src/io/threads.ts";
import { CoreRelay, FrontRelay, linkEnds, Mirror, mirrorMemory } from "../../src/transport/rpc/relay/mod.ts";

/** If this is undefined, the protocol handlers call their methods directly. */
export const RING_SIZE: number | undefined = Number(process.env["KEELSON_RING"]) || undefined;

/** Like the real waker, this one loses a wake-up that comes while no thread waits. `later` schedules each delivery. */
export function wakerBy(later: (wake: () => void) => void): Waker {
  const waiting = new Map<Int32Array, () => void>();
  return {
    wait: (cell, value, onWake) => cell[0] === value ? void waiting.set(cell, onWake) : later(onWake),
    wake(cell) {
      const onWake = waiting.get(cell);
      if (waiting.delete(cell)) later(onWake!);
    },
  };
}

export interface RelayOptions {
  readonly clock: Clock;
  readonly budget: Budget;
  readonly ringSize: number;
  readonly mirrorHalfSize?: number;
  readonly waker?: Waker;
}

export function relayTo(methods: readonly Method[], options: RelayOptions): FrontRelay {
  const { clock, budget, ringSize, waker = wakerBy((wake) => clock.defer(wake)) } = options;
  const [end, frontEnd] = linkEnds(ringSize);
  const mirror = new Mirror(mirrorMemory(options.mirrorHalfSize));
  new CoreRelay({ end, mirror, waker, clock, methods, budget });
  return new FrontRelay(frontEnd, mirror, waker, clock);
}
