/** Finds the native library that io/system/crc32c loads. npm has one package of it for each system. */

import { readFile } from "node:fs/promises";
import { dirname } from "node:path";
import process from "node:process";
import { isMusl } from "../package/runtime.js";

/** The package that depends on those of all systems, and that has their license. */
export const CRC32C_PACKAGE = "@node-rs/crc32";

/** The library's name for a Linux system, given npm's names of its CPU and C library. */
export function crc32cSystem(cpu: string, libc: string | undefined): string {
  return `linux-${cpu}-${libc === "musl" ? "musl" : "gnu"}`;
}

/** The library that is installed for this Linux machine. */
export function readInstalledCrc32cLibrary(): Promise<Uint8Array> {
  // pnpm and Deno make a package's dependencies visible only from its own folder.
  const folder = dirname(Bun.resolveSync(CRC32C_PACKAGE, import.meta.dirname));
  const system = crc32cSystem(process.arch, isMusl() ? "musl" : "glibc");
  return readFile(Bun.resolveSync(`${CRC32C_PACKAGE}-${system}`, folder));
}
