import { describe, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { updateCrc32c } from "../../../src/base/crc32c.ts";
import { ROW_BATCH_FORMAT } from "../../../src/state/mvcc/mod.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { TestMember } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import {
  checkpoint,
  compact,
  DB,
  diskWith,
  filesOf,
  filled,
  INDEX,
  indexedCount,
  large,
  NEXT_INDEX,
  put,
  start,
  stateOf,
  text,
  write,
} from "./index_support.ts";

/** Rows that one call of `write` adds. */
const ROWS = 7;

describe("a start", () => {
  test("takes every row from the index, and has the same state without a large value in memory", async () => {
    const { server } = await filled();
    const before = await stateOf(server);
    const again = await start(server.disk.kill({ seed: 1 }));
    expect(indexedCount(again)).toBe(3 * ROWS);
    expect(again.server.member.keyspace.store.sizes().cached).toBe(0);
    expect(await stateOf(again.server)).toEqual(before);
  });

  test("logs its progress if it is slow", async () => {
    const { server } = await filled();
    const log = new RecordingLog();
    const clock = new SimulatedClock();
    for (let i = 0; i < 3; i++) await put(server, "in the WAL", "");
    const disk = server.disk.kill({ seed: 1 });
    const message = "replaying the WAL";
    let readingCount = 0;
    const get = () => log.with(message).length === 0 && readingCount++ < 100 ? 5000 : 0;
    Object.defineProperty(clock, "readingMs", { get });
    await (await TestMember.start({ disk, clock, member: { log, indexedSizeMin: 1 } })).stop();
    expect([log.with("loading the database").length > 0, log.with(message).length]).toEqual([true, 1]);
    expect(log.notable).toEqual(expect.arrayContaining(["loading the database", message]));
  });

  test("takes values of a few hundred bytes as stubs, too", async () => {
    const { server } = await start();
    for (let i = 0; i < 20; i++) await put(server, `key${i}`, large(`value${i}`, 300));
    await checkpoint(server);
    expect(text(filesOf(server).get(INDEX)!)).not.toContain("value");
    const again = await start(server.disk.kill({ seed: 1 }));
    expect(indexedCount(again)).toBe(20);
    expect(await stateOf(again.server)).toEqual(await stateOf(server));
  });

  test("reads no part of the database that holds only large values", async () => {
    const { server } = await start();
    await put(server, "large", large("value", 600_000));
    await write(server, "a");
    await checkpoint(server);
    const files = filesOf(server);
    files.get(DB)![300_000] ^= 1;
    expect(indexedCount(await start(diskWith(files, files.get(INDEX))))).toBe(1 + ROWS);
    await expect(start(diskWith(files, undefined))).rejects.toThrow(/the database is damaged.*--drop-damaged/);
  });

  test("reads from the database what an index that lags does not have, and then extends that index", async () => {
    const { server } = await filled();
    const lagging = filesOf(server).get(INDEX)!;
    await write(server, "d");
    await checkpoint(server);
    const again = await start(diskWith(filesOf(server), lagging));
    expect(indexedCount(again)).toBe(3 * ROWS);
    expect(await stateOf(again.server)).toEqual(await stateOf(server));
    expect(again.server.member.reclaimableSize).toBe(server.member.reclaimableSize);
    await write(again.server, "e");
    await checkpoint(again.server);
    const before = await stateOf(again.server);
    const last = await start(again.server.disk.kill({ seed: 1 }));
    expect(indexedCount(last)).toBe(5 * ROWS);
    expect(await stateOf(last.server)).toEqual(before);
  });

  test("without an index writes one with the next checkpoint, without the compacted rows", async () => {
    const { server } = await filled();
    const again = await start(diskWith(filesOf(server), undefined));
    await checkpoint(again.server);
    const last = await start(again.server.disk.kill({ seed: 1 }));
    expect(indexedCount(last)).toBe(server.member.keyspace.store.sizes().rowCount);
    expect(indexedCount(last)).toBeLessThan(3 * ROWS);
    expect(await stateOf(last.server)).toEqual(await stateOf(server));
  });
});

