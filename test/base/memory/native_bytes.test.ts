import { expect, test } from "bun:test";
import { copyBytes, uninitializedBytes } from "../../../src/base/memory/native_bytes.ts";

test("a copy is never cut short, which would leave old bytes in the target", () => {
  const source = Uint8Array.of(0, 1, 2, 3).subarray(1);
  const target = new Uint8Array(4);
  copyBytes(source, 1, 3, target, 2);
  copyBytes(source, 3, 3, target, 4);
  expect([...target]).toEqual([0, 0, 2, 3]);
  expect(() => copyBytes(source, 0, 3, target, 2)).toThrow();
  expect(() => copyBytes(source, 1, 4, target, 0)).toThrow();
});

test("uninitialized bytes are a plain array that has its buffer to itself", () => {
  for (const size of [0, 100, 16_384, 1_000_001]) {
    const bytes = uninitializedBytes(size);
    expect([bytes.constructor, bytes.length, bytes.buffer.byteLength]).toEqual([Uint8Array, size, size]);
  }
});
