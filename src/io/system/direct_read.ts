/** Reads that bypass the page cache (O_DIRECT), on Linux. */
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { addressTaker } from "./library.ts";

/**
 * O_DIRECT needs the address, the position and the size to be multiples of the device's block size, which is at most
 * this.
 */
const ALIGNMENT = 4096;

/**
 * Aligned memory that no read is using, kept for as long as the target's buffer lives. A scrub reads into one buffer
 * for minutes; new memory for each read was half of all garbage at 1,000 updates a second.
 */
const spares = new WeakMap<ArrayBufferLike, Uint8Array>();

/**
 * Reads up to `target.length` bytes of the file that `fd` stands for, and returns the count. Undefined if that fails
 * for any reason other than an I/O error: not every system, file system and runtime supports it. Rejects with the
 * system's EIO.
 */
export async function readDirect(fd: number, target: Uint8Array, position: number): Promise<number | undefined> {
  if (process.platform !== "linux" || position % ALIGNMENT !== 0) return undefined;
  const size = Math.ceil(target.length / ALIGNMENT) * ALIGNMENT;
  const spare = spares.get(target.buffer);
  spares.delete(target.buffer);
  try {
    const aligned = spare !== undefined && spare.length >= size ? spare : await allocateAligned(size);
    // O_DIRECT applies to an open file description, so the file is opened again. /proc works even if it is unlinked.
    const file = await open(`/proc/self/fd/${fd}`, constants.O_RDONLY | constants.O_DIRECT);
    const { bytesRead } = await file.read(aligned, 0, size, position).finally(() => file.close());
    const count = Math.min(bytesRead, target.length);
    target.set(aligned.subarray(0, count));
    spares.set(target.buffer, aligned);
    return count;
  } catch (error) {
    if ((error as { code?: string }).code === "EIO") throw error;
    return undefined;
  }
}

async function allocateAligned(size: number): Promise<Uint8Array> {
  const memory = new ArrayBuffer(size + ALIGNMENT);
  const address = (await addressTaker())(new Uint8Array(memory));
  return new Uint8Array(memory, ALIGNMENT - address % ALIGNMENT, size);
}
