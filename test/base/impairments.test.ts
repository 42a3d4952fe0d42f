import { expect, test } from "bun:test";
import { condition, conditionOf, impairmentsIn, TOLERATED } from "../../src/base/conditions/condition.ts";
import { IMPAIRMENTS } from "../../src/base/conditions/impairments.ts";

test("each impairment has the effects that the manual describes", () => {
  const rows = Object.entries(IMPAIRMENTS).map(([code, { servesOnly, turnsAway, check, isUncounted }]) =>
    [code, servesOnly && "refuses", turnsAway && `turns away ${turnsAway}`, check, isUncounted && "uncounted"]
      .filter(Boolean).join(", ")
  );
  expect(rows).toEqual([
    "QUARANTINED, refuses, turns away always, quarantine, uncounted",
    "FALLING_BEHIND, refuses, turns away while another leads, capacity, uncounted",
    "DISK_TOO_SLOW, refuses, turns away while another leads, disk_speed, uncounted",
    "MEMBER_FULL, uncounted",
    "DISK_STALLED, disk, uncounted",
    "DISK_LAGGING, disk, uncounted",
    "LEARNER, refuses, non_learner",
    "ALARM_CORRUPT, data_corruption",
    "FRONT_THREAD_STALLED, serializable_read",
    "STARTING, startup, uncounted",
    "INSTALLING_SNAPSHOT, snapshot, uncounted",
    "NO_LEADER, linearizable_read, uncounted",
  ]);
});

test("a stall is an impairment unless its member tolerates it", () => {
  const checksOf = (facts: object) =>
    impairmentsIn([conditionOf("QUOTA_LOW"), condition("DISK_STALLED", { stalledMs: 600, ...facts })])
      .map(({ check }) => check);
  expect([checksOf({}), checksOf(TOLERATED)]).toEqual([["disk"], []]);
});
