import { expect, test } from "bun:test";
import { ChecksumBuilder } from "../../../src/storage/bolt/checksums.ts";
import { Output } from "../../../src/storage/bolt/output.ts";
import { PageBuffers } from "../../../src/storage/bolt/page_buffers.ts";
import { newDisk, openForWriting } from "./support.ts";

const PAGE = 4096;

test("a page that finds no room in an empty buffer ends the process instead of being tried forever", async () => {
  const file = await openForWriting(newDisk(1));
  const checksums = new ChecksumBuilder(PAGE);
  const output = new Output({ file, pageSize: PAGE, position: 2 * PAGE, checksums, buffers: new PageBuffers() }, PAGE);
  output.offset = PAGE;
  await output.flush();
  await expect(output.flush()).rejects.toThrow("an empty buffer has room for the next page");
});
