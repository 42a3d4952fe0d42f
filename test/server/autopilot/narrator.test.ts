import { expect, test } from "bun:test";
import { wait } from "../../../src/cluster/autopilot/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { Narrator } from "../../../src/server/autopilot/narrator.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

test("a refusal is logged once it lasts, then once a minute, and ends with the next action", () => {
  let nowMs = 0;
  const clock = Object.assign(new SimulatedClock(), { monotonicMs: () => nowMs });
  const warnedMs: number[] = [];
  const narrator = new Narrator(clock, { ...silentLogger, warn: () => void warnedMs.push(nowMs) });
  narrator.tell(wait("LEADER_AWAITED", {}));
  for (nowMs = 1000; nowMs <= 70_000; nowMs += 1000) narrator.tell(wait("VOTER_AWAY", { member: "db3" }));
  expect(warnedMs).toEqual([3000, 63_000]);
  expect(narrator.conditions).toMatchObject([{ code: "VOTER_AWAY", facts: { member: "db3" } }]);
  narrator.tell({ kind: "remove", id: "3", reason: "removing db3" });
  expect(narrator).toMatchObject({
    events: [{ text: "db3 is away, and keeps its place", isRefusal: true }, { text: "removing db3", isRefusal: false }],
    conditions: [],
  });
});
