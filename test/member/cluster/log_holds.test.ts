import { expect, test } from "bun:test";
import { LogHolds, SNAPSHOT_RELEASE_DELAY_MS } from "../../../src/member/cluster/log_holds.ts";
import { SnapshotSender } from "../../../src/member/cluster/snapshot_sender.ts";
import { MessageType, newMessage } from "../../../src/cluster/raft/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

async function afterTransfer(transferMs = 0) {
  const clock = new SimulatedClock();
  const leader = { commit: 1000, match: 0 };
  const holds = new LogHolds({ clock, commitIndex: () => leader.commit, matchOf: () => leader.match });
  holds.hold(2n, { index: 100, snapshotSize: 5 });
  await clock.advance(transferMs);
  holds.onArrived(2n);
  return { clock, leader, holds };
}

test("the log is held for as long as the receiver lags, even if it keeps pace with the writes", async () => {
  const { clock, leader, holds } = await afterTransfer();
  expect(holds.current).toEqual({ index: 100, snapshotSize: 5 });
  for (let second = 0; second < 300; second++) {
    leader.commit += 400;
    leader.match = leader.commit - 1000;
    await clock.advance(1000);
    expect(holds.current?.index).toBe(leader.match);
  }
  leader.match = leader.commit;
  await clock.advance(2000);
  expect(holds.current).toBeUndefined();
});

test("after a long transfer the log is held for a long installation, even while the receiver does not lag", async () => {
  const { clock, leader, holds } = await afterTransfer(60_000);
  leader.match = leader.commit;
  await clock.advance(200_000);
  expect(holds.current?.index).toBe(leader.match);
  await clock.advance(60_000);
  expect(holds.current).toBeUndefined();
});

test("a receiver that makes no progress releases the log", async () => {
  const { clock, holds } = await afterTransfer();
  await clock.advance(SNAPSHOT_RELEASE_DELAY_MS + 1000);
  expect(holds.current).toBeUndefined();
});

test("the log is held from the snapshot that raft names, even if the file that is sent is newer", async () => {
  const holds = new LogHolds({ clock: new SimulatedClock(), commitIndex: () => 1000, matchOf: () => 0 });
  const reported = Promise.withResolvers<boolean>();
  const file = { index: 900, size: 5, close: async () => {} };
  const sender = new SnapshotSender({
    origin: () => ({
      origin: "",
      hasJoined: true,
      history: { clusterId: "1", marks: {}, ancestors: [] },
      log: { ranges: [], commit: 0 },
      revision: 1,
    }),
    term: () => 0,
    holds,
    clock: new SimulatedClock(),
    log: { info() {} } as never,
    transport: { sendSnapshot: async () => true } as never,
    openSnapshot: async () => file as never,
    report: (_, hasArrived) => reported.resolve(hasArrived),
  });
  sender.send({ ...newMessage(MessageType.SNAPSHOT, 2n), snapshot: { index: 100 } as never });
  expect(await reported.promise).toBe(true);
  expect(holds.current).toEqual({ index: 100, snapshotSize: 5 });
});
