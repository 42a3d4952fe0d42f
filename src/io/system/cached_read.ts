/** Reads from the page cache alone: preadv2 with RWF_NOWAIT, which Linux has since 4.14. */
import { addressReader, addressTaker, openLibrary } from "./library.ts";

/** Returns the number of bytes read, or the negated errno: EAGAIN where the disk is needed. */
export type CachedRead = (fd: number, target: Uint8Array, position: number) => number;

/** SYS_preadv2, which only newer C libraries have a function for. */
const PREADV2: Readonly<Record<string, number>> = { x64: 327, arm64: 286 };
/** RWF_NOWAIT */
const CACHED_ONLY = 8;

/**
 * Opens the C library at `path`, and returns a function that reads a file from the page cache only. Returns undefined
 * on an unknown CPU architecture.
 */
export async function openCachedRead(path: string): Promise<CachedRead | undefined> {
  const number = PREADV2[process.arch];
  if (number === undefined) return undefined;
  const { syscall, __errno_location } = await openLibrary(path, {
    // The arguments are the system call's number, the descriptor, the iovec array, its length, the offset (low and high
    // word) and the flags. The result, a byte count, fits into 32 bits.
    syscall: [["i64", "i64", "ptr", "i64", "i64", "i64", "i64"], "i32"],
    __errno_location: [[], "ptr"],
  });
  const readNumber = await addressReader();
  const addressOf = await addressTaker();
  // struct iovec on a little-endian machine: address, length.
  const words = new Uint32Array(4);
  const vector = new Uint8Array(words.buffer);
  return (fd, target, position) => {
    const address = addressOf(target);
    words[0] = address;
    words[1] = address / 2 ** 32;
    words[2] = target.length;
    const count = syscall(number, fd, vector, 1, position, 0, CACHED_ONLY) as number;
    return count < 0 ? -readNumber(__errno_location()) : count;
  };
}
