import { expect, test } from "bun:test";
import { updateCrc32c } from "../../../src/base/crc32c.ts";
import { batchIn, Crc32cStream, type SharedBatches, sumBatch } from "../../../src/base/memory/crc32c_stream.ts";

const SEED = 0x12345678;
const BYTES = Uint8Array.from({ length: 400_000 }, (_, i) => Math.imul(i, 0x9e3779b1) >>> 24);
const EXPECTED = updateCrc32c(SEED, BYTES);

/** Adds `BYTES[start, end)` in pieces of the given sizes. Every third piece is added by its checksum. */
function addPieces(stream: Crc32cStream, start: number, end: number, sizes: readonly number[]): void {
  for (let at = start, i = 0; at < end; i++) {
    const next = Math.min(end, at + sizes[i % sizes.length]);
    if (i % 3 === 2) stream.addSummed(updateCrc32c(0, BYTES, at, next), next - at);
    else stream.add(BYTES, at, next);
    at = next;
  }
}

/** Returns batches whose sums are computed only when the test calls their function in `held`. */
function heldBatches(size: number, held: (() => void)[]): SharedBatches {
  return {
    take() {
      const batch = batchIn(new Uint8Array(size));
      return { ...batch, sum: (fill) => new Promise((resolve) => held.push(() => resolve(sumBatch(batch, fill)))) };
    },
  };
}

const PIECE_SIZES = [[1], [0, 17, 300, 5], [1023, 1024], [17, 4000], [50_000, 3]];

test("a stream without pieces keeps its checksum", () => {
  expect(new Crc32cStream(SEED).sum()).toBe(SEED);
});

test.each(PIECE_SIZES.map((sizes) => [sizes]))("pieces of %j bytes have the checksum of the whole", (sizes) => {
  const stream = new Crc32cStream(SEED);
  addPieces(stream, 0, BYTES.length, sizes);
  expect(stream.sum()).toBe(EXPECTED);
});

test.each([320, 8192, 1 << 20])("shared batches of %d bytes may be summed in reverse order", async (batchSize) => {
  for (const sizes of PIECE_SIZES) {
    const held: (() => void)[] = [];
    const stream = new Crc32cStream(SEED);
    for (let start = 0; start < BYTES.length; start += 100_000) {
      expect(stream.tryToShare(heldBatches(batchSize, held))).toBe(true);
      addPieces(stream, start, start + 100_000, sizes);
      stream.flush();
    }
    expect(() => stream.sum()).toThrow("all its batches are summed");
    for (const finish of held.toReversed()) finish();
    while (stream.wait !== undefined) await stream.wait;
    expect(stream.sum()).toBe(EXPECTED);
  }
});

test("a stream that gets no shared batch sums its pieces itself", () => {
  const stream = new Crc32cStream(SEED);
  expect(stream.tryToShare({ take: () => undefined })).toBe(false);
  addPieces(stream, 0, BYTES.length, [17, 4000]);
  expect(stream.wait).toBeUndefined();
  expect(stream.sum()).toBe(EXPECTED);
});
