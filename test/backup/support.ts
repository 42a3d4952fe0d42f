/** A member on a simulated disk, an archiver beside it, and a naive model of all states that there ever were. */
import { expect } from "bun:test";
import type { Disk } from "../../src/io/disk.ts";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import {
  ADOPTION_NAME,
  Archive,
  Archiver,
  type ArchiverOptions,
  type BackupSource,
  type LoadParts,
  readRecordings,
  type Recording,
  stateAt,
  type Target,
} from "../../src/backup/mod.ts";
import type { Clock } from "../../src/io/clock.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { KeyValueSchema } from "../../src/gen/mvccpb/kv_pb.ts";
import { fromBinary } from "@bufbuild/protobuf";
import { silentLogger } from "../../src/io/log.ts";
import { systemCompression } from "../../src/io/stores/mod.ts";
import { systemCrypto } from "../../src/io/system/mod.ts";
import { IncarnationFile, type Member, type MemberOptions, type OfflineState } from "../../src/member/mod.ts";
import { mainOfKey, TOMBSTONE_KEY_SIZE } from "../../src/state/mvcc/mod.ts";
import { seededEntropy, TestMember } from "../harness/member.ts";
import { SimulatedRandom } from "../harness/simulated_disk.ts";
import { FaultyObjects } from "./faulty_objects.ts";

export const TOOLS = { crypto: systemCrypto, compression: systemCompression, log: silentLogger };

/** Segments of 16 KiB and frequent checkpoints: the WAL is purged again and again. */
const MEMBER = { snapshotCount: 40, snapshotCatchUpEntries: 10, walsMax: 2 };

interface Row {
  readonly value: string;
  readonly create: number;
  readonly mod: number;
  readonly version: number;
  readonly lease: string;
}

/** A state that clients have seen. */
export interface Moment {
  readonly revision: number;
  readonly ms: number;
  /** Entries that the member has applied. */
  readonly index: number;
  readonly text: string;
  readonly model: NaiveStore;
  /**
   * When the state may have been current, by the archiver's clock: from the request that caused it until the response
   * to the next one.
   */
  readonly periods: { readonly fromMs: number; toMs: number }[];
}

/** A model of plain maps, which uses no code of the product. */
export class NaiveStore {
  readonly rows = new Map<string, Row>();
  readonly leases = new Set<string>();

  copy(): NaiveStore {
    const copy = new NaiveStore();
    for (const [key, row] of this.rows) copy.rows.set(key, row);
    for (const id of this.leases) copy.leases.add(id);
    return copy;
  }

  describe(): string {
    const rows = [...this.rows].sort(([a], [b]) => a < b ? -1 : 1);
    const lines = rows.map(([key, row]) => `${key} ${JSON.stringify(row)}`);
    return [...lines, `leases ${[...this.leases].sort()}`].join("\n");
  }
}

export interface Restored {
  readonly index: number;
  readonly revision: number;
  readonly ms: number;
  readonly text: string;
}

export async function databaseOf(member: Member): Promise<Uint8Array> {
  const snapshot = await member.openSnapshot();
  const data = new Uint8Array(snapshot.size);
  for (let position = 0; position < data.length;) {
    position += await snapshot.read(data.subarray(position, position + 65536), position);
  }
  await snapshot.close();
  return data;
}

export class BackupWorld {
  readonly random: SimulatedRandom;
  objects: FaultyObjects;
  readonly moments: Moment[] = [];
  server!: TestMember;
  archiver!: Archiver;
  failures: string[] = [];
  /** What the file system reports. */
  freeSize = 1e12;
  /** False: the member has no quorum. */
  isCurrent = true;
  #isRunning = true;
  #startCount = 0;
  #archiverCount = 0;
  #clockOffsetMs = 0;
  #model = new NaiveStore();
  readonly #options: Partial<ArchiverOptions>;
  #revision = 1;

  private constructor(seed: number, options: Partial<ArchiverOptions>) {
    this.random = new SimulatedRandom(seed);
    this.objects = new FaultyObjects(new SimulatedRandom(seed + 1));
    this.#options = options;
  }

  static async start(seed: number, options: Partial<ArchiverOptions> = {}): Promise<BackupWorld> {
    const world = new BackupWorld(seed, options);
    world.server = await TestMember.start({ seed, member: MEMBER });
    world.#record(world.wallMs);
    world.startArchiver();
    return world;
  }

  /** Starts a new archiver without the memory of the last one, as after kill -9. */
  startArchiver(): void {
    this.archiver = this.makeArchiver({});
  }

