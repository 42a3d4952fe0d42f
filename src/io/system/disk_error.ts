/** The failures of node:fs and of libc, as DiskError. */
import { constants } from "node:os";
import { DiskError } from "../disk.ts";

type SystemError = Error & { code?: string };

export function diskError(error: unknown, operation: string, path: string): DiskError {
  const { message, code = codeOf(Number(/\(os error (\d+)\)$/.exec(message)?.[1])) ?? "EIO" } = error as SystemError;
  // Extract the description from "ENOSPC: no space left on device, write", or from Deno's "No space left on device (os
  // error 28)". For rarer errors, such as EDQUOT, Deno has no code, and Bun has no description.
  const detail = message.replace(/^[A-Z0-9_]+: /, "").replace(/ \(os error \d+\)$|,.*/s, "");
  const text = detail === "unknown error" ? ERRORS[code] : detail.charAt(0).toLowerCase() + detail.slice(1);
  return new DiskError(code, operation, path, text);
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
const ERRORS: Readonly<Record<string, string>> = {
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

function codeOf(errno: number): string | undefined {
  return Object.keys(ERRORS).find((code) => (constants.errno as Readonly<Record<string, number>>)[code] === errno);
}

export function errnoError(errno: number, operation: string, path: string): DiskError {
  const code = codeOf(errno) ?? `E${errno}`;
  return new DiskError(code, operation, path, ERRORS[code] ?? `error ${errno}`);
}
