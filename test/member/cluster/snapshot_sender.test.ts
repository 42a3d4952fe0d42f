import { expect, test } from "bun:test";
import { LogHolds } from "../../../src/member/cluster/log_holds.ts";
import { SnapshotSender } from "../../../src/member/cluster/snapshot_sender.ts";
import { SNAPSHOT_RETRY_MS } from "../../../src/member/common/mod.ts";
import type { SnapshotView } from "../../../src/cluster/peer/mod.ts";
import { type Message, MessageType, newMessage } from "../../../src/cluster/raft/mod.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

function start(transfer: (view: SnapshotView, clock: SimulatedClock) => Promise<boolean>) {
  const clock = new SimulatedClock();
  const log = new RecordingLog();
  const reports: boolean[] = [];
  const raft = { term: 0 };
  const sender = new SnapshotSender({
    origin: () => ({
      origin: "",
      hasJoined: true,
      history: { clusterId: "1", marks: {}, ancestors: [] },
      log: { ranges: [], commit: 0 },
      revision: 1,
    }),
    term: () => raft.term,
    holds: new LogHolds({ clock, commitIndex: () => 1000, matchOf: () => 0 }),
    clock,
    log,
    transport: { sendSnapshot: (_: Message, view: SnapshotView) => transfer(view, clock) } as never,
    openSnapshot: async () => ({ index: 900, size: 120e6, read: async () => 1e6, close: async () => {} }) as never,
    report: (_, hasArrived) => reports.push(hasArrived),
  });
  const send = () => sender.send({ ...newMessage(MessageType.SNAPSHOT, 2n), snapshot: { index: 100 } as never });
  return { clock, log, reports, raft, send };
}

test("snapshots that keep failing are reported after a delay", async () => {
  const { clock, reports, send } = start(async () => false);
  for (let i = 0; i < 4; i++) {
    send();
    await clock.settle();
  }
  expect(reports).toHaveLength(3);
  await clock.advance(SNAPSHOT_RETRY_MS);
  expect(reports).toEqual([false, false, false, false]);
});

test("a long transfer logs its progress, rate and remaining time", async () => {
  const { clock, log, send } = start(async (view, clock) => {
    for (let position = 0; position < view.size; position += 10e6) {
      await view.read(new Uint8Array(0), position);
      await new Promise<void>((resolve) => clock.after(1000, resolve));
    }
    return true;
  });
  send();
  await clock.advance(13_000);
  expect(log.with("still sending").map(({ fields }) => [fields.progress, fields.rate, fields.remaining])).toEqual([
    ["50 MB of 120 MB", "10 MB/s", "7s"],
    ["100 MB of 120 MB", "10 MB/s", "2s"],
  ]);
});

test("a transfer ends with the term in which it began", async () => {
  const { clock, reports, raft, send } = start(async (view) => {
    await view.read(new Uint8Array(1), 0);
    raft.term++;
    return await view.read(new Uint8Array(1), 1).then(() => true, () => false);
  });
  send();
  await clock.advance(1);
  expect([raft.term, reports]).toEqual([1, [false]]);
});
