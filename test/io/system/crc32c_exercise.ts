/** Compares `updateCrc32c` with the tables, and prints whether the instruction is in use. */
import process from "node:process";
import { updateCrc32c, updateCrc32cByTables } from "../../../src/base/crc32c.ts";
import { installCrc32cInstruction } from "../../../src/io/system/crc32c.ts";

const isInstalled = await installCrc32cInstruction();
let wrongCount = 0;
for (const buffer of [new ArrayBuffer(70_000), new SharedArrayBuffer(70_000)]) {
  const bytes = new Uint8Array(buffer, 3);
  for (let i = 0; i < bytes.length; i++) bytes[i] = i * 151 + (i >> 3);
  const sizes = [...Array.from({ length: 120 }, (_, i) => i), 767, 768, 775, 1536, 4096, 4607, 4608, 4617, 69_000];
  for (const size of sizes) {
    const [crc, start] = [Math.imul(size, 0x9e3779b1) >>> 0, size % 13];
    const expected = updateCrc32cByTables(crc, bytes, start, start + size);
    if (updateCrc32c(crc, bytes, start, start + size) !== expected) wrongCount++;
    if (updateCrc32c(crc, bytes.slice(start, start + size)) !== expected) wrongCount++;
  }
  // A range beyond the array must not reach the machine code, which would read the memory behind it.
  const short = bytes.subarray(0, 100);
  if (updateCrc32c(0, short, 0, 200) !== updateCrc32cByTables(0, short, 0, 200)) wrongCount++;
}
process.stdout.write(`${isInstalled ? "instruction" : "tables"}, ${wrongCount} wrong`);
