import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/io/log.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { Leadership, type LeadershipParts } from "../../../src/member/leadership/leadership.ts";
import { Statistics } from "../../../src/member/core/statistics.ts";
import { type Entry, EntryType } from "../../../src/cluster/raft/mod.ts";

test("an only voter reads alone, but not behind what a learner may have executed already", () => {
  const raft = { id: 1n, canReadAlone: true, role: "leader", term: 2, commitIndex: 9, progress: { members: [{}] } };
  const replica = { appliedIndex: 7 };
  const parts = { raft, replica, log: silentLogger, electionTicks: 10, onLeading() {} };
  const leadership = new Leadership(parts as unknown as LeadershipParts);
  expect(leadership.canReadAlone).toBe(false);
  leadership.onEmptyEntry({ term: 2, index: 5, type: EntryType.NORMAL, data: new Uint8Array() } satisfies Entry);
  expect(leadership.canReadAlone).toBe(true);
  raft.progress.members.push({});
  expect(leadership.canReadAlone).toBe(false);
  replica.appliedIndex = 9;
  expect(leadership.canReadAlone).toBe(true);
});

test("a leader that did not tick in time tells of its late heartbeats, if there is anybody to send them to", () => {
  const log = new RecordingLog();
  const raft = { id: 1n, role: "leader", progress: { members: [{}] } };
  const parts = { raft, log, electionTicks: 10, tickMs: 100, statistics: new Statistics() };
  const leadership = new Leadership(parts as unknown as LeadershipParts);
  for (const nowMs of [0, 100, 500]) leadership.tick(nowMs);
  raft.progress.members.push({}, {});
  for (const nowMs of [600, 800, 1250]) leadership.tick(nowMs);
  expect(log.lines.map(({ message, fields }) => [message.split(";")[0], fields["exceeded-duration"]])).toEqual([
    ["leader failed to send out heartbeat on time", "250ms"],
  ]);
  expect(parts.statistics.lateHeartbeatCount).toBe(2);
});
