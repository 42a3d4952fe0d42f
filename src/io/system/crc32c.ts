/**
 * Installs the native library `@node-rs/crc32` in base/crc32c. It uses the CPU's CRC-32C instruction, which neither
 * runtime exposes. A run from the sources loads it from node_modules.
 *
 * An executable holds the library's file. Bun would load that through the temporary directory, which may be read-only
 * or `noexec`, so it is loaded from a memfd instead. Only Linux has those; other executables keep the lookup tables.
 */
import { closeSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import process from "node:process";
import { utf8 } from "../../base/bytes.ts";
import { accelerateCrc32c, type Crc32cAccelerator } from "../../base/crc32c.ts";
import { openLibrary } from "./library.ts";

/** The build of an executable defines this constant. */
declare const KEELSON_COMPILATION: "aot" | "jit" | undefined;

/** The name of the library's file in an executable (build/executable). */
export const CRC32C_LIBRARY_FILE = "crc32c.addon";

/** SYS_memfd_create, for which glibc has had a function only since 2.27. */
const MEMFD_CREATE: Readonly<Record<string, bigint>> = { x64: 319n, arm64: 279n };
/** MFD_CLOEXEC */
const CLOSE_ON_EXEC = 1;

interface Crc32Library {
  readonly crc32c: Crc32cAccelerator;
}

let installing: Promise<Error | undefined> | undefined;

/** Makes this thread use the library. Resolves to the reason if it cannot be loaded, and never rejects. */
export function installCrc32cLibrary(): Promise<Error | undefined> {
  return installing ??= install().then(() => undefined, (error: Error) => error);
}

async function install(): Promise<void> {
  const library: Crc32Library = typeof KEELSON_COMPILATION === "string"
    ? await loadEmbedded()
    : createRequire(import.meta.url)("@node-rs/crc32");
  accelerateCrc32c(library.crc32c);
}

async function loadEmbedded(): Promise<Crc32Library> {
  const file = Bun.embeddedFiles.find((file) => (file as File).name === CRC32C_LIBRARY_FILE);
  if (file === undefined) throw new Error("only the executables for Linux contain the library");
  const contents = await file.bytes();
  // musl's loader also accepts glibc's name.
  const { syscall } = await openLibrary("libc.so.6", { syscall: [["i64", "ptr", "u32"], "i64"] });
  const fd = Number(syscall(MEMFD_CREATE[process.arch], utf8("keelson-crc32c\0"), CLOSE_ON_EXEC));
  if (fd < 0) throw new Error("the system call memfd_create failed");
  try {
    writeFileSync(fd, contents);
    const addon = { exports: {} };
    process.dlopen(addon, `/proc/self/fd/${fd}`);
    return addon.exports as Crc32Library;
  } finally {
    closeSync(fd);
  }
}
