import { expect, test } from "bun:test";
import { AssertionError } from "../../../src/base/assert.ts";
import { concatBytes, equalBytes } from "../../../src/base/bytes.ts";
import { WAL_WRITE_SIZE_MAX } from "../../../src/storage/wal/limits.ts";
import { type Disk, DiskError } from "../../../src/io/disk.ts";
import { forwardedDisk, forwardedFile } from "../../../src/io/disk_forward.ts";
import { silentLogger } from "../../../src/io/log.ts";
import type { Entry } from "../../../src/cluster/raft/mod.ts";
import { Wal, WalError, type WalVisitor } from "../../../src/storage/wal/mod.ts";
import { segmentName } from "../../../src/storage/wal/segment.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { stoppedClock } from "./lifetimes.ts";

const metadata = { memberId: 7n, clusterId: 9n };
const options = { directory: "wal", clock: stoppedClock, log: silentLogger, segmentSize: 4096 };
const openOptions = { ...options, from: { index: 0, term: 0 } };

function entry(index: number, size: number): Entry {
  return { term: 1, index, type: 0, data: new Uint8Array(size).fill(1 + index % 255) };
}

function state(commit: number) {
  return { term: 1, vote: 7n, commit };
}

function collect(): WalVisitor & { entries: Entry[] } {
  const entries: Entry[] = [];
  return { entries, metadata() {}, entry: (entry) => entries.push(entry) };
}

test("etcd's own log is read: metadata, entries in order, the last hard state", async () => {
  const text = await Bun.file(new URL("golden/etcd_3.7.1_first_start.hex", import.meta.url)).text();
  const records = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  const content = new Uint8Array(options.segmentSize);
  content.set(concatBytes(records.map((line) => Uint8Array.fromHex(line))));
  const disk = new SimulatedDisk({ seed: 1 });
  disk.place("wal/0000000000000000-0000000000000000.wal", content);
  const visitor = collect();
  const opened = await Wal.open(disk, openOptions, visitor);
  expect(opened.metadata).toEqual({ memberId: 655066372522343161n, clusterId: 15967972750642569462n });
  expect(visitor.entries.map(({ index, term, type, data }) => [index, term, type, data.length])).toEqual([
    [1, 1, 1, 94],
    [2, 2, 0, 0],
    [3, 2, 0, 61],
    [4, 2, 0, 23],
    [5, 2, 0, 23],
    [6, 2, 0, 23],
    [7, 2, 0, 23],
  ]);
  expect(opened.hardState).toEqual({ term: 2, vote: 655066372522343161n, commit: 7 });
  expect(opened.tail).toEqual([]);
});

test("an append larger than one write is split, each part durable before the next", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, { ...options, metadata });
  const from = disk.trace.length;
  // The second entry is also larger than the reader's buffer.
  await wal.append(state(0), [entry(1, 10), entry(2, 2 * WAL_WRITE_SIZE_MAX), entry(3, 10)], true);
  const operations = disk.trace.slice(from).filter((line) => !/0\.tmp( \d+)?$/.test(line));
  const first = "wal/0000000000000000-0000000000000000.wal";
  const size = WAL_WRITE_SIZE_MAX;
  const end = 2 * size + 200;
  expect(operations.slice(0, 7)).toEqual([
    `write ${first} [64, ${size})`,
    `sync ${first}`,
    `write ${first} [${size}, ${2 * size})`,
    `sync ${first}`,
    `write ${first} [${2 * size}, ${end})`,
    `truncate ${first} ${end}`,
    `sync ${first}`,
  ]);
  await wal.append(state(3), [], false);
  await wal.close();
  const visitor = collect();
  await Wal.open(disk, openOptions, visitor);
  expect(visitor.entries.map(({ data }) => data.length)).toEqual([10, 2 * WAL_WRITE_SIZE_MAX, 10]);
  expect(equalBytes(visitor.entries[1].data, entry(2, 2 * WAL_WRITE_SIZE_MAX).data)).toBe(true);
});

