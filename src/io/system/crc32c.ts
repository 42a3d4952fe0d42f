/**
 * Installs the CPU's CRC-32C instruction in base/crc32c. Neither runtime exposes it and WebAssembly has none, so a
 * small shared library (crc32c_code.ts) provides it. That is done on Linux, on x86-64 and ARMv8. Everywhere else, and
 * after any failure, the software implementation with lookup tables stays in use.
 */
import { closeSync, existsSync, openSync, unlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import process from "node:process";
import { accelerateCrc32c, type Crc32cAccelerator } from "../../base/crc32c.ts";
import { crc32cLibrary } from "./crc32c_code.ts";
import { type Library, openLibrary, type Signature } from "./library.ts";

/** The images have the library in this file, because their temporary directory may be read-only. */
export const CRC32C_LIBRARY_PATH = "/usr/lib/keelson/crc32c.so";

const SYMBOLS = {
  update: [["i32", "ptr", "i32", "i32"], "i32"],
  features: [[], "i32"],
} satisfies Record<string, Signature>;

/** SSE4.2 and PCLMULQDQ in CPUID leaf 1, and HWCAP_CRC32 */
const REQUIRED_FEATURES = { x64: (1 << 20) | (1 << 1), arm64: 1 << 7 } as const;
const AT_HWCAP = 16n;
/** Below this size, lookup tables are faster than the FFI call, which Deno interprets. */
const SIZE_MIN = process.versions["bun"] === undefined ? 4096 : 96;

let installing: Promise<boolean> | undefined;

/** Makes this thread compute CRC-32C with the CPU's instruction. Resolves to whether that succeeded. Never rejects. */
export function installCrc32cInstruction(): Promise<boolean> {
  // There may be no FFI, or no temporary directory that allows writing and executing files.
  return installing ??= install().catch(() => false);
}

async function install(): Promise<boolean> {
  const { platform, arch } = process;
  if (platform !== "linux" || (arch !== "x64" && arch !== "arm64")) return false;
  const library =
    await (existsSync(CRC32C_LIBRARY_PATH)
      ? openLibrary(CRC32C_LIBRARY_PATH, SYMBOLS)
      : openTemporary(crc32cLibrary(arch)));
  // Linux reports the features of ARM to the C library. musl's loader also accepts glibc's name.
  const features = arch === "x64"
    ? library.features()
    : (await openLibrary("libc.so.6", { getauxval: [["u64"], "u32"] })).getauxval(AT_HWCAP);
  return (Number(features) & REQUIRED_FEATURES[arch]) === REQUIRED_FEATURES[arch] &&
    accelerateCrc32c({ update: library.update as Crc32cAccelerator["update"], sizeMin: SIZE_MIN });
}

/** The file is loaded through its descriptor and has no name by then, so no other user can replace it. */
async function openTemporary(contents: Uint8Array): Promise<Library<keyof typeof SYMBOLS>> {
  const path = `${tmpdir()}/keelson-crc32c-${crypto.randomUUID()}.so`;
  const fd = openSync(path, "wx", 0o600);
  try {
    unlinkSync(path);
    writeFileSync(fd, contents);
    return await openLibrary(`/proc/self/fd/${fd}`, SYMBOLS);
  } finally {
    closeSync(fd);
  }
}
