/**
 * Writes a shared library for Linux, so that the build needs no C compiler. The format is ELF-64, little-endian:
 *
 *   file header | program headers | dynamic section | hash table | symbols | names | code
 *
 * The loader maps the file twice: at offset 0 as code that is never writable, and at `DATA_ADDRESS` as data that is
 * never executable. It needs the second mapping because it may write to the dynamic section.
 */
import { concatBytes, utf8 } from "../../base/bytes.ts";

const MACHINES = { x64: 62, arm64: 183 } as const;
/** The largest page size of these CPUs. */
const DATA_ADDRESS = 0x10000;
/** The offsets of the parts. They leave space for four functions with short names. */
const DYNAMIC = 0x120;
const HASH = 0x180;
const SYMBOLS = 0x1a0;
const NAMES = 0x220;
const CODE = 0x280;
/** Each function has a slot of this size, and its name one of `NAME_SIZE`. */
const FUNCTION_SIZE = 0x100;
const NAME_SIZE = 16;
const PT_LOAD = 1;
const PT_DYNAMIC = 2;
const PT_GNU_STACK = 0x6474e551;
const READ_EXECUTE = 5;
const READ_WRITE = 6;
const DT_HASH = 4;
const DT_STRTAB = 5;
const DT_SYMTAB = 6;
const DT_STRSZ = 10;
const DT_SYMENT = 11;
const GLOBAL_FUNCTION = 0x12;

/** Returns a library that exports these functions. Their machine code must need no relocation. */
export function sharedLibrary(cpu: keyof typeof MACHINES, functions: Readonly<Record<string, Uint8Array>>): Uint8Array {
  const entries = Object.entries(functions);
  const file = new Uint8Array(CODE + entries.length * FUNCTION_SIZE);
  const segment = (type: number, flags: number, offset: number, address: number, size: number): Uint8Array =>
    pack("44888888", type, flags, offset, address, address, size, size, type === PT_LOAD ? DATA_ADDRESS : 8);
  file.set(concatBytes([
    utf8("\x7fELF\x02\x01\x01".padEnd(16, "\0")),
    // The fields are type (a shared object), machine, version, entry point, the offsets of the program headers and the
    // section headers, flags, this header's size, a program header's size, their count, and three about sections.
    pack("2248884222222", 3, MACHINES[cpu], 1, 0, 64, 0, 0, 64, 56, 4, 0, 0, 0),
    segment(PT_LOAD, READ_EXECUTE, 0, 0, file.length),
    segment(PT_LOAD, READ_WRITE, 0, DATA_ADDRESS, file.length),
    segment(PT_DYNAMIC, READ_WRITE, DYNAMIC, DATA_ADDRESS + DYNAMIC, HASH - DYNAMIC),
    // Without this header, the loader would make the stacks executable.
    segment(PT_GNU_STACK, READ_WRITE, 0, 0, 0),
    pack("8888888888", DT_HASH, HASH, DT_SYMTAB, SYMBOLS, DT_SYMENT, 24, DT_STRTAB, NAMES, DT_STRSZ, CODE - NAMES),
  ]));
  // The hash table has one bucket. Its chain leads from the last symbol down to symbol 0, which is reserved.
  file.set(pack("444", 1, entries.length + 1, entries.length), HASH);
  entries.forEach(([name, code], index) => {
    const symbol = index + 1;
    const address = CODE + index * FUNCTION_SIZE;
    file.set(pack("4", index), HASH + 12 + 4 * symbol);
    file.set(pack("411288", symbol * NAME_SIZE, GLOBAL_FUNCTION, 0, 1, address, code.length), SYMBOLS + 24 * symbol);
    file.subarray(NAMES + symbol * NAME_SIZE).subarray(0, NAME_SIZE - 1).set(utf8(name));
    file.subarray(address, address + FUNCTION_SIZE).set(code);
  });
  return file;
}

/** Encodes numbers below 2^32. Each digit of `sizes` is the size of one in bytes. */
function pack(sizes: string, ...values: number[]): Uint8Array {
  const bytesOf = (value: number): number[] => [value, value >> 8, value >> 16, value >> 24, 0, 0, 0, 0];
  return Uint8Array.from(values.flatMap((value, index) => bytesOf(value).slice(0, Number(sizes[index]))));
}
