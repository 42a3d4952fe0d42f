/** How much is read of a file whose leaves are in no order, as in one that etcd has used for long. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { forwardedFile } from "../../../src/io/disk_forward.ts";
import { BRANCH_FLAG } from "../../../src/storage/bolt/format.ts";
import { BoltDatabase, Seal } from "../../../src/storage/bolt/mod.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";
import { type Contents, difference, fileOf, opened, randomValue, readAll } from "./support.ts";

const PAGE = 4096;
const random = new SimulatedRandom(1);
const rows = Array.from({ length: 1500 }, (_, i) => ({
  key: utf8(String(i).padStart(17, "0")),
  value: randomValue(random, [300, 1500, 4000, 9000][random.below(4)]),
}));
const CONTENTS: Contents = new Map([["key", rows]]);
const ORDERED = await fileOf(CONTENTS);

/** The same state without checksums. The nodes below the bucket's root are shuffled, in runs of three. */
async function scattered(): Promise<Uint8Array> {
  const database = await opened(ORDERED);
  const bytes = new Uint8Array(database.size);
  const view = new DataView(bytes.buffer);
  await database.snapshot().read(bytes, 0);
  const runs: { page: number; node: Uint8Array }[][] = [];
  const moved = new Map<number, number>();
  const { rootPage } = (await database.bucket(utf8("key")))!;
  for (let page = 2, count = 0; page < rootPage; count++) {
    const end = page + 1 + view.getUint32(page * PAGE + 12, true);
    (runs[Math.floor(count / 3)] ??= []).push({ page, node: bytes.slice(page * PAGE, end * PAGE) });
    page = end;
  }
  for (let next = 2; runs.length > 0;) {
    for (const { page, node } of runs.splice(random.below(runs.length), 1)[0]) {
      bytes.set(node, next * PAGE);
      view.setUint32(next * PAGE, next, true);
      moved.set(page, next);
      next += node.length / PAGE;
    }
  }
  for (const page of [rootPage, ...moved.values()]) {
    if (view.getUint16(page * PAGE + 8, true) !== BRANCH_FLAG) continue;
    for (let i = 0; i < view.getUint16(page * PAGE + 10, true); i++) {
      const child = page * PAGE + 16 + 16 * i + 8;
      view.setUint32(child, moved.get(view.getUint32(child, true))!, true);
    }
  }
  return bytes;
}

async function sealed(plain: Uint8Array): Promise<Uint8Array> {
  const seal = Seal.begin(plain)!;
  const bytes = new Uint8Array(plain.length + PAGE);
  seal.add(plain);
  bytes.set(plain);
  for (const part of seal.finish(await opened(plain))) bytes.set(part.bytes, part.position);
  return bytes;
}

/** `onRead` may change what was read. */
async function watched(bytes: Uint8Array, onRead: (target: Uint8Array) => void): Promise<BoltDatabase> {
  const { file } = await opened(bytes);
  const readNow = (target: Uint8Array, position: number) => {
    const count = file.readNow(target, position);
    onRead(target.subarray(0, count));
    return count;
  };
  const read = (target: Uint8Array, position: number) => Promise.resolve(readNow(target, position));
  return await BoltDatabase.open({ ...forwardedFile(file), read, readNow, readCached: readNow, advise: () => {} });
}

const USES = {
  scan: async (database: BoltDatabase) => expect(difference(CONTENTS, await readAll(database))).toBeUndefined(),
  check: async (database: BoltDatabase) => expect(await database.check()).toEqual([]),
  copy: async (database: BoltDatabase) => {
    let count = 0;
    for (const cursor = (await database.sources())[0].open(); cursor.next();) count++;
    expect(count).toBe(rows.length);
  },
};

test.each(["scan", "check", "copy"] as const)("a %s reads scattered leaves about once", async (use) => {
  let size = 0;
  await USES[use](await watched(await scattered(), ({ length }) => size += length));
  expect(size / ORDERED.length).toBeWithin(0.99, 1.3);
});

test.each([true, false])("the disk is told of the next leaves unless they are cached (%p)", async (isCached) => {
  const { file } = await opened(await scattered());
  let count = 0;
  const readCached = (target: Uint8Array, position: number) => isCached ? file.readNow(target, position) : undefined;
  await USES.scan(await BoltDatabase.open({ ...forwardedFile(file), readCached, advise: () => count++ }));
  expect(isCached ? count === 0 : count > rows.length / 8).toBe(true);
});

test("with checksums, each chunk is read once more, and a second read is still compared", async () => {
  const bytes = await sealed(await scattered());
  let size = 0;
  await USES.scan(await watched(bytes, ({ length }) => size += length));
  expect(size / bytes.length).toBeWithin(1, 2.1);
  let isOpen = false;
  const flaky = await watched(bytes, (target) => void (isOpen && target.length === PAGE && (target[PAGE - 1] ^= 1)));
  isOpen = true;
  await USES.scan(flaky);
});

test("leaves in order are read in few large pieces", async () => {
  const sizes: number[] = [];
  await USES.scan(await watched(ORDERED, ({ length }) => sizes.push(length)));
  expect(sizes.filter((size) => size >= PAGE).length).toBeLessThan(50);
  expect(sizes.reduce((sum, size) => sum + size) / ORDERED.length).toBeLessThan(1.1);
});