test("a large append whose second part is lost with the power is cut off, wherever in a record that begins", async () => {
  const segmentSize = WAL_WRITE_SIZE_MAX + 4096;
  for (const shift of [0, 24, 48]) {
    let syncsLeft = Infinity;
    const disk = new SimulatedDisk({
      seed: 1,
      fault: ({ kind }) => kind === "sync" && --syncsLeft === 0 ? "crash-before" : undefined,
    });
    const wal = await Wal.create(disk, { ...options, segmentSize, metadata });
    syncsLeft = 2;
    const small = Array.from({ length: 30 }, (_, i) => entry(i + 2, 20));
    void wal.append(state(0), [entry(1, WAL_WRITE_SIZE_MAX - 1000 + shift), ...small], true);
    await disk.crashed;
    const { tail } = await Wal.open(disk.crash({ seed: 1 }, 0), { ...openOptions, segmentSize }, collect());
    expect(tail.length).toBeGreaterThan(1);
    expect(tail.length).toBeLessThan(31);
  }
});

test("the committed entries come while the log is read, each once, and the rest at the end", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, { ...options, metadata });
  for (let index = 1; index <= 100; index++) {
    await wal.append(state(Math.max(0, index - 3)), [entry(index, 150)], true);
  }
  await wal.close();
  const visitor = collect();
  const opened = await Wal.open(disk, openOptions, visitor);
  expect(visitor.entries.map(({ index }) => index)).toEqual(Array.from({ length: 97 }, (_, i) => i + 1));
  expect(opened.tail.map(({ index }) => index)).toEqual([98, 99, 100]);
});

test("a log is not created over the files of others", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  disk.place("wal/notes.txt", new Uint8Array(3));
  const creating = Wal.create(disk, { ...options, metadata });
  await expect(creating).rejects.toThrow("files in the way of a new log");
  expect([...disk.contents().keys()]).toEqual(["wal/", "wal/notes.txt"]);
});

test("a log for which there is no room says what to do", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  disk.capacity = 1000;
  const creating = Wal.create(disk, { ...options, metadata });
  await expect(creating).rejects.toThrow(/cannot create the WAL: allocate .*: ENOSPC; free some space and restart/);
});

test("a second opening of a log is refused while the first lasts", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, { ...options, metadata });
  const second = Wal.open(disk, openOptions, collect());
  await expect(second).rejects.toThrow("wal/0000000000000000-0000000000000000.wal, byte 0: locked by another process");
  await expect(second).rejects.toBeInstanceOf(WalError);
  await wal.close();
  await (await Wal.open(disk, openOptions, collect())).wal.close();
});

test("released segments may be locked by others, the last that may hold earlier entries may not", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, { ...options, metadata });
  // Segments begin with entries 0, 2, 3, 4 and 5.
  for (let index = 1; index <= 4; index++) await wal.append(state(index - 1), [entry(index, 5000)], true);
  const lockable = async () => {
    const names: number[] = [];
    for (const name of (await disk.list("wal")).filter((name) => name.endsWith(".wal"))) {
      const file = await disk.open(`wal/${name}`);
      if (await file.tryLock()) names.push(Number(`0x${name.slice(17, 33)}`));
      await file.close();
    }
    return names;
  };
  expect(await lockable()).toEqual([]);
  await wal.releaseTo(2);
  expect(await lockable()).toEqual([]);
  await wal.releaseTo(4);
  expect(await lockable()).toEqual([0, 2]);
  await wal.releaseTo(1000);
  expect(await lockable()).toEqual([0, 2, 3, 4]);
});

test("appends do not overlap: the second is a programmer's error", async () => {
  const disk = new SimulatedDisk({ seed: 1, fault: ({ kind }) => kind === "sync" ? { stall: 50 } : undefined });
  const wal = await Wal.create(disk, { ...options, metadata });
  const first = wal.append(state(0), [entry(1, 10)], true);
  await expect(wal.append(state(0), [entry(2, 10)], true)).rejects.toBeInstanceOf(AssertionError);
  await first;
  await wal.append(state(1), [entry(2, 10)], true);
});

