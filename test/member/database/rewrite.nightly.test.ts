/** Rewrites on a slow disk, while clients write. */
import { create, toBinary } from "@bufbuild/protobuf";
import { describe, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { type MessageBody, pathOf, startUnary, type UnaryMethod } from "../../../src/transport/rpc/call/mod.ts";
import { writeAtomically } from "../../../src/io/atomic_file.ts";
import { sleep } from "../../../src/io/clock.ts";
import type { MemberOptions } from "../../../src/member/common/mod.ts";
import { VALUE_WINDOW_SIZE } from "../../../src/state/mvcc/mod.ts";
import { READ_AHEAD_WINDOWS } from "../../../src/state/mvcc/revision_cursor.ts";
import { TestMember } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import { SimulatedDisk, type SimulatedDiskOptions } from "../../harness/simulated_disk.ts";

const OLD_FILE = "data/member/snap/db";
const NEW_FILE = "data/member/snap/tmp-db";
const NEW_INDEX = "data/member/index.tmp";
const OPTIONS = {
  snapshotCount: 4,
  checkpointLogSize: 1,
  valueCacheSize: 10_000,
  walSegmentSize: 256 * 1024,
  walsMax: 1,
};

/** A member, and the responses that its clients have received. */
class Story {
  readonly clock = new SimulatedClock();
  readonly log = new RecordingLog();
  readonly acknowledged = new Map<string, number>();
  /** Time of each operation on the new file or its index. */
  delayMs = 0;
  /** Time of each sync of the old file. */
  appendDelayMs = 0;
  server!: TestMember;
  #count = 0;

  static async begin(
    keyCount: number,
    valueSize: number,
    options: Partial<SimulatedDiskOptions> = {},
    member: Partial<MemberOptions> = {},
  ): Promise<Story> {
    const story = new Story();
    const { clock, log } = story;
    const disk = new SimulatedDisk({
      seed: 1,
      latency: async ({ kind, path }) => {
        const isNew = path === NEW_FILE || path === NEW_INDEX;
        const delayMs = isNew ? story.delayMs : path === OLD_FILE && kind === "sync" ? story.appendDelayMs : 0;
        if (delayMs > 0) await new Promise<void>((resolve) => clock.after(delayMs, resolve));
      },
      cachedSize: () => 0,
      ...options,
    });
    story.server = await TestMember.start({ disk, clock, member: { ...OPTIONS, log, ...member } });
    for (let i = 0; i < keyCount; i++) await story.put(`key${i}`, valueSize);
    await clock.advance(500);
    return story;
  }

  async put(key: string, size: number): Promise<void> {
    const number = ++this.#count;
    const value = new Uint8Array(size).fill(number);
    this.server.startCall(KV.method.put, { key: utf8(key), value }).response.then(
      () => this.acknowledged.set(key, number),
      () => {},
    );
    await this.clock.settle();
  }

  /** Writes every 100 ms until `until` has settled. */
  async writeUntil(until: Promise<unknown>, each: () => void = () => {}): Promise<void> {
    let isOver = false;
    until.finally(() => isOver = true).catch(() => {});
    for (let i = 0; !isOver; i++) {
      expect(i).toBeLessThan(2000);
      await this.put(`new${this.#count}`, 2000);
      await this.clock.advance(100);
      each();
    }
  }

  async expectAll(server: TestMember): Promise<void> {
    const { kvs } = await server.call(KV.method.range, { key: utf8("a"), rangeEnd: utf8("z") });
    const found = new Map(kvs.map(({ key, value }) => [utf8Text(key), value]));
    const isRight = (key: string, number: number) =>
      found.get(key)?.[0] === number % 256 && found.get(key)!.at(-1) === number % 256;
    expect([...this.acknowledged].filter(([key, number]) => !isRight(key, number))).toEqual([]);
  }

  async expectAllAfter(disk: SimulatedDisk): Promise<void> {
    const again = await TestMember.start({ disk, member: OPTIONS });
    await this.expectAll(again);
    await again.stop();
  }

  /** Bytes of all files on the disk. */
  get usedSize(): number {
    return [...this.server.disk.contents().values()].reduce((size, content) => size + content.length, 0);
  }

  get rewriteCount(): number {
    return ["saved snapshot to disk", "refreshed the database file"].flatMap((message) => this.log.with(message))
      .filter(({ fields }) => fields.rewritten).length;
  }
}

test("a long rewrite never blocks, holds few values, and lets checkpoints and snapshots pass", async () => {
  const story = await Story.begin(30, 250_000);
  const { server: { member, disk }, clock, log } = story;
  const { store } = member.keyspace;
  story.delayMs = 700;
  const rewrite = member.defragment();
  await story.writeUntil(new Promise<void>((resolve) => clock.after(1000, resolve)));
  const { revision } = store;
  const compacted = story.server.startCall(KV.method.compact, { revision: BigInt(revision), physical: true }).response;
  const snapshot = member.openSnapshot();
  await story.writeUntil(snapshot);
  expect([(await snapshot).revision >= revision, story.rewriteCount]).toEqual([true, 0]);
  await (await snapshot).close();
  let unplacedSizeMax = 0;
  let heldSizeMax = 0;
  const before = store.revision;
  await story.writeUntil(Promise.all([rewrite, compacted]), () => {
    if (!log.with("still rewriting").some(({ fields }) => fields["catch-up"])) {
      unplacedSizeMax = Math.max(unplacedSizeMax, store.unwrittenSize);
    }
    heldSizeMax = Math.max(heldSizeMax, store.sizes().loaded);
  });
  expect(unplacedSizeMax).toBeLessThan((store.revision - before) * 2000 / 3);
  expect(heldSizeMax).toBeWithin(1, READ_AHEAD_WINDOWS * VALUE_WINDOW_SIZE + 3 * 1024 * 1024);
  expect([store.valueCounts.blockingReads, store.sizes().loaded, story.rewriteCount]).toEqual([0, 0, 1]);
  expect(Object.keys(log.with("still rewriting the database")[0].fields)).toEqual(
    expect.arrayContaining(["bytes", "total-bytes", "rate", "remaining"]),
  );
  await story.expectAll(story.server);
  await story.expectAllAfter(disk.crash({ seed: 1 }));
}, 120_000);

test("a power loss at any operation on the new file, or just after it, loses nothing", async () => {
  let crashCount = 0;
  for (let step = 0, isDone = false; !isDone; step++) {
    let seen = 0;
    let isArmed = false;
    let isRenamed = false;
    const story = await Story.begin(6, 3000, {
      fault: ({ kind, path }) => {
        const isCounted = isArmed && (path === NEW_FILE || isRenamed);
        isRenamed ||= isArmed && kind === "rename" && [NEW_FILE, OLD_FILE].includes(path);
        return isCounted && seen++ === step ? "crash-after" : undefined;
      },
    });
    const { member, disk } = story.server;
    isArmed = true;
    story.delayMs = 150;
    await story.writeUntil(Promise.race([disk.crashed, member.defragment().then(() => isDone = true)]));
    if (!isDone) crashCount++;
    else expect(disk.trace.filter((line) => line.startsWith(`sync ${NEW_FILE}`)).length).toBeGreaterThan(4);
    await story.expectAllAfter(disk.crash({ seed: step }));
  }
  expect(crashCount).toBeGreaterThan(12);
}, 120_000);

test(
  "checkpoints pass while the new index is written, and it has the rows that the new file has caught up with",
  async () => {
    let isArmed = false;
    const story = await Story.begin(6, 3000, {
      fault: ({ kind, path }) => isArmed && kind === "rename" && path === NEW_INDEX ? "crash-before" : undefined,
    }, { indexedSizeMin: 1 });
    const { member, disk } = story.server;
    const { store } = member.keyspace;
    isArmed = true;
    story.delayMs = 150;
    let passedRevision = 0;
    await story.writeUntil(Promise.race([disk.crashed, member.defragment()]), () => {
      if (passedRevision === 0 && disk.contents().has(NEW_INDEX)) passedRevision = store.revision;
    });
    const log = new RecordingLog();
    const again = await TestMember.start({ disk: disk.kill({ seed: 1 }), member: { ...OPTIONS, log } });
    const indexedRevision = log.with("restored rows from the index file")[0].fields["last-rev"];
    expect(passedRevision).toBeGreaterThan(0);
    expect(indexedRevision).toBeGreaterThan(passedRevision);
    expect(indexedRevision).toBe(log.with("kvstore restored")[0].fields["current-rev"]!);
    await story.expectAll(again);
    await again.stop();
  },
  120_000,
);

test("a rewrite that is due but has no space is reported, and made as soon as there is space", async () => {
  const story = await Story.begin(8, 250_000);
  const { server, clock, log } = story;
  for (let i = 0; i < 16; i++) await story.put(`key${i % 8}`, 250_000);
  for (let i = 0; i < 8; i++) await story.put(`small${i}`, 10);
  server.disk.capacity = 1e9;
  server.disk.capacity += 1_500_000 - server.disk.room;
  await server.call(KV.method.compact, { revision: BigInt(server.member.keyspace.store.revision), physical: true });
  const savedCount = log.with("saved snapshot to disk").length;
  for (let i = 0; i < 12; i++) await story.put(`small${i}`, 10);
  // The state is assessed at every tick.
  await clock.advance(100);
  expect([log.with("disk space is low for").length, log.with("cannot write").length, story.rewriteCount]).toEqual([
    1,
    0,
    0,
  ]);
  expect(log.with("saved snapshot to disk").length).toBeGreaterThan(savedCount + 1);
  expect(server.disk.contents().has(NEW_FILE)).toBe(false);
  server.disk.capacity = Infinity;
  await clock.advance(1000);
  for (let i = 0; i < 8; i++) await story.put(`small${i}`, 10);
  await clock.advance(500);
  expect([story.rewriteCount, server.fatal]).toEqual([1, []]);
  await story.expectAllAfter(server.disk.crash({ seed: 1 }));
}, 120_000);

test("a compaction during a rewrite does not let checkpoints take the space that the rewrite still needs", async () => {
  const story = await Story.begin(0, 0);
  const { server, server: { member, disk }, clock } = story;
  for (let i = 0; i < 40; i++) await story.put("key", 200_000);
  await clock.advance(2000);
  // The rewrite copies all 8 MB of history. The later puts add 1.6 MB to the database, but hardly anything to the WAL.
  disk.capacity = story.usedSize + 9_000_000;
  await clock.advance(2000);
  story.delayMs = 700;
  let outcome = "unfinished";
  member.defragment().then(() => outcome = "rewritten", (error) => outcome = error.message);
  await clock.advance(100);
  await server.call(KV.method.compact, { revision: BigInt(member.keyspace.store.revision) });
  await clock.advance(300);
  for (let i = 0; i < 8; i++) server.startCall(KV.method.put, { key: utf8("key"), ignoreValue: true });
  await clock.advance(30_000);
  expect(outcome).toBe("rewritten");
  await story.expectAll(server);
}, 120_000);

test.each([false, true])(
  "a rewrite keeps the space for all that is written while it runs (mlock: %p)",
  async (mlock) => {
    const story = await Story.begin(0, 0, {}, { keepsOldValues: mlock });
    const { server, server: { member, disk }, clock } = story;
    for (let i = 0; i < 40; i++) await story.put("key", 200_000);
    await clock.advance(2000);
    disk.capacity = story.usedSize + 16_000_000;
    await clock.advance(2000);
    story.delayMs = 2000;
    let outcome: unknown;
    member.defragment().then(() => outcome = "rewritten", (error) => outcome = error.message);
    // Each put adds 200 kB to the old file and to the new one, although the retained data does not grow.
    for (let i = 0; i < 1000 && outcome === undefined; i++) {
      await clock.advance(100);
      server.startCall(KV.method.put, { key: utf8("key"), ignoreValue: true }).response.catch(() => {});
      server.startCall(KV.method.compact, { revision: BigInt(member.keyspace.store.revision) }).response.catch(
        () => {},
      );
    }
    expect([outcome, story.log.with("ran out of disk space")]).toEqual(["rewritten", []]);
    story.delayMs = 0;
    await clock.advance(30_000);
    await story.put("later", 1000);
    await clock.advance(1000);
    expect(story.acknowledged.has("later")).toBe(true);
    await story.expectAll(server);
  },
  120_000,
);

// With free space of 1.25 times the database, the index and the new file fit, but not the WAL's growth as well.
test.each([1.1, 1.25])("the index file leaves a rewrite its space (%p), and is written again", async (factor) => {
  const story = await Story.begin(0, 0, {}, { indexedSizeMin: 1 });
  const { server, server: { member, disk }, clock } = story;
  for (let i = 0; i < 40; i++) await story.put(`key${i}`.padEnd(40_000, "k"), 160_000);
  await clock.advance(2000);
  const sizeOf = (path: string) => disk.contents().get(path)!.length;
  const [databaseSize, indexSize] = [sizeOf(OLD_FILE), sizeOf("data/member/index")];
  expect(indexSize).toBeGreaterThan(0.1 * databaseSize);
  disk.capacity = story.usedSize - indexSize + Math.round(factor * databaseSize);
  await clock.advance(2000);
  story.delayMs = 100;
  const rewritten = member.defragment();
  await clock.advance(150);
  expect([disk.contents().has(NEW_FILE), disk.contents().has("data/member/index")]).toEqual([true, false]);
  await story.writeUntil(rewritten);
  await rewritten;
  expect(story.log.with("cannot write the index file; no data is lost, but a restart takes longer")).toEqual([]);
  expect(disk.contents().has("data/member/index")).toBe(true);
  await story.expectAll(server);
}, 120_000);

test.each([1, Infinity])("a rewrite that runs out of space %p times is retried once", async (times) => {
  let failedCount = 0;
  let isArmed = false;
  // The disk reports free space throughout, as it does under a quota of the file system.
  const story = await Story.begin(6, 3000, {
    fault: ({ kind, path }) => {
      if (!isArmed || kind !== "sync" || path !== NEW_FILE || failedCount >= times) return undefined;
      failedCount++;
      return { fail: "ENOSPC" };
    },
  });
  const { server, log } = story;
  isArmed = true;
  story.delayMs = 700;
  const outcome = server.member.defragment().then(() => "rewritten", (error) => error.code);
  await story.writeUntil(outcome);
  expect([await outcome, failedCount]).toEqual(times === 1 ? ["rewritten", 1] : ["ENOSPC", 2]);
  expect([log.with("ran out of disk space").length, log.with("put off").length]).toEqual([1, failedCount - 1]);
  await story.clock.advance(2000);
  await story.expectAllAfter(server.disk.crash({ seed: 1 }));
}, 120_000);

test("a rewrite counts as passed while the first append beside it is still running", async () => {
  const story = await Story.begin(6, 3000);
  const { server: { member }, clock } = story;
  const savedCount = story.log.with("saved snapshot to disk").length;
  story.delayMs = story.appendDelayMs = 2000;
  const rewritten = member.defragment();
  await clock.advance(200);
  expect(member.capacity.sizes.file.rewrite?.isPassed).toBe(false);
  await story.writeUntil(new Promise<void>((resolve) => clock.after(1000, resolve)));
  expect(story.log.with("saved snapshot to disk").length).toBe(savedCount);
  expect(member.capacity.sizes.file.rewrite?.isPassed).toBe(true);
  await story.writeUntil(rewritten);
}, 120_000);

test("a rewrite waits for the space of the file that the previous one has replaced", async () => {
  const story = await Story.begin(12, 250_000);
  const { server, server: { member, disk }, clock, log } = story;
  const open = disk.open.bind(disk);
  disk.open = async (...args) => {
    const file = await open(...args);
    const discard = async () => {
      await sleep(clock, 3000);
      await file.close();
    };
    return args[0] === NEW_FILE ? Object.assign(file, { discard }) : file;
  };
  await clock.run(member.defragment());
  disk.capacity = story.usedSize + 3_500_000;
  await clock.run(member.defragment());
  await server.call(KV.method.deleteRange, { key: utf8("key0"), rangeEnd: utf8("key7") });
  await server.call(KV.method.compact, { revision: BigInt(member.keyspace.store.revision) });
  const snapshot = member.openSnapshot();
  await clock.advance(5000);
  await (await snapshot).close();
  expect([log.with("ran out of disk space"), log.with("put off")]).toEqual([[], []]);
  expect(disk.contents().get(OLD_FILE)!.length).toBeLessThan(1_000_000);
}, 120_000);

describe("a slow reader of a replaced file", () => {
  /** Updates and compacts 2 MB of keys ten times, and returns the number of puts that were not acknowledged. */
  async function update(story: Story): Promise<number> {
    const { server, clock } = story;
    let failedCount = 0;
    for (let i = 0; i < 80; i++) {
      const put = { key: utf8(`key${i % 8}`), value: new Uint8Array(250_000) };
      await clock.run(server.startCall(KV.method.put, put).response).catch(() => failedCount++);
      await server.errorOf(KV.method.compact, { revision: BigInt(server.member.keyspace.store.revision) });
      await clock.advance(200);
    }
    return failedCount;
  }

  async function begin(freeSize: number): Promise<Story> {
    const story = await Story.begin(8, 250_000);
    story.server.disk.capacity = story.usedSize + freeSize;
    await story.clock.advance(2000);
    return story;
  }

  test.each([[5e6, "the snapshot was ended"], [20e6, "complete"]])(
    "with %p bytes free: %s",
    async (freeSize, outcome) => {
      const story = await begin(freeSize);
      const download = story.server.stream(Maintenance.method.snapshot, {});
      await download.next();
      expect(await update(story)).toBe(0);
      const readAll = async () => {
        while (await download.next() !== undefined);
        return "complete";
      };
      expect(await readAll().catch(({ message }) => message)).toContain(outcome);
    },
    120_000,
  );

  test.each([[5e6, "rewritten"], [2.5e6, "ENOSPC"]])(
    "is not ended for a defragmentation (%p bytes free)",
    async (freeSize, outcome) => {
      const { server, clock } = await begin(freeSize);
      const download = server.stream(Maintenance.method.snapshot, {});
      await download.next();
      const defragment = () => clock.run(server.member.defragment().then(() => "rewritten", ({ code }) => code));
      expect([await defragment(), await defragment()]).toEqual(["rewritten", outcome]);
      while (await download.next() !== undefined);
    },
    120_000,
  );

  test("is ended if it is a range", async () => {
    const story = await begin(5e6);
    const all = { key: utf8("a"), rangeEnd: utf8("z") };
    const method = story.server.methods.get(pathOf(KV.method.range)) as UnaryMethod;
    const request = toBinary(KV.method.range.input, create(KV.method.range.input, all));
    const body = await story.clock.run(startUnary(method, request).response) as MessageBody;
    // Reading one byte at a time keeps the compaction waiting.
    const reading = story.clock.every(
      1000,
      () => story.log.with("ended slow reads").length || body.read(new Uint8Array(1)),
    );
    expect([await update(story), story.log.with("ended slow reads").length]).toEqual([0, 1]);
    reading.cancel();
    expect(() => body.read(new Uint8Array(1_000_000))).toThrow("compacted");
    body.close();
  }, 120_000);

  test("is never ended if it is a peer or the backup, and puts resume after it", async () => {
    const story = await begin(5e6);
    const snapshot = await story.clock.run(story.server.member.openSnapshot());
    await update(story);
    expect(story.server.member.conditions.find(({ code }) => code.startsWith("DISK_"))?.remedy).toStartWith("wait");
    expect(await story.clock.run(snapshot.read(new Uint8Array(100_000), 100_000))).toBe(100_000);
    await snapshot.close();
    await story.clock.advance(5000);
    expect(await update(story)).toBe(0);
  }, 120_000);

  test("leaves the space for the next rewrite if it is a peer or the backup, although the data grows", async () => {
    const story = await begin(5.6e6);
    const { clock, server: { member } } = story;
    const snapshot = await clock.run(member.openSnapshot());
    await clock.run(member.defragment());
    for (let i = 0; i < 5; i++) await story.put(`more${i}`, 250_000);
    expect(await update(story)).toBeGreaterThan(0);
    expect(member.conditions.map(({ code }) => code)).toContain("REWRITE_AWAITED");
    await (await clock.run(member.openSnapshot())).close();
    await snapshot.close();
    await clock.advance(5000);
    expect(await update(story)).toBe(0);
  }, 120_000);

  test("leaves that space also beside the copy that the backup uploads", async () => {
    const story = await begin(5.6e6);
    const { clock, server: { member, disk } } = story;
    const path = "data/backup/base.db";
    await clock.run(disk.makeDirectory("data/backup"));
    await clock.run(writeAtomically(disk, path, `${path}.tmp`, new Uint8Array(2_150_000)));
    for (let i = 0; i < 5; i++) await story.put(`more${i}`, 250_000);
    expect(await update(story)).toBeGreaterThan(0);
    expect(member.conditions.find(({ code }) => code === "DISK_LOW")?.remedy).toStartWith("wait");
    await clock.run(disk.remove(path));
    await clock.advance(5000);
    expect(await update(story)).toBe(0);
  }, 120_000);
});