  /** The time on the archiver's machine. */
  get wallMs(): number {
    return this.server.clock.wallMs() + this.#clockOffsetMs;
  }

  jumpClock(byMs: number): void {
    const { periods } = this.moments.at(-1)!;
    // Times that the clock skips belong to the state at the jump.
    if (byMs < 0) {
      periods.at(-1)!.toMs = this.wallMs;
      periods.push({ fromMs: this.wallMs + byMs, toMs: Infinity });
    }
    this.#clockOffsetMs += byMs;
  }

  async stopMember(): Promise<void> {
    this.#isRunning = false;
    await this.server.stop();
  }

  /** Starts the member on what the disk has now, which is the state of `moment`. */
  async startMember(moment = this.moments.at(-1)!, options: Partial<MemberOptions> = {}): Promise<void> {
    const { disk, clock } = this.server;
    const fromMs = this.wallMs;
    const seed = this.random.below(1e9);
    this.server = await TestMember.start({ seed, disk, clock, member: { ...MEMBER, ...options } });
    await clock.run(this.server.member.whenReady);
    this.#isRunning = true;
    this.#startCount++;
    this.#model = moment.model.copy();
    this.#revision = this.server.member.keyspace.store.revision;
    this.#record(fromMs);
  }

  /** The member that runs at the time of each request. */
  source(isLeader = () => true): BackupSource {
    const running = () => {
      if (!this.#isRunning) throw new Error("connection refused");
      return this.server.member;
    };
    return {
      status: async () => {
        await undefined;
        const member = running();
        const { term, appliedIndex } = member.raftStatus;
        return {
          clusterId: member.clusterId,
          memberId: member.id,
          connection: String(this.#startCount),
          isLeader: isLeader(),
          isCurrent: this.isCurrent,
          term,
          appliedIndex,
          revision: member.keyspace.store.revision,
          databaseSize: member.databaseSizes.total,
        };
      },
      saveDatabase: async (file) => file.write(await databaseOf(running()), 0),
    };
  }

  makeArchiver(options: Partial<ArchiverOptions>): Archiver {
    const { disk, clock: real } = this.server;
    const clock: Clock = {
      wallMs: () => this.wallMs,
      monotonicMs: () => real.monotonicMs(),
      after: (ms, callback) => real.after(ms, callback),
      every: (ms, callback) => real.every(ms, callback),
      defer: (callback) => real.defer(callback),
    };
    // Only the archiver sees `freeSize`, so that the member keeps writing.
    const space = () => Promise.resolve({ freeSize: this.freeSize, totalSize: 1e12 });
    return new Archiver({
      ...TOOLS,
      objects: this.objects,
      disk: new Proxy(disk, { get: (_, name: keyof Disk) => name === "space" ? space : disk[name]?.bind(disk) }),
      clock,
      entropy: seededEntropy(++this.#archiverCount),
      // As with etcd, only the restore commands leave a record.
      recordedIncarnation: async (cluster) => {
        const { history } = (await IncarnationFile.open(disk, "data", cluster)).record;
        return history.ancestors.length > 0 ? history : undefined;
      },
      source: this.source(),
      walDirectory: "data/member/wal",
      databasePath: "data/member/snap/db",
      workDirectory: "data/backup",
      intervalMs: 3000,
      baseIntervalMs: 60_000,
      baseLogSize: 1e9,
      retentionMs: 1e12,
      isRetentionSet: true,
      retentionGraceMs: 0,
      holdSize: 1e12,
      ...this.#options,
      ...options,
    });
  }

  /** Makes the archive one of release 0.11.0. */
  removeHeads(): void {
    for (const name of this.names("head/")) this.objects.contents.delete(name);
  }

  /** Does what `backup adopt` does. */
  async adopt(): Promise<void> {
    const { clock, disk } = this.server;
    await clock.run(disk.makeDirectory("data/backup"));
    disk.place(`data/backup/${ADOPTION_NAME}`, new Uint8Array());
  }

  /** Runs one round of the archiver. Failures are expected while the object store has faults. */
  async archive(isLast = false): Promise<void> {
    try {
      await this.server.clock.run<unknown>(isLast ? this.archiver.finish() : this.archiver.round());
    } catch (error) {
      this.failures.push((error as Error).message);
    }
  }

  /** Advances the clock. Each second has `writes` writes, and then a round of the archiver. */
  async pass(seconds: number, writes = 0): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await this.writeMany(writes);
      await this.server.clock.advance(1000);
      await this.archive();
    }
  }

  async writeMany(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.write();
  }

  /** One random write; the model does the same. */
  async write(): Promise<void> {
    const { random, server } = this;
    const model = this.#model;
    const fromMs = this.wallMs;
    const key = `k${random.below(12)}`;
    const row = model.rows.get(key);
    const kind = random.below(10);
    if (kind === 0) {
      const { ID } = await server.call(Lease.method.leaseGrant, { TTL: 1_000_000n });
      model.leases.add(String(ID));
    } else if (kind === 1 && model.leases.size > 0) {
      const id = [...model.leases][random.below(model.leases.size)];
      await server.call(Lease.method.leaseRevoke, { ID: BigInt(id) });
      model.leases.delete(id);
      const keys = [...model.rows].filter(([, { lease }]) => lease === id).map(([key]) => key);
      for (const key of keys) model.rows.delete(key);
      if (keys.length > 0) this.#revision++;
    } else if (kind === 2) {
      const { deleted } = await server.call(KV.method.deleteRange, { key: utf8(key) });
      if ((deleted > 0n) !== (row !== undefined)) throw new Error("the model and the member differ");
      if (model.rows.delete(key)) this.#revision++;
    } else if (kind === 3 && this.#revision > 20) {
      // A compaction removes only history, so the model does not change.
      const revision = BigInt(this.#revision - random.below(5));
      await server.call(KV.method.compact, { revision }).catch(() => {});
    } else {
      const value = "x".repeat(random.below(900)) + random.below(1e6);
      const lease = model.leases.size > 0 && random.chance(0.3)
        ? [...model.leases][random.below(model.leases.size)]
        : "0";
      await server.call(KV.method.put, { key: utf8(key), value: utf8(value), lease: BigInt(lease) });
      const mod = ++this.#revision;
      model.rows.set(key, { value, create: row?.create ?? mod, mod, version: (row?.version ?? 0) + 1, lease });
    }
    this.#record(fromMs);
  }

  #record(fromMs: number): void {
    const before = this.moments.at(-1)?.periods.at(-1);
    if (before !== undefined) before.toMs = this.wallMs;
    this.moments.push({
      revision: this.#revision,
      ms: this.wallMs,
      index: this.server.member.raftStatus.appliedIndex,
      text: this.#model.describe(),
      model: this.#model.copy(),
      periods: [{ fromMs, toMs: Infinity }],
    });
  }

  get loadParts(): LoadParts {
    return { disk: this.server.disk, log: silentLogger, temporaryPath: "restored.db" };
  }

  async recordings(): Promise<Recording[]> {
    const archive = new Archive({ ...TOOLS, objects: this.objects });
    await archive.open();
    return await readRecordings(archive);
  }

  /** The names of the objects that contain `part`, sorted. */
  names(part: string): string[] {
    return [...this.objects.contents.keys()].filter((name) => name.includes(part)).sort();
  }

  /** `timeline`: an index into the histories. */
  async restore(target: Target, timeline?: number): Promise<Restored> {
    const recordings = (await this.recordings()).filter((_, i) => i === (timeline ?? i));
    const { state, ms } = await this.server.clock.run(stateAt(recordings, target, this.loadParts));
    return { index: state.index, revision: state.revision, ms, text: describeState(state) };
  }

  async expectNewest(): Promise<void> {
    const { revision, text } = this.moments.at(-1)!;
    expect(await this.restore({ kind: "newest" })).toMatchObject({ revision, text });
  }

  /** The last state that clients knew with all entries up to `index`. */
  textAt(index: number): string {
    return this.moments.findLast((moment) => moment.index <= index)?.text ?? new NaiveStore().describe();
  }
}

/** The rows of a database, read by the rules of etcd's format alone. */
export function describeState(state: OfflineState): string {
  const model = new NaiveStore();
  for (const bucket of state.buckets()) {
    const name = utf8Text(bucket.name);
    for (const cursor = bucket.open(); cursor.next();) {
      const key = new Uint8Array(cursor.keySize);
      const value = new Uint8Array(cursor.valueSize);
      cursor.copyKey(key, 0);
      cursor.copyValue(value, 0, 0, value.length);
      if (name === "lease") model.leases.add(String(new DataView(key.buffer).getBigInt64(0)));
      // A restore marks its raised revision with an empty row.
      if (name !== "key" || value.length === 0) continue;
      const record = fromBinary(KeyValueSchema, value);
      if (key.length === TOMBSTONE_KEY_SIZE) model.rows.delete(utf8Text(record.key));
      else {
        model.rows.set(utf8Text(record.key), {
          value: utf8Text(record.value),
          create: Number(record.createRevision),
          mod: mainOfKey(key, 0),
          version: Number(record.version),
          lease: String(record.lease),
        });
      }
    }
  }
  return model.describe();
}
