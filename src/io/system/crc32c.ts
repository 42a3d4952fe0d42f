/**
 * Installs the CPU's CRC-32C instruction in base/crc32c. Neither runtime exposes it and WebAssembly has none, so the
 * few instructions of crc32c_code.ts are copied into a page and called through FFI. That is done on Linux, on x86-64
 * and ARMv8. Everywhere else, and after any failure, the software implementation with lookup tables stays in use.
 */
import { accelerateCrc32c, type Crc32cAccelerator } from "../../base/crc32c.ts";
import { codeOf, FEATURES_X64, UPDATE_ARM64, UPDATE_X64 } from "./crc32c_code.ts";
import { functionAt, type Library, openLibrary, type Signature } from "./library.ts";

/** The name of glibc. It also works with musl, whose loader resolves it to its own library. */
const LIBC = "libc.so.6";
const SYMBOLS = {
  mmap: [["u64", "u64", "i32", "i32", "i32", "i64"], "i64"],
  memcpy: [["u64", "ptr", "u64"], "u64"],
  mprotect: [["u64", "u64", "i32"], "i32"],
  getauxval: [["u64"], "u64"],
} satisfies Record<string, Signature>;
export type CodeLibrary = Library<keyof typeof SYMBOLS>;

/** PROT_READ | PROT_WRITE, and PROT_READ | PROT_EXEC */
const WRITABLE = 1 | 2;
const EXECUTABLE = 1 | 4;
/** MAP_PRIVATE | MAP_ANONYMOUS */
const PRIVATE_MEMORY = 2 | 0x20;
const MAP_FAILED = -1n;

/** SSE4.2 and PCLMULQDQ in CPUID leaf 1 */
const X64_FEATURES = (1 << 20) | (1 << 1);
/** AT_HWCAP, and HWCAP_CRC32 in it */
const CAPABILITIES = 16n;
const ARM64_FEATURE = 1n << 7n;

const UPDATE: Signature = [["i32", "ptr", "i32", "i32"], "i32"];
/** Below this size, lookup tables are faster than the FFI call, which Bun compiles inline and Deno interprets. */
const SIZE_MIN = process.versions["bun"] === undefined ? 4096 : 32;

let installing: Promise<boolean> | undefined;

/** Makes this thread compute CRC-32C with the CPU's instruction. Resolves to whether that succeeded. Never rejects. */
export function installCrc32cInstruction(): Promise<boolean> {
  installing ??= loadCrc32cInstruction(process.platform, process.arch, openCodeLibrary)
    .then((accelerator) => accelerator !== undefined && accelerateCrc32c(accelerator));
  return installing;
}

export function openCodeLibrary(): Promise<CodeLibrary> {
  return openLibrary(LIBC, SYMBOLS);
}

/**
 * Loads machine code that computes CRC-32C with the CPU's instruction. Returns undefined if the system or the CPU does
 * not support it.
 */
export async function loadCrc32cInstruction(
  platform: string,
  architecture: string,
  open: () => Promise<CodeLibrary>,
): Promise<Crc32cAccelerator | undefined> {
  if (platform !== "linux") return undefined;
  try {
    const libc = await open();
    const listing = await supportedListing(architecture, libc);
    if (listing === undefined) return undefined;
    return { update: await load(libc, listing, UPDATE) as Crc32cAccelerator["update"], sizeMin: SIZE_MIN };
  } catch {
    // No FFI, no such library, or a security policy that denies executable memory.
    return undefined;
  }
}

async function supportedListing(architecture: string, libc: CodeLibrary): Promise<string | undefined> {
  if (architecture === "x64") {
    const features = (await load(libc, FEATURES_X64, [[], "i32"]))() as number;
    return (features & X64_FEATURES) === X64_FEATURES ? UPDATE_X64 : undefined;
  }
  if (architecture !== "arm64") return undefined;
  return BigInt(libc.getauxval(CAPABILITIES) as bigint) & ARM64_FEATURE ? UPDATE_ARM64 : undefined;
}

/**
 * Copies the machine code of `listing` into a new memory page, and returns it as a function. The page is never writable
 * and executable at once, and stays mapped. On ARM the kernel synchronizes the instruction cache when a page first
 * becomes executable.
 */
async function load(libc: CodeLibrary, listing: string, signature: Signature): ReturnType<typeof functionAt> {
  const code = codeOf(listing);
  const size = BigInt(code.length);
  const address = BigInt(libc.mmap(0n, size, WRITABLE, PRIVATE_MEMORY, -1, 0n) as bigint);
  if (address === MAP_FAILED) throw new Error("cannot map memory");
  libc.memcpy(address, code, size);
  if (libc.mprotect(address, size, EXECUTABLE) !== 0) throw new Error("cannot make memory executable");
  return await functionAt(address, signature);
}
