import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/io/log.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { Impairments } from "../../../src/member/common/impairments.ts";
import { Leadership, type LeadershipParts } from "../../../src/member/leadership/leadership.ts";
import { Statistics } from "../../../src/member/common/statistics.ts";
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
  const parts = {
    raft,
    log,
    electionTicks: 10,
    tickMs: 100,
    statistics: new Statistics(),
    impairments: new Impairments(),
  };
  const leadership = new Leadership(parts as unknown as LeadershipParts);
  for (const nowMs of [0, 100, 500]) leadership.tick(nowMs);
  raft.progress.members.push({}, {});
  for (const nowMs of [600, 800, 1250]) leadership.tick(nowMs);
  expect(log.lines.map(({ message, fields }) => [message.split(";")[0], fields["exceeded-duration"]])).toEqual([
    ["leader failed to send out heartbeat on time", "250ms"],
  ]);
  expect(parts.statistics.lateHeartbeatCount).toBe(2);
});

test("without a leader, a member is impaired after two election timeouts, and tells of the loss once, after three", () => {
  const raft = { id: 1n, role: "follower", progress: { members: [] } };
  const impairments = new Impairments();
  const parts = { raft, impairments, log: silentLogger, electionTicks: 10, tickMs: 100, statistics: new Statistics() };
  const rest = { clock: { monotonicMs: () => 0 }, replica: { keyspace: { lessor: {} } } };
  const leadership = new Leadership({ ...parts, ...rest } as unknown as LeadershipParts);
  let count = 0;
  leadership.lossListeners.push(() => count++);
  const tick = (times: number, leader: bigint) => {
    leadership.onSoftState({ leader, role: "follower" });
    for (let i = 0; i < times; i++) leadership.tick(0);
    return `${impairments.has("NO_LEADER") ? "impaired" : "sound"} ${count}`;
  };
  expect([tick(20, 0n), tick(9, 0n), tick(1, 2n), tick(29, 0n), tick(1, 0n), tick(100, 0n), tick(1, 2n), tick(30, 0n)])
    .toEqual(["sound 0", "impaired 0", "sound 0", "impaired 0", "impaired 1", "impaired 1", "sound 1", "impaired 2"]);
});
