import { expect, test } from "bun:test";
import { silentLogger } from "../../src/io/log.ts";
import { EMPTY_CONF_STATE } from "../../src/cluster/raft/mod.ts";
import { encodeMeta } from "../../src/storage/bolt/format.ts";
import { SnapshotDirectory } from "../../src/storage/snapshot_directory.ts";
import { encodeSnapshotFile, snapshotFileFault, snapshotFileName } from "../../src/storage/snapshot_file.ts";
import { SimulatedDisk } from "../harness/simulated_disk.ts";

const confState = { ...EMPTY_CONF_STATE, voters: [0xffffffffffffffffn, 7n] };
const snapshot = { index: 300, term: 3, confState, data: new TextEncoder().encode("{}") };

test("a snapshot file is laid out as etcd's", () => {
  expect(snapshotFileName(3, 300)).toBe("0000000000000003-000000000000012c.snap");
  const bytes = encodeSnapshotFile(snapshot);
  const data = "0a027b7d" + "1216" + "0a0f08ffffffffffffffffff0108072800" + "10ac02" + "1803";
  expect(Buffer.from(bytes).toString("hex")).toEndWith(`121c${data}`);
  expect(bytes[0]).toBe(0x08);
  expect(snapshotFileFault(bytes)).toBeUndefined();
});

test("every flipped bit and every missing end of a snapshot file is found", () => {
  const bytes = encodeSnapshotFile(snapshot);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const flipped = bytes.slice();
    flipped[bit >>> 3] ^= 1 << (bit & 7);
    expect(`${bit}: ${snapshotFileFault(flipped)}`).not.toBe(`${bit}: undefined`);
  }
  for (let size = 0; size < bytes.length; size++) expect(snapshotFileFault(bytes.subarray(0, size))).toBeDefined();
});

test("what is received and has no end is refused, and nothing of it stays", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  await disk.makeDirectory("snap");
  const directory = new SnapshotDirectory(disk, "snap", silentLogger);
  const size = 3 << 20;
  const meta = { pageSize: 4096, root: 3, sequence: 0n, freelist: undefined, highWater: size / 4096, txid: 1 };
  const head = new Uint8Array(1 << 20);
  head.set(encodeMeta(0, meta, undefined));
  const piece = new Uint8Array(1 << 20);
  let count = 0;
  async function* endless(first: Uint8Array): AsyncGenerator<Uint8Array> {
    for (yield first;; count++) yield piece;
  }
  const check = async () => {};
  await expect(directory.receive(snapshot, endless(piece), check)).rejects.toThrow("what was received is no database");
  expect(count).toBe(0);
  await expect(directory.receive(snapshot, endless(head), check)).rejects.toThrow(`larger than the ${size} bytes`);
  expect(count).toBe(2);
  expect(await disk.list("snap")).toEqual([]);

  async function* whole(): AsyncGenerator<Uint8Array> {
    for (const block of [head, piece, piece]) yield block;
  }
  expect(await directory.receive(snapshot, whole(), check)).toBe(size);
});

async function start() {
  const disk = new SimulatedDisk({ seed: 1 });
  await disk.makeDirectory("snap");
  const directory = new SnapshotDirectory(disk, "snap", silentLogger);
  async function* database(pageCount: number): AsyncGenerator<Uint8Array> {
    const bytes = new Uint8Array(pageCount * 4096);
    const meta = { pageSize: 4096, root: 3, sequence: 0n, freelist: undefined, highWater: pageCount, txid: 1 };
    bytes.set(encodeMeta(0, meta, undefined));
    yield bytes;
  }
  const receive = (owner: typeof snapshot | "repair", pageCount = 4) =>
    directory.receive(owner, database(pageCount), async () => {});
  return { disk, directory, receive };
}

test("the oldest files beyond those to be kept are purged", async () => {
  const { disk, directory } = await start();
  for (const index of [100, 200, 300, 400]) await directory.save({ ...snapshot, index });
  await directory.purge(0);
  expect(await disk.list("snap")).toHaveLength(4);
  await directory.purge(2);
  expect(await disk.list("snap")).toEqual([snapshotFileName(3, 300), snapshotFileName(3, 400)]);
});

test("a snapshot keeps its own database, whatever becomes of others at the same or an earlier index", async () => {
  const { disk, directory, receive } = await start();
  const twin = { ...snapshot };
  await receive({ ...snapshot, index: 7 });
  await receive(snapshot, 5);
  await receive(twin);
  await directory.save(snapshot);
  directory.discard(twin);
  const name = await directory.receivedDatabase(300);
  expect(await disk.list("snap")).toEqual([snapshotFileName(3, 300), "000000000000012c.snap.db"]);
  expect((await disk.stat(`snap/${name}`))!.size).toBe(5 * 4096);

  const restarted = new SnapshotDirectory(disk, "snap", silentLogger);
  await restarted.tidy();
  await restarted.removeOrphans();
  expect(await disk.list("snap")).toEqual([snapshotFileName(3, 300)]);
});

test("a repair's database leaves no file once it is opened, or if its repair has given up", async () => {
  const { disk, directory, receive } = await start();
  const [size, file] = await directory.receiveRepair(() => receive("repair", 5));
  expect(await file.size()).toBe(size);
  const giveUp = () => receive("repair").then(() => Promise.reject(new Error("unreachable")));
  await expect(directory.receiveRepair(giveUp)).rejects.toThrow("unreachable");
  await expect(receive("repair")).rejects.toThrow("no repair waits");
  expect(await disk.list("snap")).toEqual([]);
});
