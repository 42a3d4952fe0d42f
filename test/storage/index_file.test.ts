import { expect, test } from "bun:test";
import { IndexDamage, IndexFile } from "../../src/storage/index_file.ts";
import { SimulatedDisk } from "../harness/simulated_disk.ts";

const PATH = "data/member/index";

function stateOf(digest: bigint, revision: number) {
  const fingerprint = { txid: 2, size: 1 << 20, digest };
  return { format: 1, fingerprint, revision, storedSize: 2 ** 40, finishedCompactRevision: revision - 3 };
}

/** A file to which each list of payloads was appended in one write. */
async function written(digest: bigint, ...writes: string[][]): Promise<Uint8Array> {
  const disk = new SimulatedDisk({ seed: 1 });
  await disk.makeDirectory("data/member");
  const index = new IndexFile(disk, PATH);
  for (const [revision, texts] of writes.entries()) {
    const payloads = texts.map((text) => Buffer.from(text));
    await index.write(stateOf(digest, revision), () => Promise.resolve(payloads.shift()));
  }
  return disk.contents().get(PATH)!;
}

async function read(bytes: Uint8Array) {
  const disk = new SimulatedDisk({ seed: 1 });
  disk.place(PATH, bytes);
  const index = new IndexFile(disk, PATH);
  const texts: string[] = [];
  const error = await index.read(() => Promise.resolve(true), (payload) => texts.push(Buffer.from(payload).toString()))
    .catch((error: Error) => error);
  return { texts, error, state: index.state };
}

test("an index file returns its payloads and its newest state, and ignores bytes behind its end", async () => {
  const bytes = await written(2n ** 63n, ["one", "two".repeat(100)], [], ["three"]);
  const expected = { texts: ["one", "two".repeat(100), "three"], error: undefined, state: stateOf(2n ** 63n, 2) };
  expect(await read(bytes)).toEqual(expected);
  expect(await read(Buffer.concat([bytes, Buffer.from("torn")]))).toEqual(expected);
});

test("every flipped bit and every missing end is noticed before its block is returned", async () => {
  const texts = ["one", "two", "three"];
  const bytes = await written(1n, texts.slice(0, 2), texts.slice(2));
  for (let at = 0; at < bytes.length; at++) {
    const isPadding = at >= 72 && at < 508;
    const bits = isPadding ? [at % 8] : [0, 1, 2, 3, 4, 5, 6, 7];
    for (const damaged of [bytes.slice(0, at), ...bits.map((bit) => bytes.with(at, bytes[at] ^ 1 << bit))]) {
      const found = await read(damaged);
      expect(found.error).toBeInstanceOf(IndexDamage);
      expect(found.texts).toEqual(texts.slice(0, Math.min(2, found.texts.length)));
      expect(found.state).toBeUndefined();
    }
  }
});

test("the blocks of one index file are not accepted behind the header of another", async () => {
  const [one, other] = [await written(1n, ["one"]), await written(2n, ["two"])];
  const found = await read(Buffer.concat([one.subarray(0, 512), other.subarray(512)]));
  expect(found.texts).toEqual([]);
  expect(found.error).toBeInstanceOf(IndexDamage);
});
