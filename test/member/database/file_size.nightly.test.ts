/** The database file beside its quota and its disk, under data that is updated and compacted. */
import { describe, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Level, type MemberOptions } from "../../../src/member/mod.ts";
import { TestMember } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";

const DB = "data/member/snap/db";
const SEGMENT_SIZE = 100_000;

/** A member whose keys have one size. */
class Load {
  readonly log = new RecordingLog();
  server!: TestMember;
  #count = 0;

  constructor(readonly keyCount: number, readonly valueSize: number) {}

  async start(options: Partial<MemberOptions>, disk = new SimulatedDisk({ seed: 1 })): Promise<this> {
    const member = { log: this.log, walSegmentSize: SEGMENT_SIZE, walsMax: 5, checkpointLogSize: 50_000, ...options };
    this.server = await TestMember.start({ disk, member: { snapshotCount: 1, ...member } });
    return this;
  }

  async write(count: number): Promise<void> {
    const success = Array.from({ length: count }, () => {
      const value = { key: utf8(`key${this.#count++ % this.keyCount}`), value: new Uint8Array(this.valueSize) };
      return { request: { case: "requestPut" as const, value } };
    });
    await this.server.call(KV.method.txn, { success });
  }

  /** Writes a twentieth of the keys, and compacts. */
  async round(): Promise<void> {
    await this.write(this.keyCount / 20);
    await this.compact();
  }

  async compact(): Promise<void> {
    const revision = BigInt(this.server.member.keyspace.store.revision);
    await this.server.call(KV.method.compact, { revision, physical: true });
  }

  /** Limits the database's files to `capacity` bytes, in addition to the WAL's current size. */
  limitDisk(capacity: number): void {
    const { disk } = this.server;
    disk.capacity = 1e9;
    disk.capacity += capacity - disk.room - this.fileSize;
  }

  get fileSize(): number {
    return this.server.disk.contents().get(DB)!.length;
  }
}

describe("the file stays below the quota", () => {
  const QUOTA = 2_000_000;

  test.each([[140, 10_000], [460, 3040]])("with %i values of %i bytes", async (keyCount, valueSize) => {
    const load = await new Load(keyCount, valueSize).start({ quotaBackendBytes: QUOTA });
    for (let round = 0; round < 40; round++) {
      await load.round();
      expect(load.fileSize).toBeLessThan(QUOTA);
    }
    expect(load.server.member.keyspace.quota.usedRatio).toBeWithin(0.68, 0.72);
    await load.server.stop();
  });

  test("and below etcd's alerts while the data takes less than 60% of it", async () => {
    const load = await new Load(100, 10_000).start({ quotaBackendBytes: QUOTA });
    for (let round = 0; round < 60; round++) {
      await load.round();
      expect(load.fileSize).toBeLessThan(0.8 * QUOTA);
    }
    await load.server.stop();
  });

  test("in the first snapshot, and without a write, after a start with a larger file", async () => {
    const load = await new Load(140, 10_000).start({});
    while (load.fileSize < 1.1 * QUOTA) await load.round();
    await load.server.stop();
    const { disk } = load.server;
    await load.start({ quotaBackendBytes: QUOTA }, disk.kill({ seed: 1 }));
    const snapshot = await load.server.clock.run(load.server.member.openSnapshot());
    expect([snapshot.size < QUOTA, load.fileSize < QUOTA]).toEqual([true, true]);
    await snapshot.close();
    await load.server.stop();
  });
});

describe("a disk", () => {
  test("of 2.3 times the data beside the WAL never fills", async () => {
    const load = await new Load(140, 10_000).start({ indexedSizeMin: 1 });
    for (let round = 0; round < 20; round++) await load.round();
    // The data peaks before each compaction, and the WAL before each purge.
    load.limitDisk(2.3 * 1.05 * load.server.member.keyspace.quota.used + SEGMENT_SIZE);
    for (let round = 0; round < 40; round++) {
      await load.round();
      await load.server.clock.advance(200);
      expect(load.server.member.capacity.disk).toBe(Level.OK);
    }
    expect(load.log.lines.filter(({ message }) => /cannot write a checkpoint|put off/.test(message))).toEqual([]);
    await load.server.stop();
  });

  test("counts a file that a slow download holds as used, and notices freed space meanwhile", async () => {
    const load = await new Load(140, 10_000).start({ walsMax: 1 });
    const { server } = load;
    for (let round = 0; round < 20; round++) await load.round();
    const capacity = async () => {
      await server.clock.advance(2100);
      return server.member.capacity.sizes.file.capacity;
    };
    const download = await server.clock.run(server.member.openSnapshot());
    const heldSize = load.fileSize;
    load.limitDisk(5 * heldSize);
    const before = await capacity();
    await server.clock.run(server.member.defragment());
    expect((before - await capacity()) / heldSize).toBeWithin(0.9, 1.1);
    server.disk.capacity += 2 * heldSize;
    expect((await capacity() - before) / heldSize).toBeWithin(0.9, 1.1);
    await server.clock.run(download.close());
    expect((await capacity() - before) / heldSize).toBeWithin(1.9, 2.1);
    await server.stop();
  });

  test("that is too small is reported, refuses puts before a checkpoint fails, and is freed by a compaction", async () => {
    const load = await new Load(140, 10_000).start({ walsMax: 1 });
    for (let round = 0; round < 20; round++) await load.round();
    const { server, log } = load;
    load.limitDisk(1.7 * load.fileSize);
    await server.clock.advance(1200);
    expect(server.member.capacity.disk).toBe(Level.LOW);
    expect(log.with("disk space is low for the database")).toHaveLength(1);
    for (let round = 0; round < 40 && server.member.capacity.refusal === undefined; round++) await load.round();
    expect((await server.call(Maintenance.method.status, {})).errors).toEqual([
      expect.stringMatching(/^keelson: disk space is low, and puts are refused: the database has .* and needs /),
    ]);
    const success = [{
      request: { case: "requestDeleteRange" as const, value: { key: utf8("key1"), rangeEnd: utf8("kez") } },
    }];
    await server.call(KV.method.txn, { success });
    await load.compact();
    await server.clock.advance(2100);
    expect(load.fileSize).toBeLessThan(100_000);
    expect(server.member.capacity.disk).toBe(Level.OK);
    await load.round();
    expect(log.with("cannot write a checkpoint")).toEqual([]);
    await server.stop();
  });

  test("that is smaller than the quota never fills with --quota-auto-compaction", async () => {
    const load = await new Load(20, 20_000).start({ quotaAutoCompaction: true, walsMax: 1 });
    load.limitDisk(3_000_000);
    const { clock, member } = load.server;
    for (let count = 0; count < 400; count++) {
      await load.write(1);
      await clock.advance(60);
      expect(member.capacity.refusal).toBeUndefined();
    }
    expect(member.keyspace.quota.used).toBeGreaterThan(800_000);
    expect(load.log.with("completed auto quota compaction").at(-1)!.fields.resource).toBe("disk");
    await load.server.stop();
  });
});
