/** Who may write to a backup, what a restore then returns, and what expires. */

import { expect, test } from "bun:test";
import { ObjectsError } from "../../src/io/objects.ts";
import { forceNewCluster, recreate, restoreBackup, restoreSnapshot, rollBackDisk, save } from "./disasters.ts";
import { FaultyObjects } from "./faulty_objects.ts";
import { BackupWorld } from "./support.ts";

const SHORT_RETENTION = { baseIntervalMs: 5000, retentionMs: 20_000 };
/** Longer than an owner with an interval of 3 s can be silent. */
const SILENCE_SECONDS = 32;

function obstacleOf({ archiver }: BackupWorld): string | undefined {
  return archiver.statistics.obstacle?.code;
}

async function foldersOf(world: BackupWorld): Promise<string[]> {
  return (await world.recordings()).map(({ name }) => name.folder);
}

async function stored(seed: number, options = {}): Promise<BackupWorld> {
  const world = await BackupWorld.start(seed, options);
  await world.pass(3, 3);
  await world.archive(true);
  return world;
}

/** Restores the original's backup on another machine, whose archiver has the same URL. */
async function copyOf(original: BackupWorld, ...flags: string[]): Promise<BackupWorld> {
  const copy = await BackupWorld.start(99);
  copy.objects = original.objects;
  await restoreBackup(copy, original.moments.at(-1)!, ...flags);
  copy.startArchiver();
  return copy;
}

async function passTogether(worlds: readonly BackupWorld[], seconds: number, writes: number): Promise<void> {
  for (let second = 0; second < seconds; second++) for (const world of worlds) await world.pass(1, writes);
}

test.each([0, 1])("a copy yields to an original with %d writes a second, also after that stops", async (writes) => {
  const original = await stored(1);
  const copy = await copyOf(original);
  await passTogether([original, copy], 2 * SILENCE_SECONDS, writes);
  await original.archive(true);
  const names = original.names("");
  copy.startArchiver();
  await copy.pass(2 * SILENCE_SECONDS, 1);
  expect([obstacleOf(original), obstacleOf(copy), copy.names("")]).toEqual([undefined, "BACKUP_NOT_OWNED", names]);
  await original.expectNewest();
  for (const { server } of [original, copy]) await server.stop();
});

test("a copy with the same cluster ID yields to an idle original whose first WAL segment is purged", async () => {
  const original = await stored(16);
  const segments = () => [...original.server.disk.contents().keys()].filter((path) => path.endsWith(".wal"));
  while (segments().some((path) => path.endsWith("-0000000000000000.wal"))) await original.pass(5, 10);
  await original.archive(true);
  const copy = await copyOf(original, "--bump-revision=0", "--initial-cluster-token=etcd-cluster");
  expect(copy.server.member.clusterId).toBe(original.server.member.clusterId);
  await passTogether([copy, original], 2 * SILENCE_SECONDS, 0);
  expect([obstacleOf(original), obstacleOf(copy), original.names("head/").length])
    .toEqual([undefined, "BACKUP_NOT_OWNED", 1]);
  await original.pass(3, 1);
  await original.archive(true);
  await original.expectNewest();
  for (const { server } of [original, copy]) await server.stop();
});

test("a restored cluster takes over from a silent owner, whose timeline then expires", async () => {
  const world = await stored(2, SHORT_RETENTION);
  const [source] = await foldersOf(world);
  await restoreBackup(world, world.moments.at(-1)!);
  await world.pass(SILENCE_SECONDS - 4, 1);
  expect([obstacleOf(world), world.names("head/").length]).toEqual([undefined, 1]);
  await expect(world.restore({ kind: "revision", revision: 500 })).rejects.toThrow("is between two timelines");
  await world.pass(12, 1);
  await world.archive(true);
  expect(world.names("head/")).toHaveLength(2);
  await world.expectNewest();
  await world.pass(30);
  expect(await foldersOf(world)).toEqual([expect.not.stringContaining(source)]);
  expect(world.failures).toEqual([]);
  await world.server.stop();
});

test("writes that follow a restore are stored at once, and survive further restores before any head", async () => {
  const world = await stored(15);
  for (let count = 0; count < 3; count++) {
    await restoreBackup(world, world.moments.at(-1)!);
    await world.pass(3, 2);
    await world.archive(true);
    await world.expectNewest();
  }
  expect(world.names("head/")).toHaveLength(1);
  await world.pass(SILENCE_SECONDS + 8);
  expect((await world.recordings()).map(({ rank }) => rank).toSorted()).toEqual([0, 1, 2, 3]);
  await world.server.stop();
});