test("every sync is measured, and a slow one is warned of as etcd does", async () => {
  let nowMs = 0;
  let tookMs = 5;
  const clock = { ...stoppedClock, monotonicMs: () => nowMs };
  const disk = new SimulatedDisk({
    seed: 1,
    latency: async ({ kind }) => {
      await undefined;
      if (kind === "sync") nowMs += tookMs;
    },
  });
  const synced: number[] = [];
  let written = 0;
  const observer = {
    synced: (durationMs: number) => synced.push(durationMs),
    written: (size: number) => void (written += size),
  };
  const warnings: string[] = [];
  const log = { ...silentLogger, warn: (message: string) => warnings.push(message) };
  const wal = await Wal.create(disk, { ...options, clock, observer, log, metadata });
  await wal.append(state(0), [entry(1, 100)], true);
  expect(synced).toEqual([5]);
  expect(written).toBe(152);
  tookMs = 1500;
  await wal.append(undefined, [entry(2, 100)], true);
  expect(synced).toEqual([5, 1500]);
  expect(warnings).toEqual(["slow fdatasync"]);
});

test("a directory that exists is used in place, whatever operation of an earlier start was the last", async () => {
  for (let count = 0, isDone = false; !isDone; count++) {
    let left = count;
    const disk = new SimulatedDisk({ seed: count, fault: () => left-- <= 0 ? { fail: "EIO" } : undefined });
    disk.place("wal/lost+found/file", new Uint8Array(3));
    isDone = await Wal.create(disk, { ...options, metadata }).then(() => true, () => false);
    expect(disk.trace.filter((line) => /wal\.tmp|^remove-directory/.test(line))).toEqual([]);
    const after = disk.crash({ seed: count });
    if (isDone) expect(await Wal.exists(after, "wal")).toBe(true);
    else if (!await Wal.exists(after, "wal")) await (await Wal.create(after, { ...options, metadata })).close();
    expect((await Wal.open(after, openOptions, collect())).metadata).toEqual(metadata);
  }
});

test("appends of large entries write zeros ahead, but not beyond the segment, and read back whole", async () => {
  const segmentSize = 200_000;
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, { ...options, segmentSize, metadata });
  // The first is too large for it, and leaves its bytes in the buffer.
  const entries = Array.from({ length: 70 }, (_, i) => entry(i + 1, i === 0 ? 40_000 : 4000));
  for (const next of entries) {
    await wal.append(state(next.index - 1), [next], true);
    if (next.index !== 2 && next.index !== 38) continue;
    const [segment] = [...disk.contents()].filter(([path]) => path.endsWith(".wal")).map(([, bytes]) => bytes);
    expect(segment.length).toBe(segmentSize);
    expect(segment.findLastIndex((byte) => byte !== 0)).toBeLessThan(wal.writtenSize + 100);
  }
  const sizes = disk.trace.map((line) => /^write .*\[(\d+), (\d+)\)/.exec(line)).map((at) => at ? +at[2] - +at[1] : 0);
  // The large entry; zeros twice in the first segment, the second time up to its end; and once in the next.
  expect(sizes.filter((size) => size > 5000).length).toBe(4);
  const visitor = collect();
  const { tail } = await Wal.open(disk.crash({ seed: 2 }), { ...openOptions, segmentSize }, visitor);
  expect([...visitor.entries, ...tail]).toEqual(entries);
});

test("the page cache is advised before zeros are written ahead, and to drop the zeros that a start has read", async () => {
  const segmentSize = 200_000;
  const disk = new SimulatedDisk({ seed: 1 });
  const advised: [string, number, number][] = [];
  const advising = (inner: Disk): Disk => ({
    ...forwardedDisk(inner),
    open: async (path, options) => ({
      ...forwardedFile(await inner.open(path, options)),
      advise: (advice, position, size) => void advised.push([advice, position, position + size]),
    }),
  });
  const wal = await Wal.create(advising(disk), { ...options, segmentSize, metadata });
  for (const index of [1, 2]) await wal.append(state(index - 1), [entry(index, 4000)], true);
  const [zeroing, last] = disk.trace.flatMap((line) => [...line.matchAll(/^write .*\[(\d+), (\d+)\)/g)]).slice(-2);
  await Wal.open(advising(disk.crash({ seed: 2 })), { ...openOptions, segmentSize }, collect());
  expect(advised).toEqual([["cache", +zeroing[1], +zeroing[2]], ["drop", +last[2], segmentSize]]);
});

