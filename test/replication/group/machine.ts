import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { EMPTY_CONF_STATE, type Entry, type Snapshot } from "../../../src/cluster/raft/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { supersedeUncommitted } from "../../../src/replication/mod.ts";
import { findSnapshot, purgeSegments, syncWal, Wal } from "../../../src/storage/wal/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import { SimulatedDisk, type SimulatedDiskOptions } from "../../harness/simulated_disk.ts";
import { expectThat } from "./checker.ts";
import { type Context, FIRST_INDEX } from "./setup.ts";
import { type Opened, StoredLog } from "./stored_log.ts";

const WAL = { directory: "wal", clock: new SimulatedClock(), log: silentLogger, segmentSize: 8192 };
const NO_SNAPSHOT: Snapshot = { index: 0, term: 0, confState: EMPTY_CONF_STATE, data: EMPTY_BYTES };

/**
 * What outlasts a process: the real WAL on a simulated disk, and the databases. A database is only its position and
 * its configuration, and is replaced atomically.
 */
export class Machine {
  readonly id: bigint;
  database = NO_SNAPSHOT;
  /** The databases that were received from a leader and are not installed yet. */
  received: Snapshot[] = [];
  /** The indexes of the received snapshots whose `.snap` file is durable. */
  readonly snapFiles = new Set<number>();
  stored: StoredLog | undefined;
  /** The index of the last membership change that a process has applied. */
  changeIndex = 0;
  /** Operations on the WAL, and on the other files, wait until these times. */
  readonly stalledUntilMs = { wal: 0, files: 0 };
  latencyMs = 2;
  readonly #context: Context;
  #disk: SimulatedDisk;

  /** A machine that is not among the first `voters` begins empty, and joins through a membership change. */
  constructor(context: Context, id: bigint, voters: bigint[]) {
    this.#context = context;
    this.id = id;
    this.#disk = new SimulatedDisk(this.#diskOptions());
    if (!voters.includes(id)) return;
    this.database = { index: FIRST_INDEX, term: 1, confState: { ...EMPTY_CONF_STATE, voters }, data: EMPTY_BYTES };
  }

  async format(): Promise<void> {
    const wal = await Wal.create(this.#disk, { ...WAL, metadata: { memberId: this.id, clusterId: 1n } });
    if (this.database.index > 0) {
      await wal.saveSnapshot(this.database);
      await wal.append({ term: 1, vote: 0n, commit: FIRST_INDEX }, [], true);
    }
    await wal.close();
  }

  /** Opens the WAL and chooses the database, as a member's bootstrap does. */
  async open(): Promise<Opened> {
    const disk = this.#disk;
    const start = await findSnapshot(disk, WAL.directory) ?? NO_SNAPSHOT;
    const entries: Entry[] = [];
    const name = `member ${this.id}`;
    expectThat(this.#hasState(start.index), () => `${name} cannot start: it has no database for ${start.index}`);
    if (this.database.index < start.index) {
      await syncWal(disk, { ...WAL, from: start });
      const durable = await findSnapshot(disk.copy({ seed: 1 }, 0), WAL.directory);
      expectThat(durable?.index === start.index, () => `${name} installs ${start.index} before its WAL is durable`);
      this.database = this.received.find(({ index }) => index === start.index)!;
    }
    this.received = [];
    const entry = (entry: Entry) => void entries.push({ ...entry, data: entry.data.slice() });
    const found = await Wal.open(disk, { ...WAL, from: start }, { metadata() {}, entry });
    const opened = { ...found, start, entries: [...entries, ...found.tail] };
    const before = this.stored;
    this.stored = new StoredLog(this.#context, name, opened, (index) => this.#hasState(index));
    if (before !== undefined) this.stored.checkKept(before);
    await supersedeUncommitted(found, start);
    this.checkBehindWal(this.database);
    return opened;
  }

  checkBehindWal(state: Snapshot): void {
    expectThat(this.stored!.has(state), () => `the database of member ${this.id} is at ${state.index}, beyond its WAL`);
  }

  discard(snapshot: Snapshot): void {
    this.received.splice(this.received.findIndex(({ index }) => index === snapshot.index), 1);
  }

  purge(wal: Wal): Promise<void> {
    return purgeSegments(this.#disk, { ...WAL, countMax: 1, firstNeeded: wal.firstSequence });
  }

  /** Ends the process. A power failure also loses or tears what is not synced. */
  reset(isPowerLost: boolean): void {
    this.#disk = isPowerLost ? this.#disk.crash(this.#diskOptions()) : this.#disk.kill(this.#diskOptions());
  }

  /** Returns `#operate` for the other files of the process that runs now, whose code may go on after it is killed. */
  fileOperation(): () => Promise<void> {
    const disk = this.#disk;
    return () => this.#operate("files", disk);
  }

  /** Resolves after the time of one operation. It never does if the process that has `disk` ends before that. */
  #operate(kind: "wal" | "files", disk: SimulatedDisk = this.#disk): Promise<void> {
    const { scheduler, random } = this.#context;
    const endMs = Math.max(scheduler.nowMs, this.stalledUntilMs[kind]) + random.between(0, this.latencyMs);
    return new Promise((resolve) => scheduler.at(endMs, () => disk === this.#disk && resolve()));
  }

  #hasState(start: number): boolean {
    const isReceived = this.snapFiles.has(start) && this.received.some(({ index }) => index === start);
    return this.database.index >= start || isReceived;
  }

  #diskOptions(): SimulatedDiskOptions {
    const latency = ({ kind }: { kind: string }) => kind === "sync" ? this.#operate("wal") : Promise.resolve();
    return { seed: this.#context.random.below(1 << 30), latency };
  }
}
