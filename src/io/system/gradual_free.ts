/**
 * Frees a large unlinked file in steps. At its last `close` the file system would free all blocks in one journal
 * transaction, and discard them on an SSD, and a sync of the WAL would wait for that.
 */
import * as fs from "node:fs";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { openLibrary } from "./library.ts";

export const FREE_STEP_SIZE = 32 << 20;
const FREE_PAUSE_MS = 20;

/** F_SETLEASE, F_WRLCK and F_UNLCK on Linux. */
const SET_LEASE = 1024;
const WRITE_LEASE = 1;
const NO_LEASE = 2;

const openLeases = () => openLibrary("libc.so.6", { fcntl: [["i32", "i32", "i32"], "i32"] });
let leases: ReturnType<typeof openLeases> | undefined;

/**
 * Truncates an unlinked file in steps. Does nothing if the file still has a name, or may be open elsewhere. `fd` must
 * be this process's only descriptor for it.
 */
export async function freeGradually(fd: number): Promise<void> {
  const { nlink, size } = await promisify(fs.fstat)(fd);
  if (nlink > 0 || size <= FREE_STEP_SIZE || !await isOnlyUser(fd)) return;
  for (let left = size - FREE_STEP_SIZE; left > 0; left -= FREE_STEP_SIZE) {
    await promisify(fs.ftruncate)(fd, left);
    await promisify(fs.fdatasync)(fd);
    await setTimeout(FREE_PAUSE_MS, undefined, { ref: false });
  }
}

/**
 * Returns whether `fd` is known to be the file's only open descriptor; an operator may be copying the file. It tests
 * this with a write lease, which Linux grants only in that case.
 */
async function isOnlyUser(fd: number): Promise<boolean> {
  if (process.platform !== "linux") return false;
  const { fcntl } = await (leases ??= openLeases());
  return fcntl(fd, SET_LEASE, WRITE_LEASE) === 0 && fcntl(fd, SET_LEASE, NO_LEASE) === 0;
}