test("a WAL is created and locked where a directory with an open file cannot be renamed, as on SMB", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  let openCount = 0;
  const share: Disk = {
    ...forwardedDisk(disk),
    async open(path, options) {
      const file = await disk.open(path, options);
      openCount++;
      return { ...forwardedFile(file), close: () => (openCount--, file.close()) };
    },
    rename: (from, to) =>
      from === "wal.tmp" && openCount > 0
        ? Promise.reject(new DiskError("EACCES", "rename", from, "permission denied"))
        : disk.rename(from, to),
  };
  const wal = await Wal.create(share, { ...options, metadata });
  await wal.append(state(1), [entry(1, 10)], true);
  await expect(Wal.open(disk, openOptions, collect())).rejects.toThrow(WalError);
  await wal.close();
  const visitor = collect();
  await Wal.open(disk, openOptions, visitor);
  expect(visitor.entries).toEqual([entry(1, 10)]);
});

test("opening removes the preallocated segments that a crash has left, under either name", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  await (await Wal.create(disk, { ...options, metadata })).close();
  for (const name of ["0.tmp", "1.tmp"]) disk.place(`wal/${name}`, new Uint8Array(options.segmentSize));
  await (await Wal.open(disk, openOptions, collect())).wal.close();
  expect(await disk.list("wal")).toEqual(["0000000000000000-0000000000000000.wal"]);
});

test.each(["an earlier write", "the same write", "a forced start"])(
  "a tail of %s that is replaced by a shorter one is in no segment that etcd reads after a snapshot",
  async (kind) => {
    const disk = new SimulatedDisk({ seed: 1 });
    const wal = await Wal.create(disk, { ...options, metadata });
    const old = [1, 2, 3, 4, 5, 6].map((index) => entry(index, 10));
    const newer = [3, 4].map((index) => ({ ...entry(index, 10), term: 2 }));
    const hardState = { ...state(4), term: 2 };
    await wal.append(state(0), kind === "the same write" ? old.slice(0, 2) : old, true);
    if (kind === "a forced start") await wal.appendAtomically(hardState, newer);
    else await wal.append(hardState, kind === "the same write" ? [...old.slice(2), ...newer] : newer, true);
    await wal.close();
    expect((await disk.list("wal")).sort()).toEqual([segmentName(0, 0), segmentName(1, 3)]);
    const visitor = collect();
    const opened = await Wal.open(disk, openOptions, visitor);
    expect([visitor.entries.map(({ term }) => term), opened.lastIndex]).toEqual([[1, 1, 2, 2], 4]);
  },
);

test("a crash before a segment with entries gets its name leaves them in no file that etcd reuses", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  const { promise, resolve } = Promise.withResolvers<SimulatedDisk>();
  const rename = (from: string, to: string) => {
    if (to.endsWith(segmentName(1, 3))) resolve(disk.crash({ seed: 1 }));
    return disk.rename(from, to);
  };
  const wal = await Wal.create({ ...forwardedDisk(disk), rename }, { ...options, metadata });
  await wal.append(state(0), [1, 2, 3, 4].map((index) => entry(index, 10)), true);
  void wal.append({ ...state(2), term: 2 }, [{ ...entry(3, 10), term: 2 }], true);
  const crashed = await promise;
  expect((await crashed.list("wal")).sort()).toEqual([segmentName(0, 0), "entries.tmp"]);
  await (await Wal.open(crashed, openOptions, collect())).wal.close();
  expect(await crashed.list("wal")).toEqual([segmentName(0, 0)]);
});
