import type { Disk, File } from "./disk.ts";
import { parentOf } from "./path.ts";

/**
 * Creates or replaces a file so that a crash leaves the old content or the new one, and perhaps `temporaryPath`, which
 * must name the same directory. Durable once it resolves. `content` is the bytes, or a function that writes and syncs
 * them.
 */
export async function writeAtomically(
  disk: Disk,
  path: string,
  temporaryPath: string,
  content: Uint8Array | ((file: File) => Promise<void>),
): Promise<void> {
  try {
    await disk.remove(temporaryPath);
    const file = await disk.open(temporaryPath, { write: true, create: true });
    try {
      await (typeof content === "function" ? content(file) : file.writeDurable(content, 0));
    } finally {
      await file.close();
    }
    await disk.rename(temporaryPath, path);
    await disk.syncDirectory(parentOf(path));
  } catch (error) {
    await disk.remove(temporaryPath).catch(() => {});
    throw error;
  }
}

/** Reads a whole small file; undefined if it does not exist. */
export async function readSmallFile(disk: Disk, path: string): Promise<Uint8Array | undefined> {
  const stat = await disk.stat(path);
  if (stat === undefined) return undefined;
  const file = await disk.open(path);
  const bytes = new Uint8Array(stat.size);
  return bytes.subarray(0, await file.read(bytes, 0).finally(() => file.close()));
}
