/** What a survivor and the archive know together, with a log that is cut, replaced or continued at chosen entries. */
import { beforeAll, expect, test } from "bun:test";
import { loadBase } from "../../src/backup/database_file.ts";
import type { Manifest } from "../../src/backup/format.ts";
import { completeLog, type StoppedLog } from "../../src/backup/mod.ts";
import type { Timeline } from "../../src/backup/timeline.ts";
import { walkLog } from "../../src/backup/walk.ts";
import { silentLogger } from "../../src/io/log.ts";
import { OfflineState } from "../../src/member/mod.ts";
import { BoltDatabase } from "../../src/storage/bolt/mod.ts";
import type { Entry } from "../../src/cluster/raft/mod.ts";
import { recreate, rollBackDisk, save } from "./disasters.ts";
import { BackupWorld, describeState } from "./support.ts";

let world: BackupWorld;
let bases: readonly Manifest[];
let timeline: Timeline;
/** All entries after the first base. */
const recording: Entry[] = [];
let end: number;

beforeAll(async () => {
  world = await BackupWorld.start(3, { baseIntervalMs: 40_000 });
  for (let round = 0; round < 12; round++) {
    for (let i = 0; i < 5; i++) await world.write();
    await world.server.clock.advance(5000);
    await world.archive();
  }
  await world.archive(true);
  const [found] = await world.recordings();
  ({ bases, timeline } = found);
  for await (const { entries } of walkLog(timeline, found.chunks, bases[0], () => {})) recording.push(...entries);
  end = recording.at(-1)!.index;
});

/** A survivor with the first base and the WAL up to `last`, without a commit index for those entries. */
async function survivor(last: number, ...more: Entry[]): Promise<StoppedLog> {
  const state = await world.server.clock.run(loadBase(timeline, bases[0], world.loadParts));
  const entries = [...recording.filter(({ index }) => index <= last), ...more];
  return { state, entries, log: { ranges: [], commit: state.index } };
}

/** The survivor's WAL is that of the member that runs now. */
async function complete(log: StoppedLog, archive = true, of = world, appliedMs: number | "unknown" = bases[0].ms - 1) {
  const archived = {
    recordings: await of.recordings(),
    walDirectory: "data/member/wal",
    appliedMs: appliedMs === "unknown" ? undefined : appliedMs,
  };
  const { state, archivedCount } = await of.server.clock.run(
    completeLog(log, archive ? archived : undefined, of.loadParts),
  );
  return { index: state.index, archivedCount, text: describeState(state) };
}

/** The empty entry with which a leader begins its term. */
const noop = (index: number, term: number): Entry => ({ index, term, type: 0, data: new Uint8Array() });

test("without an archive everything in the log counts", async () => {
  const middle = end - 20;
  expect(await complete(await survivor(middle), false)).toEqual({
    index: middle,
    archivedCount: 0,
    text: world.textAt(middle),
  });
});

test("what the survivor lacks comes from the archive", async () => {
  expect(await complete(await survivor(end - 20))).toEqual({ index: end, archivedCount: 20, text: world.textAt(end) });
});

test("what the survivor has beyond the archive is kept", async () => {
  const { term } = recording.at(-1)!;
  const found = await complete(await survivor(end, noop(end + 1, term), noop(end + 2, term + 1)));
  expect(found).toEqual({ index: end + 2, archivedCount: 0, text: world.textAt(end) });
});

test("entries that the others have replaced are given up, however many there are", async () => {
  const replaced = Array.from({ length: 30 }, (_, i) => noop(end - 9 + i, 1));
  expect(await complete(await survivor(end - 10, ...replaced))).toEqual({
    index: end,
    archivedCount: 10,
    text: world.textAt(end),
  });
});

test("what is missing in the archive does not matter where the survivor has it", async () => {
  const first = world.names(".log")[0];
  expect(world.objects.contents.delete(first)).toBe(true);
  expect(await complete(await survivor(end))).toEqual({ index: end, archivedCount: 0, text: world.textAt(end) });
});

test("a survivor that was away for longer than the archive's log goes back gets the newest base", async () => {
  const last = bases.at(-1)!;
  expect(last.index).toBeGreaterThan(bases[0].index);
  for (const name of [...world.objects.contents.keys()]) {
    const chunk = /\/log\/(\d+)-.*\.log$/.exec(name);
    if (chunk !== null && Number(chunk[1]) <= last.index) world.objects.contents.delete(name);
  }
  const found = await complete(await survivor(bases[0].index + 3));
  expect(found).toMatchObject({ index: end, text: world.textAt(end) });
});

test("that base is refused unless it is known to be later than the survivor's own state", async () => {
  world.objects.contents.delete(bases[0].name);
  for (const appliedMs of ["unknown", world.wallMs] as const) {
    await expect(complete(await survivor(bases[0].index + 3), true, world, appliedMs)).rejects.toThrow(
      "cannot be shown to be the same history",
    );
  }
});

test("that base is refused if the failover logs show a fork, although it is later", async () => {
  const stopped = await survivor(bases[0].index + 3);
  expect((await complete(stopped)).index).toBe(end);
  const forked = await survivor(bases[0].index + 3);
  const ranges = [{ term: bases[0].term - 1, first: 1, last: bases[0].index }];
  await expect(complete({ ...forked, log: { ...forked.log, ranges } })).rejects.toThrow("contradicts");
});

test.each([
  ["re-created, and behind the archive", recreate, 4],
  ["rolled back, and behind the archive", rollBackDisk, 4],
  ["rolled back, and ahead of the archive", rollBackDisk, 25],
])("the archive of the old history is refused for a survivor that was %s", async (_, disaster, writes) => {
  const other = await BackupWorld.start(4);
  await other.pass(2, 3);
  const saved = await save(other);
  // Both histories get the same term.
  await other.stopMember();
  await other.startMember();
  await other.pass(4, 4);
  await other.archive(true);
  await disaster(other, saved);
  await other.writeMany(writes);
  const { disk, clock } = other.server;
  disk.place("survivor.db", (await save(other)).database);
  const state = await clock.run(
    disk.open("survivor.db").then(BoltDatabase.open).then((db) => OfflineState.load(db, silentLogger)),
  );
  await expect(complete({ state, entries: [], log: { ranges: [], commit: state.index } }, true, other)).rejects.toThrow(
    "contradicts what this member has committed",
  );
  await other.server.stop();
});
