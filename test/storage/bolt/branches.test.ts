import { expect, test } from "bun:test";
import { Branches } from "../../../src/storage/bolt/branches.ts";

test.each([17, 1000, 5000])(
  "with keys of %d bytes no branch has a single child, which would make bbolt panic",
  (keySize) => {
    for (let leafCount = 2; leafCount < 300; leafCount++) {
      const childCounts: number[] = [];
      const branches = new Branches(4096, { writeBranch: ({ pages }) => childCounts.push(pages.length) }, []);
      for (let i = 0; i < leafCount; i++) {
        branches.add(1, keySize, undefined, 0);
        branches.settle();
      }
      branches.finish();
      expect(Math.min(...childCounts)).toBeGreaterThan(1);
      expect(childCounts.reduce((sum, count) => sum + count)).toBe(leafCount + childCounts.length - 1);
    }
  },
);
