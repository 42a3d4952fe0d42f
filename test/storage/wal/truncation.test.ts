import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/io/log.ts";
import { PREALLOCATION_MARK_NAME, readWal, segmentName, syncWal, Wal } from "../../../src/storage/wal/mod.ts";
import { type Fault, type Operation, SimulatedDisk } from "../../harness/simulated_disk.ts";
import { stoppedClock } from "./lifetimes.ts";

const PATH = `wal/${segmentName(0, 0)}`;
const FROM = { index: 0, term: 0 };
const OPTIONS = { directory: "wal", clock: stoppedClock, log: silentLogger, segmentSize: 8192, from: FROM };
const VISITOR = { metadata() {}, entry() {} };

function append(wal: Wal, size: number): Promise<void> {
  const entry = { term: 1, index: wal.lastIndex + 1, type: 0, data: new Uint8Array(size).fill(7) } as const;
  return wal.append(undefined, [entry], true);
}

/** Returns a segment with three entries, and the offset at which each record after the header's last one begins. */
async function writeSegment(): Promise<{ bytes: Uint8Array; boundaries: number[] }> {
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, { ...OPTIONS, metadata: { memberId: 7n, clusterId: 9n } });
  const boundaries = [OPTIONS.segmentSize - wal.unusedSize];
  for (const size of [300, 300, 10]) {
    await append(wal, size);
    boundaries.push(OPTIONS.segmentSize - wal.unusedSize);
  }
  await wal.close();
  return { bytes: disk.peek(PATH) as Uint8Array, boundaries };
}

function diskWith(segment: Uint8Array): SimulatedDisk {
  const disk = new SimulatedDisk({ seed: 1 });
  disk.place(PATH, segment);
  return disk;
}

const { bytes, boundaries } = await writeSegment();

test("without a mark, every reader finds a cut within a record, and a start refuses it unless it ends with a sector", async () => {
  for (let size = boundaries[0]; size < boundaries[3] + 20; size++) {
    const segment = bytes.slice(0, size);
    const disk = diskWith(segment);
    const isCertain = boundaries.includes(size) || size > boundaries[3] ? undefined : size % 512 !== 0;
    const ends = [await readWal(disk, "wal", FROM, VISITOR), await syncWal(disk, OPTIONS)];
    expect([size, ...ends.map(({ truncation }) => truncation?.isCertain)]).toEqual([size, isCertain, isCertain]);
    if (isCertain) {
      await expect(Wal.open(disk, OPTIONS, VISITOR)).rejects.toThrow(/was cut short.*recover --to-last-readable/);
      expect(disk.contents()).toEqual(diskWith(segment).contents());
    } else {
      const { lastIndex } = await Wal.open(disk, OPTIONS, VISITOR);
      expect(lastIndex).toBe(boundaries.findLastIndex((boundary) => boundary <= size));
    }
  }
});

test.each([false, true])(
  "a power loss in an append across the end of a short segment is no cut (full: %p)",
  async (isFull) => {
    for (let seed = 1; seed <= 40; seed++) {
      let isAppending = false;
      const fault = ({ kind, path }: Operation): Fault | undefined => {
        if (isFull && kind === "allocate") return { fail: "ENOSPC" };
        return isAppending && kind === "sync" && path === PATH ? "crash-before" : undefined;
      };
      const disk = diskWith(bytes.slice(0, boundaries[3] + 900)).attach({ seed, fault });
      const { wal } = await Wal.open(disk, OPTIONS, VISITOR);
      isAppending = true;
      void append(wal, 950);
      await disk.crashed;
      const { lastIndex } = await Wal.open(disk.crash({ seed }, 0.5), OPTIONS, VISITOR);
      expect(lastIndex).toBeGreaterThanOrEqual(3);
    }
  },
);

const MARKED = { ...OPTIONS, snapDirectory: "snap" };
const MARK_PATH = `snap/${PREALLOCATION_MARK_NAME}`;

function markedDiskWith(segment: Uint8Array): SimulatedDisk {
  const disk = diskWith(segment);
  disk.place(MARK_PATH, new Uint8Array(0));
  return disk;
}

test("with a mark, every reader refuses any cut, unless zeros still follow the last record", async () => {
  for (let size = boundaries[0]; size < boundaries[3] + 20; size++) {
    const segment = bytes.slice(0, size);
    const disk = markedDiskWith(segment);
    const isCertain = size < boundaries[3] + 8 || undefined;
    const ends = [await readWal(disk, "wal", FROM, VISITOR, MARKED), await syncWal(disk, MARKED)];
    expect([size, ...ends.map(({ truncation }) => truncation?.isCertain)]).toEqual([size, isCertain, isCertain]);
    if (isCertain) {
      await expect(Wal.open(disk, MARKED, VISITOR)).rejects.toThrow("was cut short");
      expect(disk.contents()).toEqual(markedDiskWith(segment).contents());
    } else {
      expect((await Wal.open(disk, MARKED, VISITOR)).lastIndex).toBe(3);
    }
  }
});

test.each([false, true])("a start marks a segment only if it can preallocate it (full: %p)", async (isFull) => {
  const fault = ({ kind }: Operation): Fault | undefined =>
    isFull && kind === "allocate" ? { fail: "ENOSPC" } : undefined;
  const disk = markedDiskWith(bytes.slice(0, boundaries[3] + 900)).attach({ seed: 1, fault });
  await Wal.open(disk, MARKED, VISITOR);
  expect(await disk.stat(MARK_PATH) !== undefined).toBe(!isFull);
});

test("no crash in a repair, or in a write that shortens the log, leaves a mark beside a short segment", async () => {
  const torn = bytes.slice().fill(0, 512, 1024);
  const replacement = { term: 2, index: 1, type: 0, data: new Uint8Array(5) } as const;
  const life = async (disk: SimulatedDisk) => {
    const { wal } = await Wal.open(disk, MARKED, VISITOR);
    await append(wal, 600);
    await wal.append({ term: 2, vote: 0n, commit: 0 }, [replacement], true);
    await wal.close();
  };
  let isOver = false;
  let crashCount = 0;
  for (let last = 0; !isOver; last++) {
    for (let seed = 1; seed <= 8; seed++) {
      let count = 0;
      const fault = (): Fault | undefined => count++ === last ? "crash-before" : undefined;
      const disk = markedDiskWith(torn).attach({ seed, fault });
      isOver = await Promise.race([life(disk).then(() => true), disk.crashed.then(() => false)]);
      const restarted = disk.crash({ seed }, 0.5);
      await (await Wal.open(restarted, MARKED, VISITOR)).wal.close();
      expect(await restarted.stat(MARK_PATH)).toBeDefined();
      crashCount++;
    }
  }
  expect(crashCount).toBeGreaterThan(200);
});
