import { type FileHandle, open, readFile, writeFile } from "node:fs/promises";
import process from "node:process";
import { attempt } from "../../base/errors/attempt.ts";
import { EPERM, loadLibc } from "./libc.ts";
import { loaderStart } from "./loader/mod.ts";

const ENOMEM = 12;

/**
 * Keeps the memory of this process from being swapped out. Rejects, with the remedy, if the system does not allow it.
 */
export async function lockMemory(): Promise<void> {
  const libc = await loadLibc();
  if (libc === undefined) throw new Error("cannot lock memory: this system has no libc that is known");
  const error = libc.lockMemory();
  if (error === 0) return;
  const remedy = error === ENOMEM || error === EPERM
    ? "raise the limit (`ulimit -l unlimited`, LimitMEMLOCK=infinity) or allow CAP_IPC_LOCK"
    : `errno ${error}`;
  throw new Error(`cannot lock memory: ${remedy}`);
}

/**
 * Keeps the memory of this process and its children out of core dumps, whichever signal or crash ends them. Resolves to
 * whether the system allows that.
 */
export async function forbidCoreDumps(): Promise<boolean> {
  if ((await loadLibc())?.forbidCoreFiles?.() !== 0) return false;
  // The kernel ignores the limit if it pipes dumps to a program. With this filter, such a dump holds no memory.
  return await writeFile("/proc/self/coredump_filter", "0").then(() => true, () => false);
}

/**
 * Unmaps the executable's resident code and constants, about 35 MB, much of which only startup needs. Pages that are
 * used again come back from the page cache, 64 KB at a time. Does nothing if the system does not list the mappings.
 */
export async function dropStartupCode(): Promise<void> {
  const libc = await loadLibc();
  if (libc?.dropPages === undefined) return;
  const mappings = await readFile("/proc/self/smaps", "utf8").catch(() => "");
  const executable = loaderStart()?.executable ?? process.execPath;
  // Errors (for example, if memory is locked) are ignored: the pages then stay mapped.
  for (const { address, size } of unchangedMappings(mappings, executable)) libc.dropPages(address, size);
}

/**
 * Finds in /proc/self/smaps the unmodified mappings of the executable at `path` that hold its code, or precede it.
 * Other read-only mappings may hold data that was changed before, and an emulated /proc, such as QEMU's, does not show
 * the change.
 */
export function unchangedMappings(mappings: string, path: string): { address: number; size: number }[] {
  const found = [];
  let isAfterCode = false;
  for (const mapping of mappings.split(/^(?=[0-9a-f]+-[0-9a-f]+ )/m)) {
    const [, start, end, code, file] = /^([0-9a-f]+)-([0-9a-f]+) r-([x-])p \S+ \S+ \S+ +(.*)/.exec(mapping) ?? [];
    if (file !== path || (isAfterCode && code !== "x")) continue;
    isAfterCode = code === "x";
    const address = parseInt(start!, 16);
    if (/^Anonymous: +0 kB$/m.test(mapping)) found.push({ address, size: parseInt(end!, 16) - address });
  }
  return found;
}

/**
 * Returns the resident set size in bytes. If /proc is missing or reports 0, as under QEMU, it returns the peak size.
 */
export function residentSize(): number {
  return attempt(() => process.memoryUsage.rss()) || peakSize();
}

function peakSize(): number {
  return process.resourceUsage().maxRSS * 1024;
}

/** The file stays open, because each operation on it wakes a thread. */
let zeros: Promise<FileHandle | undefined> | undefined;

/**
 * Makes the system provide the pages of `bytes`, by filling them with zeros on the runtime's thread pool. It never
 * rejects: without /dev/zero, each page faults at its first use as usual.
 */
export async function prefault(bytes: Uint8Array): Promise<void> {
  zeros ??= open("/dev/zero").catch(() => undefined);
  await (await zeros)?.read(bytes, 0, bytes.length).catch(() => {});
}
