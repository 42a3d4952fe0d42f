/**
 * CRC-32C (Castagnoli, reflected polynomial 0x82F63B78), as Go's hash/crc32 computes it, for WAL records and HashKV.
 *
 * Slicing by 16: sixteen bytes per round through sixteen tables of 256 entries, kept in one typed array (16 KiB, it
 * stays in the first-level cache): about 2 GB/s. In compiled code, reading whole words is no faster. For long inputs,
 * io/system installs a native library with `accelerateCrc32c`, which is up to three times as fast.
 */

const POLYNOMIAL = 0x82f63b78;
const SLICES = 16;

const TABLES = buildTables();

function buildTables(): Int32Array {
  const tables = new Int32Array(SLICES * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    tables[byte] = crc;
  }
  for (let slice = 1; slice < SLICES; slice++) {
    for (let byte = 0; byte < 256; byte++) {
      const previous = tables[(slice - 1) * 256 + byte];
      tables[slice * 256 + byte] = (previous >>> 8) ^ tables[previous & 0xff];
    }
  }
  return tables;
}

/**
 * The checksum of what `crc` covered so far followed by `bytes[start, end)`: an unsigned 32-bit number. Start from 0.
 * As Go's `crc32.Update`, so `updateCrc32c(updateCrc32c(0, a), b)` is the checksum of a followed by b.
 */
export function updateCrc32c(crc: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  if (accelerator !== undefined && end - start >= ACCELERATED_SIZE_MIN) {
    return accelerator(end - start === bytes.length ? bytes : bytes.subarray(start, end), crc >>> 0);
  }
  return updateCrc32cByTables(crc, bytes, start, end);
}

/** Computes `updateCrc32c(crc, bytes)` faster than the tables do. */
export type Crc32cAccelerator = (bytes: Uint8Array, crc: number) => number;

/** A call into native code takes about 300 ns, so the tables are faster for fewer bytes than this. */
export const ACCELERATED_SIZE_MIN = 1024;

let accelerator: Crc32cAccelerator | undefined;

/** Uses `implementation` for long inputs in this thread from now on. */
export function accelerateCrc32c(implementation: Crc32cAccelerator): void {
  accelerator = implementation;
}

/** `updateCrc32c` without an accelerator. */
export function updateCrc32cByTables(crc: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  return ~updateByBytes(~crc, bytes, start, end) >>> 0;
}

function updateByBytes(state: number, bytes: Uint8Array, start: number, end: number): number {
  const tables = TABLES;
  let i = start;
  const wholeEnd = end - 15;
  for (; i < wholeEnd; i += 16) {
    state ^= bytes[i] | (bytes[i + 1] << 8) | (bytes[i + 2] << 16) | (bytes[i + 3] << 24);
    state = tables[3840 + (state & 0xff)] ^
      tables[3584 + ((state >>> 8) & 0xff)] ^
      tables[3328 + ((state >>> 16) & 0xff)] ^
      tables[3072 + (state >>> 24)] ^
      tables[2816 + bytes[i + 4]] ^
      tables[2560 + bytes[i + 5]] ^
      tables[2304 + bytes[i + 6]] ^
      tables[2048 + bytes[i + 7]] ^
      tables[1792 + bytes[i + 8]] ^
      tables[1536 + bytes[i + 9]] ^
      tables[1280 + bytes[i + 10]] ^
      tables[1024 + bytes[i + 11]] ^
      tables[768 + bytes[i + 12]] ^
      tables[512 + bytes[i + 13]] ^
      tables[256 + bytes[i + 14]] ^
      tables[bytes[i + 15]];
  }
  for (; i < end; i++) state = (state >>> 8) ^ tables[(state ^ bytes[i]) & 0xff];
  return state;
}

/** A size is split into digits of this many bits, and each digit that is not 0 takes one shift. */
const DIGIT_BITS = 4;
const RADIX = 1 << DIGIT_BITS;

/**
 * Element `place * RADIX + digit` advances a checksum over `digit * RADIX ** place` zero bytes, through four tables of
 * 256 entries. Each is built on first use. The places are those of a safe integer.
 */
const SHIFTS = new Array<Int32Array | undefined>(Math.ceil(53 / DIGIT_BITS) * RADIX).fill(undefined);

/**
 * The checksum of a followed by b, from the checksums of both and the size of b, as zlib's `crc32_combine`. It takes
 * four table look-ups per hexadecimal digit of `sizeB`, which may be any safe integer from 0.
 */
export function combineCrc32c(crcA: number, crcB: number, sizeB: number): number {
  if (crcA === 0) return crcB >>> 0;
  let state = shiftByWord(crcA | 0, sizeB | 0, 0);
  if (sizeB >= 2 ** 32) state = shiftByWord(state, sizeB / 2 ** 32 | 0, 32 / DIGIT_BITS);
  return (state ^ crcB) >>> 0;
}

/** Advances `state` over `word * RADIX ** place` zero bytes. `word` is read as an unsigned 32-bit number. */
function shiftByWord(state: number, word: number, place: number): number {
  for (let rest = word | 0, first = place * RADIX | 0; rest !== 0; rest = rest >>> DIGIT_BITS | 0, first += RADIX) {
    const digit = rest & (RADIX - 1);
    if (digit !== 0) state = shift(state, first + digit);
  }
  return state;
}

/** Advances `state` by an element of SHIFTS. */
function shift(state: number, index: number): number {
  const table: Int32Array = SHIFTS[index] ??= buildShift(index);
  return table[state & 0xff] ^ table[256 + ((state >>> 8) & 0xff)] ^ table[512 + ((state >>> 16) & 0xff)] ^
    table[768 + (state >>> 24)];
}

/** Builds an element of SHIFTS from two smaller ones, whose numbers of bytes add up to its own. */
function buildShift(index: number): Int32Array {
  const digit = index % RADIX;
  // The digit 1 equals RADIX in the place below.
  const [base, count] = digit === 1 ? [index - 1 - RADIX, RADIX] : [index - digit, digit];
  const half = count >> 1;
  const table = new Int32Array(4 * 256);
  for (let i = 0; i < table.length; i++) {
    const state = (i & 0xff) << (8 * (i >> 8));
    table[i] = index === 1
      ? (state >>> 8) ^ TABLES[state & 0xff]
      : shift(shift(state, base + half), base + count - half);
  }
  return table;
}
