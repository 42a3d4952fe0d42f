import { expect, test } from "bun:test";
import { MessageBuffers } from "../../../../src/transport/rpc/grpc/message_buffers.ts";

test("many unfinished messages take at most 4 MiB more than their sizes", () => {
  const buffers = new MessageBuffers();
  const size = 2 ** 19 + 1;
  const taken = Array.from({ length: 40 }, () => buffers.take(size));
  expect(taken.reduce((sum, { buffer }) => sum + buffer.byteLength - size, 0)).toBeLessThanOrEqual(4 << 20);
});

test("a buffer is reused once, even if it is given back twice", () => {
  const buffers = new MessageBuffers();
  const first = buffers.take(5000);
  buffers.give(first);
  buffers.give(first);
  expect(buffers.take(6000).buffer).toBe(first.buffer);
  expect(buffers.take(6000).buffer).not.toBe(first.buffer);
});
