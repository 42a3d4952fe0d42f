import { describe, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { type Logger, silentLogger } from "../../../src/io/log.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { readMeta, restoreState } from "../../../src/member/database/restore.ts";
import { Membership } from "../../../src/cluster/membership/mod.ts";
import { BoltDatabase } from "../../../src/storage/bolt/mod.ts";
import { PREALLOCATION_MARK_NAME } from "../../../src/storage/wal/mod.ts";
import { TestMember, type TestMemberOptions } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import { type Fault, type Operation, SimulatedDisk } from "../../harness/simulated_disk.ts";
import { recordsOf } from "../../state/lease/support.ts";

const DB = "data/member/snap/db";
/** One byte in this many is damaged, one at a time. */
const STEP = 211;
/** A checkpoint after every few entries. */
const OFTEN = { snapshotCount: 4, checkpointLogSize: 1 };
/** With these options the member makes no checkpoint by itself. */
const NEVER = { snapshotCount: 1_000_000 };

async function put(server: TestMember, key: string, value: string, lease = 0n): Promise<void> {
  await server.call(KV.method.put, { key: utf8(key), value: utf8(value), lease });
}

/** Waits until the disk is idle. */
async function quiet({ clock, disk }: TestMember): Promise<void> {
  for (let rounds = 0, count = -1; rounds < 5; rounds++) {
    if (disk.operationCount !== count) rounds = 0;
    count = disk.operationCount;
    await clock.settle();
  }
}

/** Returns all state that a client can read. */
function contents({ member }: TestMember): string[] {
  const { store, lessor, alarms, auth } = member.keyspace;
  const lines = [`revision ${store.revision}, compacted ${store.compactRevision}`];
  const cursor = store.openRevisions(0, store.endRow, store.compactRevision);
  const bytes = new Uint8Array(40_000);
  while (cursor.next()) {
    cursor.copyKey(bytes, 0);
    cursor.copyValue(bytes, 18, 0, cursor.valueSize);
    lines.push(`${cursor.keySize} ${utf8Text(bytes.slice(0, 18 + cursor.valueSize))}`);
  }
  for (const { id, ttl, remainingTtl } of recordsOf(lessor.records()).sort((a, b) => Number(a.id - b.id))) {
    lines.push(`lease ${id} ${ttl} ${remainingTtl} ${lessor.timeToLive(id, 0)?.keyCount}`);
  }
  lines.push(JSON.stringify(alarms.list().map(({ memberId, type }) => [String(memberId), type])));
  lines.push(JSON.stringify(auth.records(), (_key, value) => value));
  lines.push(member.membership.clusterVersion, ...member.membership.list().map(({ name, id }) => `${name} ${id}`));
  return lines;
}

/** A member with history: overwritten, deleted and compacted keys, leases, values of several pages. */
async function filled(options: TestMemberOptions): Promise<TestMember> {
  const server = await TestMember.start(options);
  await server.call(Lease.method.leaseGrant, { ID: 7n, TTL: 100n });
  await server.call(Lease.method.leaseGrant, { ID: -7n, TTL: 200n });
  for (let i = 0; i < 12; i++) await put(server, `key${i % 5}`, `value${i}`.repeat(1 + i * 20), i % 3 === 0 ? 7n : 0n);
  await server.call(KV.method.deleteRange, { key: utf8("key1") });
  await put(server, "large", "x".repeat(13_000));
  await server.call(KV.method.compact, { revision: 9n, physical: true });
  await put(server, "key4", "last", -7n);
  return server;
}

function hashOf({ store }: Keyspace): number {
  const job = store.hashKv(store.revision);
  if (typeof job === "string") throw new Error(job);
  while (job.step(1000) !== "done");
  return job.result.hash;
}

/** How often the database was rewritten. */
function newFiles(disk: SimulatedDisk): number {
  return disk.trace.filter((line) => line.startsWith("rename data/member/snap/tmp-db")).length;
}

/** The disk that the next process finds after a kill. */
function killed(server: TestMember): SimulatedDisk {
  return server.disk.kill({ seed: 1 });
}

describe("a restart", () => {
  test.each(["from the log", "from what was appended", "from what was written anew"])(
    "%s finds the same state",
    async (how) => {
      const server = await filled({ member: how === "from what was appended" ? OFTEN : NEVER });
      await quiet(server);
      if (how === "from what was written anew") await server.clock.run(server.member.defragment());
      const before = contents(server);
      const disk = killed(server);
      const again = await TestMember.start({ disk });
      expect(contents(again)).toEqual(before);
      await put(again, "key2", "and on");
      await again.clock.run(again.member.defragment());
      const after = contents(again);
      const last = await again.restart();
      expect(contents(last)).toEqual(after);
      await last.stop();
    },
  );

  test.each(["appended", "rewritten"])("remembers a compaction of revision 0 that was %s", async (how) => {
    const server = await TestMember.start({ member: OFTEN });
    await server.call(KV.method.compact, { revision: 0n });
    for (let i = 0; i < 8; i++) await put(server, "key", `value${i}`);
    await quiet(server);
    if (how === "rewritten") await server.clock.run(server.member.defragment());
    const again = await server.restart();
    expect((await again.call(Maintenance.method.hashKV, {})).compactRevision).toBe(0n);
    await again.stop();
  });

  test("carries out a compaction that the database only knows as scheduled", async () => {
    const server = await TestMember.start({ member: OFTEN });
    for (let i = 0; i < 8; i++) await put(server, "key", `value${i}`);
    await quiet(server);
    await server.call(KV.method.compact, { revision: 8n });
    for (let i = 0; i < 8; i++) await put(server, "key", `value${i}`);
    await quiet(server);
    const hash = await server.call(Maintenance.method.hashKV, { revision: 0n });
    const disk = killed(server);
    const database = await BoltDatabase.open(await disk.open(DB));
    expect(await database.get(utf8("meta"), utf8("finishedCompactRev"))).toBeUndefined();
    expect(await database.get(utf8("meta"), utf8("scheduledCompactRev"))).toBeDefined();
    const again = await TestMember.start({ disk, member: NEVER });
    await quiet(again);
    expect(again.member.keyspace.store.finishedCompactRevision).toBe(8);
    expect((await again.call(Maintenance.method.hashKV, { revision: 0n })).hash).toBe(hash.hash);
    await again.stop();
  });

  test.each(["killed", "stopped"])("goes on with a compaction in which the member was %s, and says so", async (how) => {
    // With these options the compaction would take a minute.
    const slow = { ...NEVER, compactionBatchLimit: 1, compactionSleepMs: 1000 };
    const server = await TestMember.start({ member: slow });
    for (let i = 0; i < 60; i++) await put(server, "key", `value${i}`);
    await server.call(KV.method.compact, { revision: 30n });
    await server.call(KV.method.compact, { revision: 50n });
    await server.clock.advance(5000);
    expect(server.member.keyspace.store.isCompacting).toBe(true);
    if (how === "stopped") await server.stop();
    const log = new RecordingLog();
    const again = await TestMember.start({ disk: server.disk.kill({ seed: 1 }), member: { ...NEVER, log } });
    await quiet(again);
    expect(log.with("finished scheduled compaction").map(({ fields }) => fields["compact-revision"])).toEqual([50]);
    expect(again.member.keyspace.store.finishedCompactRevision).toBe(50);
    await again.stop();
  });

  test("says which file and page is damaged, whatever bit of it, and serves nothing from it", async () => {
    const server = await filled({ member: NEVER });
    await server.clock.run(server.member.defragment());
    const before = contents(server);
    const disk = killed(server);
    const whole = disk.contents().get(DB)!.slice();
    let found = 0;
    for (let position = 0; position < whole.length; position += STEP) {
      const damaged = whole.slice();
      damaged[position] ^= 1 << (position % 8);
      const copy = new SimulatedDisk({ seed: 1 });
      for (const [path, bytes] of disk.contents()) {
        if (!path.endsWith("/")) copy.place(path, path === DB ? damaged : bytes);
      }
      try {
        const again = await TestMember.start({ disk: copy, member: NEVER });
        expect(contents(again)).toEqual(before);
        await again.stop();
      } catch (error) {
        found++;
        expect((error as Error).message).toMatch(/data\/member\/snap\/db/);
        expect((error as Error).message).toMatch(/restore the data directory from a snapshot/);
      }
    }
    // The damage that goes undetected is in unused bytes.
    expect(found).toBeGreaterThan(whole.length / STEP / 2);
  }, 120_000);

  test("refuses a database that is ahead of its log, or behind what its log says", async () => {
    const server = await filled({ member: OFTEN });
    await quiet(server);
    const disk = killed(server);
    const older = await TestMember.start({ member: NEVER });
    await put(older, "key", "value");
    const olderDisk = killed(older);
    const mixed = (database: SimulatedDisk, log: SimulatedDisk) => {
      const copy = new SimulatedDisk({ seed: 1 });
      for (const [path, bytes] of log.contents()) {
        if (!path.endsWith("/") && path !== DB) copy.place(path, bytes);
      }
      copy.place(DB, database.contents().get(DB)!);
      return copy;
    };
    await expect(TestMember.start({ disk: mixed(olderDisk, disk) })).rejects.toThrow(
      /failed to find database snapshot file \(snap: snapshot file doesn't exist\): the WAL records/,
    );
    const short = await TestMember.start({ member: NEVER });
    const shortDisk = killed(short);
    await expect(TestMember.start({ disk: mixed(disk, shortDisk) })).rejects.toThrow(
      /the WAL in data\/member\/wal ends with entry \d+, but data\/member\/snap\/db holds the state after entry \d+/,
    );
    const withoutLog = new SimulatedDisk({ seed: 1 });
    withoutLog.place(DB, disk.contents().get(DB)!);
    await expect(TestMember.start({ disk: withoutLog })).rejects.toThrow(
      /no WAL in data\/member\/wal: .* without --wal-dir writes it to member\/wal/,
    );
  });

  test("goes on with the access control that the database holds", async () => {
    const server = await TestMember.start({ member: NEVER });
    const { auth } = server.member.keyspace;
    const records = auth.records();
    auth.restore({ ...records, auth: [[utf8("authEnabled"), Uint8Array.of(1)], ...records.auth] });
    await server.clock.run(server.member.defragment());
    await server.restart();
    expect(server.member.keyspace.auth.isEnabled).toBe(true);
  });

  test("lets a database that was received for a snapshot take its place", async () => {
    const server = await filled({ member: OFTEN });
    await quiet(server);
    const snapshot = await server.clock.run(server.member.openSnapshot());
    const bytes = new Uint8Array(snapshot.size);
    await snapshot.read(bytes, 0);
    const before = contents(server);
    const disk = killed(server);
    const empty = killed(await TestMember.start({ member: NEVER }));
    const copy = new SimulatedDisk({ seed: 1 });
    for (const [path, content] of disk.contents()) if (!path.endsWith("/") && path !== DB) copy.place(path, content);
    copy.place(DB, empty.contents().get(DB)!);
    const recorded = Number(
      `0x${[...disk.contents().keys()].findLast((path) => path.endsWith(".snap"))!.slice(-21, -5)}`,
    );
    copy.place(`data/member/snap/${recorded.toString(16).padStart(16, "0")}.snap.db`, bytes);
    const again = await TestMember.start({ disk: copy, member: NEVER });
    expect(contents(again)).toEqual(before);
    await again.stop();
  });
});

describe("a stop", () => {
  /** Returns the state that an offline tool finds in the file. */
  async function openedOffline(disk: SimulatedDisk): Promise<{ index: number; keyspace: Keyspace; names: string[] }> {
    const database = await BoltDatabase.open(await disk.open(DB));
    expect(await database.check()).toEqual([]);
    const keyspace = new Keyspace({ electionTimeoutMs: 1000, revokeRetryMs: 7000, hashSeed: 0 });
    const membership = new Membership();
    const meta = await readMeta(database);
    const { compaction } = await restoreState(database, meta, { keyspace, membership, log: silentLogger });
    while (compaction !== undefined && compaction.step(1000) !== "done");
    expect(meta.storageVersion).toBe("3.7.0");
    return { index: meta.index, keyspace, names: membership.list().map(({ name }) => name) };
  }

  test("leaves a database that holds all that was applied", async () => {
    const server = await filled({ member: NEVER });
    await put(server, "newest", "value");
    const { appliedIndex } = server.member.raftStatus;
    const hash = hashOf(server.member.keyspace);
    const count = newFiles(server.disk);
    await server.stop();
    const { index, keyspace, names } = await openedOffline(killed(server));
    expect(index).toBe(appliedIndex);
    expect(hashOf(keyspace)).toBe(hash);
    expect(names).toEqual(["test"]);
    expect(newFiles(server.disk)).toBe(count);
  });

  test("writes nothing where nothing has happened", async () => {
    const server = await filled({ member: NEVER });
    await server.clock.run(server.member.defragment());
    const before = server.disk.contents().get(DB)!.slice();
    await server.stop();
    expect(server.disk.contents().get(DB)).toEqual(before);
  });

  test("is not held up by a database that takes too long: the log makes up for it", async () => {
    const log = new RecordingLog();
    const server = await filled({ member: { ...NEVER, log } });
    await put(server, "newest", "value");
    const before = contents(server);
    await server.clock.run(server.member.stop(server.clock.nowMs));
    expect(log.with("cannot save the database at shutdown")).toHaveLength(1);
    const again = await TestMember.start({ disk: killed(server), member: NEVER });
    expect(contents(again)).toEqual(before);
    await again.stop();
  });
});

describe("a checkpoint", () => {
  test("that finds no room is told and tried again; deletes are served meanwhile", async () => {
    const clock = new SimulatedClock();
    const disk = new SimulatedDisk({ seed: 1 });
    const told: string[] = [];
    const log = recorder(told);
    const server = await TestMember.start({ disk, clock, member: { ...NEVER, log } });
    await put(server, "key", "x".repeat(5000));
    const free = disk.room;
    expect(free).toBe(Infinity);
    disk.capacity = [...disk.contents().values()].reduce((size, content) => size + content.length, 0) + 5000;
    const names = [...disk.contents().keys()];
    await expect(clock.run(server.member.defragment())).rejects.toThrow(/no space left|ENOSPC/);
    expect([...disk.contents().keys()]).toEqual(names);
    expect(told.some((line) => line.startsWith("warn: put off rewriting the database"))).toBe(true);
    await clock.advance(5200);
    await expect(put(server, "key", "refused")).rejects.toThrow("disk is nearly full");
    await server.call(KV.method.deleteRange, { key: utf8("key") });
    disk.capacity = Infinity;
    await clock.run(server.member.defragment());
    const before = contents(server);
    const again = await server.restart();
    expect(contents(again)).toEqual(before);
    await again.stop();
  });

  test("that finds no room behind the database leaves it as it was, and is appended later", async () => {
    const server = await filled({ member: NEVER });
    await (await server.clock.run(server.member.openSnapshot())).close();
    const { disk, clock } = server;
    const before = disk.contents().get(DB)!.slice();
    await put(server, "more", "x".repeat(20_000));
    disk.capacity = [...disk.contents().values()].reduce((size, content) => size + content.length, 0) + 5000;
    await (await clock.run(server.member.openSnapshot())).close();
    expect(disk.contents().get(DB)).toEqual(before);
    disk.capacity = Infinity;
    const count = newFiles(disk);
    await (await clock.run(server.member.openSnapshot())).close();
    expect(newFiles(disk)).toBe(count);
    const state = contents(server);
    const again = await server.restart();
    expect(contents(again)).toEqual(state);
    await again.stop();
  });

  test("is a new file after a sync of the old one has failed", async () => {
    let failing = false;
    const disk = new SimulatedDisk({
      seed: 1,
      fault: ({ kind, path }) => failing && kind === "sync" && path === DB ? { fail: "EIO" } : undefined,
    });
    const server = await filled({ disk, member: NEVER });
    await (await server.clock.run(server.member.openSnapshot())).close();
    await put(server, "more", "value");
    failing = true;
    await expect(server.clock.run(server.member.openSnapshot())).rejects.toThrow(/EIO/);
    expect(server.member.conditions).toMatchObject([{ code: "CHECKPOINT_FAILING" }]);
    failing = false;
    await put(server, "and", "more");
    const count = disk.trace.length;
    await (await server.clock.run(server.member.openSnapshot())).close();
    expect(server.member.conditions).toEqual([]);
    expect(disk.trace.slice(count)).toContain("rename data/member/snap/tmp-db to data/member/snap/db");
    const state = contents(server);
    const again = await server.restart();
    expect(contents(again)).toEqual(state);
    await again.stop();
  });

  test("is told of with all that etcd's lines say", async () => {
    const log = new RecordingLog();
    const server = await filled({ member: { ...NEVER, log } });
    await server.clock.run(server.member.defragment());
    await server.stop();
    const sizes = ["current-db-size-bytes", "current-db-size"];
    const inUse = sizes.map((name) => name.replace("size", "size-in-use"));
    const lines = {
      "triggering snapshot": [
        ...["local-member-id", "local-member-applied-index", "local-member-snapshot-index"],
        ...["local-member-snapshot-count", "snapshot-forced"],
      ],
      "saved snapshot to disk": ["snapshot-index"],
      "finished scheduled compaction": [
        ...["compact-revision", "took", "number-of-keys-compacted", "hash", ...sizes, ...inUse],
      ],
      "defragmenting": ["path", ...sizes, ...inUse],
      "finished defragmenting directory": [
        ...["path", "current-db-size-bytes-diff", "current-db-size-in-use-bytes-diff", ...sizes, ...inUse, "took"],
      ],
    };
    for (const [message, names] of Object.entries(lines)) {
      const [line] = log.lines.filter((line) => line.message === message);
      expect(Object.keys(line.fields)).toEqual(expect.arrayContaining(names));
    }
  });

  test("is not made for each of many compactions of a small file, which is rewritten later", async () => {
    const clock = new SimulatedClock();
    let isSlow = false;
    const latency = () => isSlow ? new Promise<void>((resolve) => clock.after(1, resolve)) : Promise.resolve();
    const log = new RecordingLog();
    const server = await filled({ disk: new SimulatedDisk({ seed: 1, latency }), clock, member: { ...NEVER, log } });
    const before = log.with("saved snapshot to disk").length;
    isSlow = true;
    const compactions = (async () => {
      for (let i = 0; i < 10; i++) {
        const { header } = await server.startCall(KV.method.put, { key: utf8("key0"), value: utf8(`${i}`) }).response;
        await server.startCall(KV.method.compact, { revision: header!.revision, physical: true }).response;
      }
      isSlow = false;
    })();
    for (let ms = 0; isSlow && ms < 5000; ms++) await clock.advance(1);
    await compactions;
    expect(log.with("saved snapshot to disk").length - before).toBe(1);
    const state = contents(server);
    const again = await server.restart();
    expect(contents(again)).toEqual(state);
    await again.stop();
  });

  test("comes before a compaction of what the file lacks, so that the file can be appended to", async () => {
    const server = await filled({ member: NEVER });
    const { disk, clock } = server;
    await clock.run(server.member.defragment());
    const count = newFiles(disk);
    for (let round = 0; round < 5; round++) {
      for (let i = 0; i < 3; i++) await put(server, "key0", `${i}`);
      await server.call(KV.method.deleteRange, { key: utf8("key2") });
      await put(server, "key2", "again");
      const { revision } = server.member.keyspace.store;
      await server.call(KV.method.compact, { revision: BigInt(revision), physical: true });
      expect(server.member.keyspace.store.finishedCompactRevision).toBe(revision);
      await (await clock.run(server.member.openSnapshot())).close();
    }
    expect(newFiles(disk)).toBe(count);
    const state = contents(server);
    const again = await server.restart();
    expect(contents(again)).toEqual(state);
    await again.stop();
  });

  test("is not put off while a client waits for a compaction, also one that began during the last checkpoint", async () => {
    const clock = new SimulatedClock();
    let isSlow = false;
    const latency = () => isSlow ? new Promise<void>((resolve) => clock.after(20, resolve)) : Promise.resolve();
    const server = await filled({ disk: new SimulatedDisk({ seed: 1, latency }), clock, member: NEVER });
    isSlow = true;
    /** How long it takes, in simulated milliseconds. */
    const durationOf = async (action: Promise<unknown>): Promise<number> => {
      const startMs = clock.nowMs;
      let isDone = false;
      action.then(() => isDone = true);
      while (!isDone) await clock.advance(10);
      return clock.nowMs - startMs;
    };
    const tookMs = await durationOf(server.member.defragment());
    const pass = server.member.defragment();
    await durationOf(server.startCall(KV.method.put, { key: utf8("key0") }).response);
    const revision = BigInt(server.member.keyspace.store.revision);
    const compacted = server.startCall(KV.method.compact, { revision, physical: true }).response;
    expect(await durationOf(compacted)).toBeLessThan(4 * tookMs);
    await pass;
    await durationOf(server.member.stop());
  });

  test("that fails holds up no compaction, and the next one is a new file: etcd counts versions from row to row", async () => {
    let isFailing = false;
    const fault = ({ kind, path }: Operation): Fault | undefined =>
      isFailing && kind === "write" && path === DB ? { fail: "ENOSPC" } : undefined;
    const disk = new SimulatedDisk({ seed: 1, fault });
    const server = await filled({ disk, member: NEVER });
    await server.clock.run(server.member.defragment());
    const count = newFiles(disk);
    for (let i = 0; i < 3; i++) await put(server, "key0", `${i}`);
    isFailing = true;
    const { revision } = server.member.keyspace.store;
    await server.call(KV.method.compact, { revision: BigInt(revision), physical: true });
    expect(server.member.keyspace.store.finishedCompactRevision).toBe(revision);
    isFailing = false;
    await (await server.clock.run(server.member.openSnapshot())).close();
    expect(newFiles(disk)).toBe(count + 1);
    const state = contents(server);
    const again = await server.restart();
    expect(contents(again)).toEqual(state);
    await again.stop();
  });

  test("leaves those who read an earlier state alone, even when the file is replaced", async () => {
    const server = await filled({ member: NEVER });
    const snapshot = await server.clock.run(server.member.openSnapshot());
    const first = new Uint8Array(snapshot.size);
    await snapshot.read(first, 0);
    for (let i = 0; i < 10; i++) await put(server, `key${i}`, "new".repeat(100));
    const second = await server.clock.run(server.member.openSnapshot());
    await server.clock.run(server.member.defragment());
    const again = new Uint8Array(snapshot.size);
    await snapshot.read(again, 0);
    expect(again).toEqual(first);
    expect(second.revision).toBe(server.member.keyspace.store.revision);
    expect(second.index).toBeGreaterThan(snapshot.index);
    await snapshot.close();
    await second.close();
    await server.stop();
  });

  test("is not made again for a snapshot that it covers", async () => {
    const server = await filled({ member: NEVER });
    await (await server.clock.run(server.member.openSnapshot())).close();
    const count = server.disk.operationCount;
    await (await server.clock.run(server.member.openSnapshot())).close();
    expect(server.disk.operationCount).toBe(count);
    await server.stop();
  });

  test("lets old segments of the log be purged", async () => {
    const server = await TestMember.start({ member: { ...OFTEN, walSegmentSize: 4096, walsMax: 2, snapshotsMax: 3 } });
    for (let i = 0; i < 40; i++) await put(server, `key${i % 3}`, "x".repeat(1000));
    await quiet(server);
    const names = [...server.disk.contents().keys()];
    expect(names.filter((name) => name.endsWith(".wal")).length).toBeLessThanOrEqual(3);
    expect(names.filter((name) => name.endsWith(".snap"))).toHaveLength(3);
    const before = contents(server);
    const again = await server.restart();
    expect(contents(again)).toEqual(before);
    await again.stop();
  });

  test("writes users, roles and leases only when they have changed, and a restart finds every change", async () => {
    const server = await TestMember.start({ member: OFTEN });
    const names = Array.from({ length: 150 }, (_, i) => `tenant-${i}-${"x".repeat(200)}`);
    for (const [i, name] of names.entries()) {
      await server.call(Auth.method.roleAdd, { name });
      await server.call(Auth.method.userAdd, { name, options: { noPassword: true } });
      await server.call(Lease.method.leaseGrant, { ID: BigInt(i + 1), TTL: 1000n });
    }
    const rootsAfterPuts = async () => {
      for (let i = 0; i < 5; i++) await put(server, "key", "value");
      await server.clock.advance(5000);
      await quiet(server);
      const database = await server.clock.run(server.disk.open(DB).then((file) => BoltDatabase.open(file)));
      const buckets = ["authUsers", "authRoles", "lease"].map((name) => database.bucket(utf8(name)));
      return (await server.clock.run(Promise.all(buckets))).map((bucket) => bucket!.rootPage);
    };
    const before = await rootsAfterPuts();
    expect([before.includes(0), await rootsAfterPuts()]).toEqual([false, before]);
    await server.call(Auth.method.userDelete, { name: names[0] });
    await rootsAfterPuts();
    await server.call(Auth.method.roleDelete, { role: names[1] });
    await server.call(Lease.method.leaseRevoke, { ID: 1n });
    await rootsAfterPuts();
    await server.stop();
    const { member } = await TestMember.start({ disk: server.disk, clock: server.clock, member: OFTEN });
    const { auth, lessor } = member.keyspace;
    expect([auth.user(names[0]), auth.permissions(names[1]), lessor.leaseCount]).toEqual([undefined, undefined, 149]);
  });

  test("is given up when the member stops", async () => {
    const server = await filled({ member: NEVER });
    const defragmented = server.member.defragment().then(() => "done", (error) => String(error));
    await server.stop();
    expect(await defragmented).toContain("stopped");
    expect([...server.disk.contents().keys()].filter((name) => name.includes("tmp")))
      .toEqual([`data/member/snap/${PREALLOCATION_MARK_NAME}`]);
  });
});

test("a second member on the same directory is refused, also after the database was replaced", async () => {
  const server = await TestMember.start({ member: NEVER });
  await expect(TestMember.start({ disk: server.disk })).rejects.toThrow(/in use by another process/);
  await put(server, "key", "value");
  await server.clock.run(server.member.defragment());
  await expect(TestMember.start({ disk: server.disk })).rejects.toThrow(/in use by another process/);
  await server.stop();
});

function recorder(lines: string[]): Logger {
  const record = (level: string) => (message: string) => void lines.push(`${level}: ${message}`);
  return { ...silentLogger, info: record("info"), warn: record("warn"), error: record("error") };
}

describe("the database file alone", () => {
  const member = NEVER;
  const indexIn = async (disk: SimulatedDisk) => (await readMeta(await BoltDatabase.open(await disk.open(DB)))).index;

  test("has everything of a quiet member within seconds, and is then left alone", async () => {
    const log = new RecordingLog();
    const server = await filled({ member: { ...member, log } });
    await server.clock.advance(3000);
    const operations = () => server.disk.trace.filter((line) => !line.includes("member/times"));
    const before = operations();
    const snapshotCount = log.with("saved snapshot").length;
    await server.clock.advance(20_000);
    expect(operations()).toEqual(before);
    await put(server, "key0", "again");
    await server.clock.advance(1500);
    expect(log.with("saved snapshot")).toHaveLength(snapshotCount);
    const after = contents(server);
    const { appliedIndex } = server.member.raftStatus;
    const disk = server.disk.crash({ seed: 1 });
    expect(await indexIn(disk)).toBe(appliedIndex);
    const again = await TestMember.start({ disk });
    expect(contents(again)).toEqual(after);
    await again.stop();
  });

  test("follows heavy writes closely, so a restart applies few entries", async () => {
    const server = await TestMember.start({ member: { ...member, checkpointLogSize: 20_000 } });
    for (let i = 0; i < 35; i++) await put(server, `key${i}`, "v".repeat(900));
    await server.clock.advance(100);
    const { appliedIndex } = server.member.raftStatus;
    const after = contents(server);
    const disk = server.disk.crash({ seed: 1 });
    expect(appliedIndex - await indexIn(disk)).toBeLessThan(11);
    const again = await TestMember.start({ disk });
    expect(contents(again)).toEqual(after);
    await again.stop();
  });

  test("of a member that is never quiet has every write after 1.2 s", async () => {
    const log = new RecordingLog();
    const server = await TestMember.start({ member: { ...member, log } });
    const indexes: number[] = [];
    for (let i = 0; i < 50; i++) {
      await put(server, "key", `value${i}`);
      indexes.push(server.member.raftStatus.appliedIndex);
      await server.clock.advance(200);
      if (i >= 5) expect(await indexIn(server.disk.copy({ seed: 1 }, 0))).toBeGreaterThanOrEqual(indexes[i - 5]);
    }
    expect(log.with("refreshed the database file").length).toBeWithin(10, 15);
    await server.stop();
  });
});