test("an outage of the object store does not count as the owner's silence", async () => {
  const original = await stored(3);
  const copy = await copyOf(original);
  await copy.pass(2);
  const { objects } = copy;
  const { read } = objects;
  objects.read = () => Promise.reject(new ObjectsError("away", "no connection"));
  await copy.pass(2 * SILENCE_SECONDS);
  objects.read = read;
  await copy.pass(5);
  expect([obstacleOf(copy), copy.names("head/").length]).toEqual([undefined, 1]);
  for (const { server } of [original, copy]) await server.stop();
});

test("an adoption stops the previous owner before its next chunk, and applies only once", async () => {
  const original = await stored(4);
  const copy = await copyOf(original);
  await copy.adopt();
  await copy.pass(2, 1);
  await copy.archive(true);
  const names = copy.names("");
  await original.pass(5, 1);
  expect([obstacleOf(original), original.names("")]).toEqual(["BACKUP_NOT_OWNED", names]);
  await copy.expectNewest();
  await original.adopt();
  await passTogether([original, copy], 6, 1);
  await original.archive(true);
  expect([obstacleOf(original), obstacleOf(copy)]).toEqual([undefined, "BACKUP_NOT_OWNED"]);
  await original.expectNewest();
  for (const { server } of [original, copy]) await server.stop();
});

test.each([
  ["a re-created cluster", recreate],
  ["a reverted disk", rollBackDisk],
  ["a restored snapshot", restoreSnapshot],
])("%s that adopts a backup never lets its data expire, nor do its successors", async (_, disaster) => {
  const world = await stored(6, SHORT_RETENTION);
  const saved = await save(world);
  await world.pass(6, 3);
  await world.archive(true);
  const [first] = await foldersOf(world);
  await disaster(world, saved);
  await world.adopt();
  await world.pass(40, 1);
  await forceNewCluster(world);
  await world.pass(40, 1);
  await world.archive(true);
  await restoreBackup(world, world.moments.at(-1)!);
  await world.pass(SILENCE_SECONDS + 40, 1);
  const folders = await foldersOf(world);
  expect([folders.length, folders.includes(first)]).toEqual([2, true]);
  await world.server.stop();
});

test("of two archivers that begin a backup at once, only one stores a timeline", async () => {
  const [a, b] = [await BackupWorld.start(7), await BackupWorld.start(8)];
  b.objects = a.objects;
  b.startArchiver();
  await b.writeMany(5);
  const { objects } = a;
  const { create } = objects;
  objects.create = async (name, data) => {
    if (name.startsWith("head/")) {
      objects.create = create;
      await b.pass(4, 1);
    }
    return await create.call(objects, name, data);
  };
  await a.pass(2, 1);
  await b.archive(true);
  expect([obstacleOf(a), obstacleOf(b), a.names("base.json").length]).toEqual(["BACKUP_NOT_OWNED", undefined, 1]);
  await b.expectNewest();
  for (const { server } of [a, b]) await server.stop();
});

test.each(["missing", "damaged"])("the archiver continues its timeline if the head is %s", async (fault) => {
  const world = await stored(9);
  const folders = await foldersOf(world);
  if (fault === "missing") world.removeHeads();
  else world.objects.contents.get(world.names("head/")[0])![30] ^= 1;
  await world.expectNewest();
  await world.pass(20, 1);
  await world.archive(true);
  expect((await world.recordings()).map(({ name, rank }) => [name.folder, rank])).toEqual([[folders[0], 0]]);
  expect([world.archiver.statistics.loss, world.failures]).toEqual([undefined, []]);
  await world.expectNewest();
  await world.server.stop();
});

test("a backup without a head needs --timeline only if it has several lines", async () => {
  const world = await stored(10);
  await forceNewCluster(world);
  await world.pass(2, 1);
  await world.archive(true);
  const { text } = world.moments.at(-1)!;
  world.removeHeads();
  await world.expectNewest();
  await recreate(world);
  await world.adopt();
  await world.pass(2, 1);
  await world.archive(true);
  world.removeHeads();
  await expect(world.restore({ kind: "newest" })).rejects.toThrow(/several histories.*--timeline 2-.*--timeline 3-/s);
  expect((await world.restore({ kind: "newest" }, 1)).text).toBe(text);
  world.startArchiver();
  await world.pass(2, 1);
  await world.archive(true);
  await world.expectNewest();
  await world.server.stop();
});

