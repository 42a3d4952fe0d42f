import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Disk } from "../../../src/io/disk.ts";
import { silentLogger as log } from "../../../src/io/log.ts";
import { systemClock as clock, systemDisk, systemEntropy as entropy } from "../../../src/io/system/mod.ts";
import { DiskState } from "../../../src/server/autopilot/disk_state.ts";

const BEGUN = '{"disk":"a1","stage":"begun"}';
const ROOT = mkdtempSync(join(tmpdir(), "keelson-autopilot-"));
afterAll(() => rmSync(ROOT, { recursive: true }));

/** A real directory, since the simulated disk renames only within one. */
function machineWith(files: Record<string, string>): string {
  const root = mkdtempSync(join(ROOT, "m"));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

function open(root: string, wal = "d/member/wal", disk: Disk = systemDisk): Promise<DiskState> {
  const config = { dataDir: join(root, "d"), walDir: join(root, wal), isWalDirDedicated: !wal.startsWith("d/") };
  return DiskState.open({ disk, clock, entropy, log, config });
}

function dataIn(root: string): string[] {
  return readdirSync(root, { recursive: true, encoding: "utf8" }).filter((path) => /\/db$|\.wal$/.test(path));
}

/** Ends the work before the rename or removal with that number. */
function endingAt(limit: number): Disk {
  let count = 0;
  return new Proxy(systemDisk, {
    get: (disk, name: keyof Disk) =>
      (name === "rename" || name === "remove") && count++ === limit
        ? () => Promise.reject(new Error("killed"))
        : disk[name].bind(disk),
  });
}

test("an empty disk stays empty until it decides something, so a restore can still fill it", async () => {
  const root = machineWith({});
  const state = await open(root);
  expect([state.hasWal, state.wasMember, readdirSync(root)]).toEqual([false, false, []]);
  await state.save({ disk: state.record.disk, stage: "decided" });
  expect((await open(root)).record).toEqual(state.record);
});

test("a database whose WAL is missing stays in place, and its identity ends only when it is set aside", async () => {
  const root = machineWith({ "d/autopilot.json": BEGUN, "d/member/snap/db": "keys" });
  const state = await open(root);
  expect([state.lacksWal, state.record.disk, dataIn(root)]).toEqual([true, "a1", ["d/member/snap/db"]]);
  await state.setAside();
  const { record, wasMember, lacksWal } = state;
  expect([record.stage, record.disk === "a1", wasMember, lacksWal]).toEqual(["empty", false, true, false]);
  expect(dataIn(root)).toEqual([expect.stringMatching(/^d\/removed-a1-\w+\/member\/snap\/db$/)]);
});

test("a directory that another process uses is not set aside", async () => {
  const root = machineWith({ "d/member/snap/db": "keys" });
  const file = await systemDisk.open(join(root, "d/member/snap/db"), { write: true });
  await file.tryLock();
  await expect(open(root, "other")).rejects.toThrow("another process uses the data directory");
  await file.close();
});

test("a damaged record is an error that names the file", async () => {
  await expect(open(machineWith({ "d/autopilot.json": '{"disk":"0"' }))).rejects.toThrow("autopilot.json is damaged");
});

test.each(["d/member/wal", "w"])(
  "a kill while %s is set aside leaves the whole member or an empty one",
  async (wal) => {
    const outcomes = new Set<boolean>();
    for (let limit = 0, isDone = false; !isDone; limit++) {
      const root = machineWith({ "d/autopilot.json": BEGUN, "d/member/snap/db": "keys", [`${wal}/0.wal`]: "entries" });
      isDone = await (await open(root, wal, endingAt(limit))).setAside().then(() => true, ({ message }) => {
        expect(message).toBe("killed");
        return false;
      });
      const { hasWal, record } = await open(root, wal);
      expect(dataIn(root).map((path) => path.includes("removed-"))).toEqual([!hasWal, !hasWal]);
      expect(record.disk === "a1").toBe(hasWal);
      outcomes.add(hasWal);
    }
    expect(outcomes.size).toBe(2);
  },
);

test.each([true, false])(
  "data that is set aside is kept, and prevents a founding unless unused (%p)",
  async (isUnused) => {
    const root = machineWith({ "d/member/snap/db": "keys" });
    const state = await open(root);
    await state.setAside({ isUnused });
    expect([state.wasMember, (await open(root)).wasMember]).toEqual([!isUnused, !isUnused]);
    expect(dataIn(root)).toEqual([expect.stringMatching(/^d\/removed-.*\/member\/snap\/db$/)]);
  },
);

test.each([0, 1])("a move of unused data that ended at step %d is not resumed without a new check", async (step) => {
  const root = machineWith({ "d/member/snap/db": "keys", "d/backup/file": "" });
  const state = await open(root, undefined, endingAt(step));
  await expect(state.setAside({ isUnused: true })).rejects.toThrow("killed");
  expect((await open(root)).wasMember).toBe(false);
  expect(dataIn(root)).toEqual(["d/member/snap/db"]);
});
