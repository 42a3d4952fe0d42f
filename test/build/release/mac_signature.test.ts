import { expect, test } from "bun:test";
import { signForMac } from "../../../src/build/release/mac_signature.ts";
import { findChangedPages } from "./changed_pages.ts";

const PAGE = 4096;
const CODE_SIZE = 3 * PAGE;
const COMMANDS = 32;

/**
 * A minimal Mach-O file with the parts that signing reads: code, and then the last segment with space for a signature.
 */
function executable(): Buffer {
  const file = Buffer.alloc(CODE_SIZE + 1000, 7);
  file.fill(0, 0, 512);
  file.writeUInt32LE(0xfeedfacf, 0);
  file.writeUInt32LE(3, 16);
  const segment = (at: number, name: string, offset: number, size: number) => {
    file.writeUInt32LE(0x19, at);
    file.writeUInt32LE(72, at + 4);
    file.write(name, at + 8);
    file.writeBigUInt64LE(BigInt(offset), at + 40);
    file.writeBigUInt64LE(BigInt(size), at + 48);
  };
  segment(COMMANDS, "__TEXT", 0, CODE_SIZE);
  segment(COMMANDS + 72, "__LINKEDIT", CODE_SIZE, 1000);
  file.writeUInt32LE(0x1d, COMMANDS + 144);
  file.writeUInt32LE(16, COMMANDS + 148);
  file.writeUInt32LE(CODE_SIZE + 512, COMMANDS + 152);
  file.writeUInt32LE(488, COMMANDS + 156);
  return file;
}

test("a signed executable has the hash of every page, and a changed one is found", () => {
  const signed = signForMac(executable());
  expect(findChangedPages(signed)).toEqual([]);
  // The last segment ends with the file, in whole pages of memory.
  expect(Number(signed.readBigUInt64LE(COMMANDS + 72 + 48))).toBe(signed.length - CODE_SIZE);
  expect(Number(signed.readBigUInt64LE(COMMANDS + 72 + 32))).toBe(16_384);

  signed[PAGE + 5]! ^= 1;
  signed[CODE_SIZE + 511]! ^= 1;
  expect(findChangedPages(signed)).toEqual([1, 3]);
  expect(findChangedPages(signForMac(signed))).toEqual([]);
});

test("what has no signature, or is for another system, is refused", () => {
  expect(() => findChangedPages(executable())).toThrow("there is no signature");
  expect(() => signForMac(Buffer.from("\x7fELF                    "))).toThrow("no executable for macOS");
});