test("a timeline outside the chain that ends later makes a restore ask", async () => {
  const world = await stored(11);
  await restoreSnapshot(world, await save(world));
  await world.adopt();
  await world.pass(3, 1);
  await world.archive(true);
  world.objects.contents.delete(world.names("head/").at(-1)!);
  await expect(world.restore({ kind: "newest" })).rejects.toThrow("owns the backup, but another one ends later");
  await world.server.stop();
});

/** Returns an original and its copy, which have both written a backup without a head, as release 0.11.0 lets them. */
async function sharedByBoth(): Promise<[BackupWorld, BackupWorld]> {
  const original = await stored(12);
  const copy = await copyOf(original);
  const shared = original.objects;
  // Each writes to a store of its own, and the two are merged afterwards.
  copy.objects = new FaultyObjects(copy.random);
  copy.startArchiver();
  await passTogether([original, copy], 140, 0);
  for (const [name, data] of copy.objects.contents) if (!shared.contents.has(name)) shared.contents.set(name, data);
  original.removeHeads();
  copy.objects = shared;
  return [original, copy];
}

test("at an upgrade, a copy that has long run beside its original leaves it the first head", async () => {
  const [original, copy] = await sharedByBoth();
  original.startArchiver();
  copy.startArchiver();
  for (let second = 0; second < 2 * SILENCE_SECONDS; second++) {
    await copy.pass(1);
    expect(copy.names("head/")).toEqual([]);
    await original.pass(1, 1);
    // An original that is not upgraded yet writes no head.
    original.removeHeads();
  }
  expect(copy.archiver.statistics.obstacle?.text).toContain(
    `belongs to cluster ${original.server.member.clusterId.toString(16)}`,
  );
  original.startArchiver();
  await passTogether([original, copy], 2 * SILENCE_SECONDS, 0);
  expect([obstacleOf(copy), obstacleOf(original)]).toEqual(["BACKUP_NOT_OWNED", undefined]);
  for (const { server } of [original, copy]) await server.stop();
});

test("at an upgrade, a cluster continues its timeline if its source ran on, but has been retired", async () => {
  const [original, copy] = await sharedByBoth();
  const folders = await foldersOf(copy);
  copy.startArchiver();
  const objectCount = copy.names("").length;
  await copy.pass(8, 1);
  expect([obstacleOf(copy), copy.names("head/")]).toEqual([undefined, []]);
  expect(copy.names("").length).toBeGreaterThan(objectCount);
  await copy.pass(SILENCE_SECONDS, 1);
  expect(copy.names("head/")).toHaveLength(1);
  await copy.archive(true);
  expect([obstacleOf(copy), await foldersOf(copy)]).toEqual([undefined, folders]);
  await copy.expectNewest();
  for (const { server } of [original, copy]) await server.stop();
});

test("a backup that vanishes begins again, and is reported until an operator confirms it", async () => {
  const world = await stored(13);
  world.objects.contents.clear();
  await world.pass(20, 1);
  await world.archive(true);
  await world.expectNewest();
  expect(world.archiver.statistics.loss).toMatchObject({ code: "BACKUP_VANISHED", severity: "problem" });
  await world.adopt();
  await world.pass(1);
  expect(world.archiver.statistics.loss).toBeUndefined();
  await world.server.stop();
});

test.each([0, 20])("a backup that vanishes after %d idle seconds is noticed before the next chunk", async (seconds) => {
  const world = await stored(13);
  await world.pass(seconds);
  world.objects.contents.clear();
  await world.pass(5, 1);
  expect(world.archiver.statistics.loss).toMatchObject({ code: "BACKUP_VANISHED" });
  await world.server.stop();
});

test("an archiver that fails between its head and its first manifest begins again, and reports no loss", async () => {
  const world = await BackupWorld.start(14);
  const { objects } = world;
  const { create } = objects;
  objects.create = (name, data) => {
    if (!name.endsWith("base.json")) return create.call(objects, name, data);
    objects.create = create;
    return Promise.reject(new ObjectsError("away", "no connection"));
  };
  await world.pass(3, 1);
  await world.archive(true);
  expect([world.names("head/").length, world.archiver.statistics.loss]).toEqual([2, undefined]);
  await world.expectNewest();
  await world.server.stop();
});