describe("an index is not used", () => {
  async function expectIgnored(disk: SimulatedDisk, state: string[]): Promise<void> {
    const again = await start(disk);
    expect(again.log.with("the index file does not match the database")).toHaveLength(1);
    expect(indexedCount(again)).toBe(0);
    expect(await stateOf(again.server)).toEqual(state);
  }

  test("with the database that a rewrite has put in place", async () => {
    const { server } = await filled();
    const index = filesOf(server).get(INDEX);
    await server.clock.run(server.member.defragment());
    await expectIgnored(diskWith(filesOf(server), index), await stateOf(server));
  });

  test("with an older copy of its database", async () => {
    const { server } = await filled();
    const older = filesOf(server);
    const state = await stateOf(server);
    await write(server, "d");
    await checkpoint(server);
    await expectIgnored(diskWith(older, filesOf(server).get(INDEX)), state);
  });

  test("with a copy that has other rows under the same transaction id and size, also after more appends", async () => {
    const files = filesOf((await filled()).server);
    const copies = [];
    for (const name of ["x", "y"]) {
      const { server } = await start(diskWith(files, files.get(INDEX)));
      await write(server, name);
      await checkpoint(server);
      copies.push(server);
    }
    const [one, other] = copies;
    expect(filesOf(one).get(DB)!.length).toBe(filesOf(other).get(DB)!.length);
    await expectIgnored(diskWith(filesOf(other), filesOf(one).get(INDEX)), await stateOf(other));
    await write(other, "z");
    await checkpoint(other);
    await expectIgnored(diskWith(filesOf(other), filesOf(one).get(INDEX)), await stateOf(other));
  });

  test("if another release has written it in its own format, and the next checkpoint replaces it", async () => {
    const { server } = await filled();
    const files = filesOf(server);
    const header = new DataView(files.get(INDEX)!.buffer);
    header.setUint32(8, ROW_BATCH_FORMAT - 1, true);
    header.setUint32(508, updateCrc32c(0, files.get(INDEX)!, 0, 508), true);
    await expectIgnored(diskWith(files, files.get(INDEX)), await stateOf(server));
    const again = await start(diskWith(files, files.get(INDEX)));
    await checkpoint(again.server);
    expect(indexedCount(await start(again.server.disk.kill({ seed: 1 })))).toBeGreaterThan(0);
  });

  test("once another program has written the database's meta pages", async () => {
    const { server } = await filled();
    const files = filesOf(server);
    for (const page of [0, 4096]) files.get(DB)!.fill(0, page + 80, page + 4096);
    await expectIgnored(diskWith(files, files.get(INDEX)), await stateOf(server));
  });
});

describe("no index is written", () => {
  test("for a small database, and the index of a larger one is removed", async () => {
    const { server } = await filled();
    const again = await start(server.disk.kill({ seed: 1 }), 1 << 20);
    await checkpoint(again.server);
    expect(filesOf(again.server).has(INDEX)).toBe(false);
  });

  test("while most bytes are in keys", async () => {
    const { server } = await start();
    await put(server, "large", large("value"));
    for (let i = 0; i < 10; i++) await put(server, large(`key${i}`, 900), "small");
    await checkpoint(server);
    expect(server.disk.trace.filter((line) => line.includes(INDEX))).toEqual([]);
    await put(server, "larger", large("value", 50_000));
    await checkpoint(server);
    expect(filesOf(server).has(INDEX)).toBe(true);
  });
});

describe("a secret that was deleted and compacted", () => {
  test.each(["can", "cannot"])("is in no index after a defragmentation that %s write one", async (how) => {
    let isFull = false;
    const disk = new SimulatedDisk({
      seed: 1,
      fault: ({ kind, path }) =>
        isFull && kind === "write" && (path === INDEX || path === NEXT_INDEX) ? { fail: "ENOSPC" } : undefined,
    });
    const { server } = await filled(disk);
    await put(server, "secret-key", "secret-value");
    await checkpoint(server);
    expect(text(filesOf(server).get(INDEX)!)).toContain("secret-value");
    await server.call(KV.method.deleteRange, { key: utf8("secret-key") });
    await write(server, "d");
    await compact(server, 0);
    isFull = how === "cannot";
    await server.clock.run(server.member.defragment());
    const files = disk.crash({ seed: 1 }, 0).contents();
    for (const path of [INDEX, NEXT_INDEX]) expect(text(files.get(path) ?? new Uint8Array(0))).not.toContain("secret");
  });
});

test("a full disk is a warning, keeps the index that there is, and is tried again later", async () => {
  let isFull = false;
  const disk = new SimulatedDisk({
    seed: 1,
    fault: ({ kind, path }) => isFull && kind === "write" && path === INDEX ? { fail: "ENOSPC" } : undefined,
  });
  const { server, log } = await filled(disk);
  const index = filesOf(server).get(INDEX);
  isFull = true;
  await write(server, "d");
  await checkpoint(server);
  expect(log.with("cannot write").map(({ level }) => level)).toEqual(["warn"]);
  expect(filesOf(server).get(INDEX)).toEqual(index);
  isFull = false;
  await server.clock.advance(60_000);
  await write(server, "e");
  await checkpoint(server);
  expect(indexedCount(await start(disk.kill({ seed: 1 })))).toBe(5 * ROWS);
});
