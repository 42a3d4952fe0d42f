import { expect, test } from "bun:test";
import { proposedBlocks, receivedBlocks } from "../../../src/base/memory/entry_blocks.ts";

test("no byte is handed out twice, across blocks and at any size", () => {
  const sizes = [1, 300, 4000, 32 * 1024, 32 * 1024 + 1, 300_000];
  const pieces = Array.from({ length: 120 }, (_, i) => {
    const blocks = i % 5 === 0 ? proposedBlocks : receivedBlocks;
    return blocks.take(sizes[i % sizes.length]).fill(i);
  });
  expect(pieces.map(({ length }) => length)).toEqual(pieces.map((_, i) => sizes[i % sizes.length]));
  expect(pieces.filter((piece, i) => piece.some((byte) => byte !== i))).toEqual([]);
});
