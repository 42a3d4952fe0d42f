import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { gzipWithSize } from "../../../src/http/call/mod.ts";

const BLOCK_SIZE = 48 * 1024;
/** Without spare memory, only the first blocks of a message are compressed, and the others are stored. */
const CROWDED = { tryHoldSpare: () => false };
const REQUEST = { wait: () => Promise.resolve(), isOver: false };

test.each([-1, 0, 1])("gzip has its announced size if the message ends %d bytes from a block's end", async (offset) => {
  // The output of a hash cannot be compressed.
  const message = createHash("shake128", { outputLength: 5 * BLOCK_SIZE + offset }).digest();
  const { size, pieces } = await gzipWithSize(message, CROWDED as never, REQUEST);
  const sent = Buffer.concat([...pieces] as Uint8Array[]);
  expect([sent.length, gunzipSync(sent).equals(message)]).toEqual([size, true]);
});
