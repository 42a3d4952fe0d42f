/** The failures of node:fs and of libc, as DiskError. */
import { constants } from "node:os";
import { DiskError } from "../disk.ts";

type SystemError = Error & { code?: string };

export function diskError(error: unknown, operation: string, path: string): DiskError {
  const { code, message } = error as SystemError;
  // Extract the description from "ENOSPC: no space left on device, write", or from Deno's "No space left on device (os
  // error 28)".
  const detail = message.replace(/^[A-Z0-9_]+: /, "").replace(/ \(os error \d+\)$|,.*/s, "");
  return new DiskError(code ?? "EIO", operation, path, detail.charAt(0).toLowerCase() + detail.slice(1));
}

/** Runs a callback-style operation of node:fs; failures become DiskError. */
export function run<T>(
  operation: string,
  path: string,
  start: (done: (error: unknown, value: T) => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => error ? reject(diskError(error, operation, path)) : resolve(value));
  });
}

/** The errors that libc is likely to return here. */
const ERRORS = {
  EPERM: "operation not permitted",
  ENOENT: "no such file or directory",
  EIO: "i/o error",
  EBADF: "bad file descriptor",
  EACCES: "permission denied",
  EBUSY: "device or resource busy",
  EINVAL: "invalid argument",
  EFBIG: "file too large",
  ENOSPC: "no space left on device",
  EROFS: "read-only file system",
  ENOLCK: "no locks available",
  EDQUOT: "disk quota exceeded",
};

export function errnoError(errno: number, operation: string, path: string): DiskError {
  const codes = constants.errno as Readonly<Record<string, number>>;
  const [code, detail] = Object.entries(ERRORS).find(([code]) => codes[code] === errno) ??
    [`E${errno}`, `error ${errno}`];
  return new DiskError(code, operation, path, detail);
}
