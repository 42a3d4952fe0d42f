import { expect, test } from "bun:test";
import type { Clock } from "../../../src/io/clock.ts";
import { EntryTimeline } from "../../../src/member/common/entry_timeline.ts";

test("a slow answer is explained by the time that its entry was written, committed and applied", () => {
  let nowMs = 0;
  const turn = {
    get startMs() {
      return nowMs;
    },
  };
  const timeline = new EntryTimeline({ monotonicMs: () => nowMs } as Clock, turn);
  const at = (ms: number, step: () => void) => {
    nowMs = ms;
    step();
  };
  at(10, () => timeline.onWriteBegun(5));
  at(30, () => timeline.onWritten(5));
  at(31, () => timeline.onWriteBegun(9));
  at(60, () => timeline.onCommitted(7));
  nowMs = 100;
  expect(timeline.phases(4)).toBeUndefined();
  timeline.servedIndex = 5;
  expect(timeline.phases(4)).toEqual({ queue: 6, disk: 20, raft: 30, apply: 40 });
  // The entry was committed before this member's own disk had it.
  timeline.servedIndex = 7;
  expect(timeline.phases(30)).toEqual({ queue: 1, disk: 29, raft: 0, apply: 40 });
});

test("what is long past is forgotten, and not made up", () => {
  const timeline = new EntryTimeline({ monotonicMs: () => 1 } as Clock, { startMs: 1 });
  for (let index = 1; index < 3000; index++) {
    timeline.onWriteBegun(index);
    timeline.onWritten(index);
    timeline.onCommitted(index);
  }
  timeline.servedIndex = 3;
  expect(timeline.phases(0)).toBeUndefined();
  timeline.servedIndex = 2999;
  expect(timeline.phases(0)).toEqual({ queue: 1, disk: 0, raft: 0, apply: 0 });
});
