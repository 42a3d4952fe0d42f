/** Compares `updateCrc32c` with the tables, and prints whether the library is in use. */
import process from "node:process";
import { updateCrc32c, updateCrc32cByTables } from "../../../src/base/crc32c.ts";
import { installCrc32cLibrary } from "../../../src/io/system/crc32c.ts";

const error = await installCrc32cLibrary();
let wrongCount = 0;
for (const buffer of [new ArrayBuffer(70_000), new SharedArrayBuffer(70_000)]) {
  const bytes = new Uint8Array(buffer, 3);
  for (let i = 0; i < bytes.length; i++) bytes[i] = i * 151 + (i >> 3);
  const sizes = [0, 1, ...Array.from({ length: 40 }, (_, i) => 1010 + i), 4096, 4617, 24_575, 24_576, 24_585, 69_000];
  for (const size of sizes) {
    const [crc, start] = [Math.imul(size, 0x9e3779b1) >>> 0, size % 13];
    const expected = updateCrc32cByTables(crc, bytes, start, start + size);
    if (updateCrc32c(crc, bytes, start, start + size) !== expected) wrongCount++;
    if (updateCrc32c(crc, bytes.slice(start, start + size)) !== expected) wrongCount++;
  }
}
process.stdout.write(`${error === undefined ? "library" : "tables"}, ${wrongCount} wrong`);
