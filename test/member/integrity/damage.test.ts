import { expect, test } from "bun:test";
import { DiskError } from "../../../src/io/disk.ts";
import { forwardedDisk, forwardedFile } from "../../../src/io/disk_forward.ts";
import { type Logger, silentLogger } from "../../../src/io/log.ts";
import { BoltDatabase } from "../../../src/storage/bolt/mod.ts";
import type { ClusterMember } from "../../harness/cluster.ts";
import { put } from "../cluster_support.ts";
import {
  compactAll,
  damageValue,
  DATABASE,
  expectAllValues,
  flipBit,
  isWell,
  loadValue,
  positionOf,
  SCRUB,
  startFilled,
} from "./damage_support.ts";

async function expectSoundFile({ disk }: ClusterMember): Promise<void> {
  const database = await BoltDatabase.open(await disk.open(DATABASE));
  await database.verifyAll();
  expect(database.checksums).toBe("verified");
}

test("a member names a damaged value, serves nothing, and repairs itself from one peer", async () => {
  const errors: unknown[] = [];
  const log: Logger = { ...silentLogger, error: (message, fields) => void errors.push({ message, ...fields }) };
  const cluster = await startFilled(3, { log });
  const bad = await cluster.untilLeader();
  const position = positionOf(bad, 2);
  await flipBit(bad, position);
  expect(String(await loadValue(cluster, bad, 2))).toContain('key "key2" at revision 4 is damaged');
  expect(bad.running.impairments.has("QUARANTINED")).toBe(true);
  expect(errors[0]).toMatchObject({ key: "key2", revision: 4, path: DATABASE });
  expect(position - (errors[0] as { position: number }).position).toBeWithin(100, 140);
  await expect(bad.running.openSnapshot()).rejects.toThrow("quarantine");
  await cluster.until(() => isWell(bad));
  expect([bad.running.isLeader, bad.running.statistics.rebuildCount, bad.fatal]).toEqual([false, 1, []]);
  expectAllValues(bad);
  await expectSoundFile(bad);
  await cluster.stopAll();
});

test("a single member stops, and says how to keep the other keys", async () => {
  const cluster = await startFilled(1, { scrub: SCRUB });
  const [machine] = cluster.machines;
  await damageValue(machine, 1);
  await cluster.until(() => machine.fatal.length > 0);
  expect(machine.fatal[0].message).toMatch(/snap\/db: the value of key "key1" at revision 3 .*--drop-damaged/);
  await cluster.stopAll();
});

test.each([
  ["a value that is still in memory", Infinity, (machine: ClusterMember) => positionOf(machine, 1)],
  ["a page header", 1, () => 2 * 4096],
  ["a meta page", 1, () => 20],
  ["the checksums", 1, ({ disk }: ClusterMember) => disk.contents().get(DATABASE)!.length - 4096],
])("the scrub finds damage in %s, and a single member heals its file while it serves", async (_, size, at) => {
  const cluster = await startFilled(1, { scrub: SCRUB, valueCacheSize: size });
  const [machine] = cluster.machines;
  const { statistics } = machine.running;
  await flipBit(machine, at(machine));
  await cluster.until(() => statistics.damagedFileCount === 1 && isWell(machine));
  expect([statistics.quarantineCount, machine.fatal]).toEqual([0, []]);
  expectAllValues(machine);
  await expectSoundFile(machine);
  await cluster.stopAll();
});

test("damage in a compacted value stops no member; the snapshot that meets it fails, and the next one succeeds", async () => {
  const cluster = await startFilled(1);
  const [machine] = cluster.machines;
  await put(cluster, machine, "key1", "new");
  await compactAll(cluster, machine);
  await damageValue(machine, 1);
  const save = async (): Promise<void> => {
    const snapshot = await machine.running.openSnapshot();
    await snapshot.read(new Uint8Array(snapshot.size), 0).finally(() => snapshot.close());
  };
  await expect(cluster.wait(save())).rejects.toThrow("checksum");
  await cluster.until(() => isWell(machine));
  await cluster.wait(save());
  expect([machine.running.statistics.quarantineCount, machine.fatal]).toEqual([0, []]);
  await cluster.stopAll();
});

test("a rewrite does not copy a damaged value, and the old file stays", async () => {
  const cluster = await startFilled(1);
  const [machine] = cluster.machines;
  await damageValue(machine, 1);
  const before = machine.disk.contents().get(DATABASE)!.slice();
  await expect(cluster.wait(machine.running.defragment())).rejects.toThrow('key "key1" at revision 3 is damaged');
  await cluster.until(() => machine.fatal.length > 0);
  expect(Buffer.compare(machine.disk.contents().get(DATABASE)!, before)).toBe(0);
  await cluster.stopAll();
});

test.each([[1, false], [Infinity, true]])(
  "after %p failed reads, a single member has stopped: %p",
  async (count, stops) => {
    const cluster = await startFilled(1);
    const [machine] = cluster.machines;
    await cluster.stop(machine);
    const { disk } = machine;
    let left = 0;
    const open: typeof disk.open = async (path, options) => {
      const file = await disk.open(path, options);
      return {
        ...forwardedFile(file),
        readCached: () => undefined,
        readLater: (target, position) =>
          left-- > 0 ? Promise.reject(new DiskError("EIO", "read", path)) : file.readLater(target, position),
      };
    };
    await cluster.wait(cluster.begin(machine, { disk: { ...forwardedDisk(disk), open } }));
    left = count;
    expect(String(await loadValue(cluster, machine, 1))).toContain("EIO");
    await cluster.until(() => machine.fatal.length > 0 || isWell(machine));
    expect(machine.fatal.length > 0).toBe(stops);
    if (!stops) expectAllValues(machine);
    await cluster.stopAll();
  },
);
