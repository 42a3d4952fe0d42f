import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/io/log.ts";
import type { Entry } from "../../../src/cluster/raft/mod.ts";
import { LogFollower, LogGoneError, Wal, WalError } from "../../../src/storage/wal/mod.ts";
import { seeds } from "../../harness/seeds.ts";
import { SimulatedDisk, SimulatedRandom } from "../../harness/simulated_disk.ts";
import { stoppedClock } from "./lifetimes.ts";

const options = {
  directory: "wal",
  metadata: { memberId: 7n, clusterId: 9n },
  clock: stoppedClock,
  log: silentLogger,
  segmentSize: 2048,
};
const CONF_STATE = { voters: [7n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };

/**
 * A member of a group whose committed entries are a plain list. It appends what a leader sends, some of it never to be
 * committed, and now and then it is so far behind that it receives a snapshot.
 */
class NaiveMember {
  readonly committed: Entry[] = [];
  /** The indexes that a snapshot has covered, and that were never appended. */
  readonly skipped = new Set<number>();
  readonly #random: SimulatedRandom;
  readonly #wal: Wal;
  /** The entries after the last position that a snapshot covers. */
  #log: Entry[] = [];
  #term = 1;
  #known = 0;

  constructor(wal: Wal, random: SimulatedRandom) {
    this.#wal = wal;
    this.#random = random;
  }

  /** What Status says. */
  get status() {
    return { index: this.#known, term: this.#term };
  }

  async step(): Promise<void> {
    const random = this.#random;
    if (random.chance(0.1)) this.#term++;
    if (random.chance(0.04)) return await this.#receiveSnapshot();
    // The member's uncommitted entries may never be committed.
    const isLost = random.chance(0.3);
    const entries: Entry[] = [];
    const last = this.#log.findLast(({ index, term }) => this.committed[index - 1]?.term === term)?.index ??
      this.#known;
    for (let index = last + 1; entries.length < 1 + random.below(4); index++) {
      const agreed = this.committed[index - 1];
      if (agreed !== undefined) entries.push(agreed);
      else {
        const data = new Uint8Array(random.below(300)).fill(random.below(256));
        const entry: Entry = { term: this.#term, index, type: 0, data };
        entries.push(entry);
        if (!isLost) this.committed.push(entry);
      }
    }
    if (isLost) this.#term++;
    this.#log = [...this.#log.filter(({ index }) => index < entries[0].index), ...entries];
    await this.#wal.append({ term: this.#term, vote: 7n, commit: this.#known }, entries, true);
    if (isLost) return;
    this.#known = entries.at(-1)!.index;
    // The commit index goes with a later append, or alone.
    if (random.chance(0.5)) await this.#wal.append({ term: this.#term, vote: 7n, commit: this.#known }, [], true);
    if (random.chance(0.2)) {
      await this.#wal.append({ term: this.#term, vote: 7n, commit: this.#known }, [], true);
      const { index, term } = this.committed[this.#known - 1];
      await this.#wal.saveSnapshot({ index, term, confState: CONF_STATE });
    }
  }

  /** Makes the commit index durable, as an idle member does. */
  async settle(): Promise<void> {
    await this.#wal.append({ term: this.#term, vote: 7n, commit: this.#known }, [], true);
  }

  async #receiveSnapshot(): Promise<void> {
    await this.settle();
    for (let i = 0; i < 5; i++) {
      const index = this.committed.length + 1;
      this.committed.push({ term: this.#term, index, type: 0, data: new Uint8Array(index % 50) });
    }
    const { index, term } = this.committed.at(-1)!;
    for (let skipped = this.#known + 1; skipped <= index; skipped++) this.skipped.add(skipped);
    await this.#wal.saveSnapshot({ index, term, confState: CONF_STATE });
    await this.#wal.append({ term: this.#term, vote: 7n, commit: index }, [], true);
    this.#log = [];
    this.#known = index;
  }
}

test.each(seeds([1, 2, 3, 4, 5, 6, 7, 8]))(
  "whoever follows a log gets committed entries only, in order, and soon all of them (seed %d)",
  async (seed) => {
    const random = new SimulatedRandom(seed);
    const disk = new SimulatedDisk({ seed });
    const member = new NaiveMember(await Wal.create(disk, options), random);
    await member.step();
    const follower = await LogFollower.open(disk, ["wal"], 0);
    let last: { index: number; term: number } | undefined;
    let jumpCount = 0;
    for (let round = 0; round <= 250; round++) {
      // The follower keeps reading while the member writes.
      const written = round < 250 ? member.step() : member.settle();
      if (round === 250 || random.chance(0.5)) await written;
      if (round === 250 || random.chance(0.8)) { while (await follower.read(1 + random.below(3000))); }
      await written;
      // The member's status may be read long before or after its WAL.
      if (random.chance(0.5)) follower.confirm(member.status);
      for (let run = follower.take(); run !== undefined; run = follower.take()) {
        const [first] = run.entries;
        for (const [i, entry] of run.entries.entries()) {
          expect(entry.index).toBe(first.index + i);
          expect(entry).toEqual(member.committed[entry.index - 1]);
        }
        if (run.previous !== undefined && run.previous.index > 0) {
          expect(run.previous.index).toBe(first.index - 1);
          expect(run.previous.term).toBe(member.committed[first.index - 2].term);
        }
        if (last !== undefined && first.index !== last.index + 1) {
          expect(first.index).toBeGreaterThan(last.index);
          jumpCount++;
        }
        last = run.entries.at(-1)!;
      }
    }
    expect(follower.lastIndex).toBeGreaterThanOrEqual(member.status.index);
    expect(jumpCount).toBeGreaterThan(0);

    // A new reader starts at a random position, and must find the same entries from there on.
    for (let count = 0; count < 10; count++) {
      const from = 1 + random.below(member.committed.length);
      const other = await LogFollower.open(disk, ["wal"], from);
      while (await other.read(1e6));
      other.confirm(member.status);
      const found = new Set<number>();
      for (let run = other.take(); run !== undefined; run = other.take()) {
        if (run.previous !== undefined) found.add(run.previous.index);
        for (const entry of run.entries) {
          expect(entry).toEqual(member.committed[entry.index - 1]);
          found.add(entry.index);
        }
      }
      const missing = member.committed.filter(({ index }) => index >= from && !found.has(index));
      // Only a snapshot may skip entries.
      for (const { index } of missing) expect(member.skipped.has(index)).toBe(true);
    }
  },
);

const STATE = { term: 1, vote: 7n, commit: 0 };
const entry = (index: number): Entry => ({ term: 1, index, type: 0, data: new Uint8Array(700) });

test("a record that is half written is no damage, and is read when it is there", async () => {
  const source = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(source, options);
  await wal.append(STATE, [entry(1), entry(2)], true);
  const path = "wal/0000000000000000-0000000000000000.wal";
  const whole = source.contents().get(path)!;
  const end = whole.findLastIndex((byte) => byte !== 0) + 1;
  for (let size = end - 900; size <= end; size += 7) {
    const disk = new SimulatedDisk({ seed: 1 });
    const partial = whole.slice();
    partial.fill(0, size);
    disk.place(path, partial);
    const follower = await LogFollower.open(disk, ["wal"], 0);
    while (await follower.read(1e6));
    follower.confirm({ index: 2, term: 1 });
    const before = follower.take()?.entries.length ?? 0;
    const file = await disk.open(path, { write: true });
    await file.write(whole, 0);
    while (await follower.read(1e6));
    follower.confirm({ index: 2, term: 1 });
    expect(before + (follower.take()?.entries.length ?? 0)).toBe(2);
  }
});

test("a segment that was purged before it was read is missed, and one that has a second name is not", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, options);
  await wal.append(STATE, [entry(1)], true);
  const missing = await LogFollower.open(disk, ["wal"], 0);
  const holding = await LogFollower.open(disk, ["wal", "held"], 0);
  for (let index = 2; index < 12; index++) await wal.append({ ...STATE, commit: index - 1 }, [entry(index)], true);
  await disk.makeDirectory("held");
  const names = (await disk.list("wal")).filter((name) => name.endsWith(".wal"));
  expect(names.length).toBeGreaterThan(3);
  for (const name of names.slice(0, 3)) {
    await disk.link(`wal/${name}`, `held/${name}`);
    await disk.remove(`wal/${name}`);
  }
  const readAll = async (follower: LogFollower) => {
    while (await follower.read(1e6));
    return follower.take()!.entries.map(({ index }) => index);
  };
  await expect(readAll(missing)).rejects.toThrow(LogGoneError);
  expect(await readAll(holding)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
});

test("damage in the midst of the log is told, with its place", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, options);
  for (let index = 1; index < 8; index++) await wal.append(STATE, [entry(index)], true);
  const [first] = (await disk.list("wal")).filter((name) => name.endsWith(".wal"));
  const file = await disk.open(`wal/${first}`, { write: true });
  await file.write(new Uint8Array([1, 2, 3]), 1000);
  const follower = await LogFollower.open(disk, ["wal"], 0);
  const error = await (async () => {
    while (await follower.read(1e6));
  })().catch((error: unknown) => error);
  expect(error).toBeInstanceOf(WalError);
  expect(String(error)).toContain(first);
});
