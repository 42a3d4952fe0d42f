/**
 * Ad hoc signatures for macOS. The kernel kills an unsigned program on arm64, and on any CPU a program whose pages do
 * not match its signature. Bun leaves the x64 executable with the signature of the runtime alone. "Ad hoc" names no
 * signer.
 *
 *   executable   header, load commands ... __LINKEDIT [... signature]      numbers little-endian
 *   signature    FADE0CC0 size 1 | 0 offset | code directory               big-endian
 *   directory    FADE0C02 size version flags ... | identifier | the SHA-256 of each 4 KiB before the signature
 */

import { createHash } from "node:crypto";

const EXECUTABLE_64 = 0xfeedfacf;
const HEADER_SIZE = 32;
const LC_SEGMENT_64 = 0x19;
const LC_CODE_SIGNATURE = 0x1d;

export const SIGNATURE = 0xfade0cc0;
export const DIRECTORY = 0xfade0c02;
/** The first version of the code directory that has the fields for the executable segment. */
const DIRECTORY_VERSION = 0x20400;
const DIRECTORY_SIZE = 88;
const AD_HOC = 2;
const SHA256 = 2;
export const HASH_SIZE = 32;
const PAGE_SIZE_LOG2 = 12;
const PAGE_SIZE = 1 << PAGE_SIZE_LOG2;
const MAIN_EXECUTABLE = 1;
const IDENTIFIER = "keelson\0";
/** The memory page size on arm64, which is a multiple of the page size on x64. */
const SEGMENT_ALIGNMENT = 1 << 14;

/** The offsets and sizes of the parts of a Mach-O file that signing needs. */
interface Layout {
  /** The offset of the LC_CODE_SIGNATURE load command. */
  readonly signatureCommand: number;
  readonly signatureAt: number;
  readonly signatureSize: number;
  /** The offset of the load command of __LINKEDIT, the last segment, which ends with the signature. */
  readonly lastSegmentCommand: number;
  readonly lastSegmentAt: number;
  /** The size of the __TEXT segment, which starts at offset 0. */
  readonly codeSize: number;
}

/** Returns `executable` with its signature replaced by a new ad hoc signature. */
export function signForMac(executable: Buffer): Buffer {
  const { signatureCommand, signatureAt, lastSegmentCommand, lastSegmentAt, codeSize } = readLayout(executable);
  const pageCount = Math.ceil(signatureAt / PAGE_SIZE);
  const hashesAt = DIRECTORY_SIZE + IDENTIFIER.length;
  const directorySize = hashesAt + pageCount * HASH_SIZE;
  const directoryAt = 20;
  const signed = Buffer.concat([executable.subarray(0, signatureAt), Buffer.alloc(directoryAt + directorySize)]);

  // The load commands are updated first, because the signature covers them.
  const lastSegmentSize = signed.length - lastSegmentAt;
  signed.writeUInt32LE(signed.length - signatureAt, signatureCommand + 12);
  signed.writeBigUInt64LE(
    BigInt(Math.ceil(lastSegmentSize / SEGMENT_ALIGNMENT) * SEGMENT_ALIGNMENT),
    lastSegmentCommand + 32,
  );
  signed.writeBigUInt64LE(BigInt(lastSegmentSize), lastSegmentCommand + 48);

  const signature = signed.subarray(signatureAt);
  writeNumbers(signature, [SIGNATURE, signature.length, 1, 0, directoryAt]);
  const directory = signature.subarray(directoryAt);
  writeNumbers(directory, [
    ...[DIRECTORY, directorySize, DIRECTORY_VERSION, AD_HOC, hashesAt, DIRECTORY_SIZE],
    ...[0, pageCount, signatureAt, HASH_SIZE << 24 | SHA256 << 16 | PAGE_SIZE_LOG2],
  ]);
  directory.writeBigUInt64BE(BigInt(codeSize), 72);
  directory.writeBigUInt64BE(BigInt(MAIN_EXECUTABLE), 80);
  directory.write(IDENTIFIER, DIRECTORY_SIZE, "latin1");
  for (let page = 0; page < pageCount; page++) {
    hashPage(signed, page, PAGE_SIZE, signatureAt).copy(directory, hashesAt + page * HASH_SIZE);
  }
  return signed;
}

export function hashPage(executable: Buffer, page: number, pageSize: number, end: number): Buffer {
  const contents = executable.subarray(page * pageSize, Math.min((page + 1) * pageSize, end));
  return createHash("sha256").update(contents).digest();
}

function writeNumbers(target: Buffer, numbers: readonly number[]): void {
  for (const [position, number] of numbers.entries()) target.writeUInt32BE(number >>> 0, position * 4);
}

export function readLayout(executable: Buffer): Layout {
  if (executable.readUInt32LE(0) !== EXECUTABLE_64) throw new Error("this is no executable for macOS");
  const layout: Partial<Record<keyof Layout, number>> = {};
  let at = HEADER_SIZE;
  for (let left = executable.readUInt32LE(16); left > 0; left--) {
    const command = executable.readUInt32LE(at);
    const size = () => Number(executable.readBigUInt64LE(at + 48));
    if (command === LC_CODE_SIGNATURE) {
      layout.signatureCommand = at;
      layout.signatureAt = executable.readUInt32LE(at + 8);
      layout.signatureSize = executable.readUInt32LE(at + 12);
    } else if (command === LC_SEGMENT_64) {
      const name = executable.toString("latin1", at + 8, at + 24).split("\0")[0];
      if (name === "__TEXT") layout.codeSize = size();
      if (name === "__LINKEDIT") {
        layout.lastSegmentCommand = at;
        layout.lastSegmentAt = Number(executable.readBigUInt64LE(at + 40));
      }
    }
    at += executable.readUInt32LE(at + 4);
  }
  if (layout.signatureAt === undefined || layout.codeSize === undefined || layout.lastSegmentAt === undefined) {
    throw new Error("the executable has no place for a signature");
  }
  return layout as Layout;
}
