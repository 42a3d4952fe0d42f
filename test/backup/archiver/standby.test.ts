import { expect, test } from "bun:test";
import { Standby, TAKEOVER_MS } from "../../../src/backup/archiver/standby.ts";
import type { Poll } from "../../../src/backup/archiver/observer.ts";
import { Archive } from "../../../src/backup/mod.ts";
import { heartbeatName, manifestName, timelinePointerName } from "../../../src/backup/names.ts";
import { storePointer } from "../../../src/backup/pointers.ts";
import type { Clock } from "../../../src/io/clock.ts";
import { seededEntropy } from "../../harness/member.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";
import { FaultyObjects } from "../faulty_objects.ts";
import { counting, noRequests } from "../requests.ts";
import { TOOLS } from "../support.ts";

const HEARTBEAT_MS = 60_000;
/** The longest time between two checks by a standby, including its jitter and a polling interval of one second. */
const LOOK_MS_MAX = 19_000;
const [FIRST, SECOND] = ["aa-000001-abcdef", "aa-000002-abcdef"];

/** The standby of an idle member. It judges by names alone, so the objects have no contents. */
async function start() {
  const objects = new FaultyObjects(new SimulatedRandom(1));
  const counts = noRequests();
  let nowMs = 0;
  let timelineCount = 0;
  const standby = new Standby({
    clock: { monotonicMs: () => nowMs } as Clock,
    entropy: seededEntropy(1),
    archive: new Archive({ ...TOOLS, objects: counting(objects, counts) }),
    intervalMs: 10_000,
    heartbeatMs: HEARTBEAT_MS,
  });
  const poll = { status: { appliedIndex: 5 }, run: { cluster: "aa", notes: { dropTo() {} } } } as unknown as Poll;
  const store = (name: string) => objects.contents.set(name, Uint8Array.of(1));
  const begin = async (folder: string) => {
    const name = manifestName(folder, 5, 0);
    store(name);
    await storePointer(objects, timelinePointerName(++timelineCount), { name, size: 1 });
  };
  /** Calls `work` once per heartbeat period. Returns the time until the takeover, or undefined if there was none. */
  const pass = async (ms: number, work: () => void) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 1000, nowMs += 1000) {
      if (passedMs % HEARTBEAT_MS === 0) work();
      if (await standby.isNeeded(poll)) return passedMs;
    }
    return undefined;
  };
  const heartbeatIn = (folder: string) => () => store(`${folder}/log/${heartbeatName(5, nowMs, "0".repeat(16))}`);
  await begin(FIRST);
  await pass(HEARTBEAT_MS, heartbeatIn(FIRST));
  return { counts, store, begin, pass, heartbeatIn };
}

test("a standby lists only the log while its timeline advances", async () => {
  const { counts, pass, heartbeatIn } = await start();
  const before = counts.LIST;
  expect(await pass(600_000, heartbeatIn(FIRST))).toBeUndefined();
  expect(counts.LIST - before).toBeLessThanOrEqual(600_000 / (TAKEOVER_MS / 4));
});

test("a standby takes over a silent new timeline in time, although a clone continues the old one", async () => {
  const { begin, pass, heartbeatIn } = await start();
  await begin(SECOND);
  expect(await pass(600_000, heartbeatIn(FIRST))).toBeLessThanOrEqual(HEARTBEAT_MS + TAKEOVER_MS + 2 * LOOK_MS_MAX);
});

test("a standby waits for a new timeline without a pointer, during its first base and afterwards", async () => {
  const { store, pass, heartbeatIn } = await start();
  let pieceCount = 0;
  expect(await pass(600_000, () => store(`${SECOND}/base/5-0/${++pieceCount}.zst`))).toBeUndefined();
  store(manifestName(SECOND, 5, 0));
  expect(await pass(600_000, heartbeatIn(SECOND))).toBeUndefined();
  expect(await pass(600_000, () => {})).toBeLessThanOrEqual(TAKEOVER_MS + 2 * LOOK_MS_MAX);
});
