import { expect, test } from "bun:test";
import { bytesFromLatin1 as bytes, EMPTY_BYTES, latin1, prefixEnd } from "../../../src/base/bytes.ts";
import type { Job } from "../../../src/base/steps.ts";
import { NO_LIMITS } from "../../../src/base/namespace_limits.ts";
import { definitionKey, encodeDefinition } from "../../../src/member/namespaces/definition.ts";
import { Directory } from "../../../src/member/namespaces/directory.ts";
import { CHILDREN_MAX } from "../../../src/member/namespaces/namespace.ts";
import { PrefixTable } from "../../../src/member/namespaces/prefix_table.ts";
import { type CompactionJob, Store } from "../../../src/state/mvcc/mod.ts";
import { seededEntropy } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";
import { recount, usagesOf } from "./support.ts";

class World {
  readonly store = new Store();
  readonly log = new RecordingLog();
  jobs: Job[] = [];
  readonly directory = new Directory(this.store, {
    log: this.log,
    entropy: seededEntropy(1),
    runJob: (job) => this.jobs.push(job),
  }, () => {});

  put(key: Uint8Array, value: Uint8Array): void {
    const write = this.store.beginWrite();
    write.put(key, value, 0n);
    write.commit();
    if (this.directory.isStale) this.directory.reload();
  }

  delete(key: Uint8Array, rangeEnd: Uint8Array = EMPTY_BYTES): void {
    const write = this.store.beginWrite();
    for (const job = write.deleteRange(key, rangeEnd); !job.step(50););
    write.commit();
    if (this.directory.isStale) this.directory.reload();
  }

  define(name: string, prefix: string, isEach = false): void {
    this.put(
      definitionKey(bytes(name)),
      encodeDefinition({ name: bytes(name), prefix: bytes(prefix), isEach, limits: NO_LIMITS, children: [] }),
    );
  }

  step(): void {
    this.jobs = this.jobs.filter((job) => job.step() === "running");
  }

  compact(): void {
    for (const job = this.store.compact(this.store.revision) as CompactionJob; job.step(4096) !== "done";);
  }

  get names(): string[] {
    return this.directory.namespaces.map(({ definition }) => latin1(definition.name));
  }

  expectRecount(): void {
    while (this.jobs.length > 0) this.step();
    const { namespaces } = this.directory;
    expect(usagesOf(namespaces)).toEqual(recount(this.store, namespaces));
  }
}

test.each([1, 2])("usage equals a recount when keys change and compact while they are counted (seed %d)", (seed) => {
  const random = new SimulatedRandom(seed);
  const world = new World();
  const folder = () => `${["/a", "/b", "/c", "\xff"][random.below(4)]}/${random.below(4)}`;
  // One hot key has more revisions than a step counts.
  const key = () =>
    bytes(random.chance(0.4) ? "/a/1/hot" : `${folder()}${random.chance(0.9) ? "/" : ""}${random.below(60)}`);
  const change = () => {
    if (random.chance(0.85)) return world.put(key(), new Uint8Array(random.below(20)));
    if (random.chance(0.95)) return world.delete(key());
    const prefix = bytes(folder());
    world.delete(prefix, prefixEnd(prefix));
  };
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 7000; i++) change();
    world.define("a", "/a/", round === 0);
    expect(world.directory.namespaces[0].isCounting).toBe(true);
    world.define("b", "/b/", round === 1);
    world.define("last", "\xff", true);
    const compaction = world.store.compact(world.store.revision - random.below(5000)) as CompactionJob;
    while (world.jobs.length > 0 || !compaction.isDone) {
      for (let i = 0; i < 30; i++) change();
      if (random.chance(0.7)) compaction.step(150);
      if (random.chance(0.2)) world.step();
    }
    world.expectRecount();
  }
  world.delete(bytes("/"), bytes("0"));
  world.put(bytes("other"), EMPTY_BYTES);
  world.compact();
  const emptied = world.directory.namespaces.slice(0, 2);
  expect([usagesOf(emptied), emptied.flatMap((namespace) => namespace.children())]).toEqual([{}, []]);
});

test("children beyond the limit share one tenant, until they are gone", () => {
  const world = new World();
  world.define("all", "/", true);
  for (let i = 0; i < CHILDREN_MAX + 2; i++) world.put(bytes(`/${i}/k`), EMPTY_BYTES);
  const [all] = world.directory.namespaces;
  expect([all.children().length, all.rest.keyCount]).toEqual([CHILDREN_MAX + 1, 2]);
  world.delete(bytes("/0/k"));
  world.put(bytes("other"), EMPTY_BYTES);
  world.compact();
  world.put(bytes(`/${CHILDREN_MAX}/more`), EMPTY_BYTES);
  expect([all.rest.keyCount, all.children().reduce((sum, { keyCount }) => sum + keyCount, 0)]).toEqual([
    3,
    CHILDREN_MAX + 2,
  ]);
  world.delete(bytes("/"), bytes("0"));
  world.put(bytes("/new/k"), EMPTY_BYTES);
  world.delete(bytes("/new/k"));
  world.put(bytes("other"), EMPTY_BYTES);
  world.compact();
  world.put(bytes("/new/k"), EMPTY_BYTES);
  expect(usagesOf([all])).toEqual({ "/new/": [6, 1, 0, expect.any(Number)] });
});

test("damaged and overlapping definitions are ignored with one warning each", () => {
  const world = new World();
  world.define("old", "/a/");
  const damaged = ["", "{", "null", "7", '{"prefix":7}', '{"prefix":""}', '{"prefix":"_"}', '{"prefix":"x","each":1}'];
  damaged.push(
    '{"prefix":"x","keys":-1}',
    '{"prefix":"x","bytes":"1"}',
    '{"prefix":"x","bytes":1e99}',
    "[".repeat(9000),
  );
  damaged.forEach((value, i) => world.put(definitionKey(bytes(`bad${i}`)), bytes(value)));
  world.put(definitionKey(EMPTY_BYTES), bytes('{"prefix":"x"}'));
  world.define("inner", "/a/b");
  world.define("outer", "/");
  world.put(definitionKey(bytes("by hand")), bytes('{"prefix":"h%00%","later":true}'));
  expect(world.names).toEqual(["old", "by hand"]);
  expect(latin1(world.directory.namespaces[1].prefix)).toBe("h\0%");
  expect(world.log.with("is ignored")).toHaveLength(damaged.length + 3);
  world.delete(definitionKey(bytes("old")));
  expect(world.names).toEqual(["inner", "by hand"]);
  expect(world.log.with("was deleted")).toMatchObject([{ level: "warn", fields: { name: '"old"' } }]);
});

test("the prefix table finds what a search of all prefixes finds", () => {
  const random = new SimulatedRandom(1);
  const text = (size: number) => Array.from({ length: size }, () => "\0ab\xff"[random.below(4)]).join("");
  for (let round = 0; round < 20; round++) {
    const all = [...new Set(Array.from({ length: round * 2 }, () => text(1 + random.below(5))))].sort();
    const prefixes = all.filter((one) => !all.some((other) => other !== one && other.startsWith(one)));
    const table = new PrefixTable(prefixes.map((prefix) => ({ prefix: bytes(prefix) })));
    const keys = Array.from({ length: 100 }, () => text(random.below(7)));
    const found = keys.map((key) => table.find(bytes(`a${key}ab`), 1, 1 + key.length)?.prefix);
    expect(found.map((prefix) => prefix && latin1(prefix)))
      .toEqual(keys.map((key) => prefixes.find((prefix) => key.startsWith(prefix))));
  }
});
