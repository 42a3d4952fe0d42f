/** Calls into the C library that are needed before anything else is loaded. Unlike libc.ts, they load it synchronously. */

import process from "node:process";
import { attempt } from "../../../base/errors/attempt.ts";
import { rawBytes } from "../../../base/text/raw_text.ts";

const POINTER_SIZE = 8;

export interface EarlyCalls {
  fcntl(fd: number, command: number, argument: number): number;
  execve(path: Uint8Array, argv: Uint8Array, envp: Uint8Array): number;
  getrlimit(resource: number, limits: BigUint64Array): number;
  setrlimit(resource: number, limits: BigUint64Array): number;
  addressOf(bytes: Uint8Array): number;
}

let calls: EarlyCalls | undefined;

/** Returns undefined if the C library cannot be called. A member's start reports that. */
export function earlyCalls(): EarlyCalls | undefined {
  return calls ??= attempt(() => {
    const { dlopen, ptr } = process.getBuiltinModule("bun:ffi") as typeof import("bun:ffi");
    const { symbols } = dlopen("libc.so.6", {
      fcntl: { args: ["i32", "i32", "i32"], returns: "i32" },
      execve: { args: ["ptr", "ptr", "ptr"], returns: "i32" },
      getrlimit: { args: ["i32", "ptr"], returns: "i32" },
      setrlimit: { args: ["i32", "ptr"], returns: "i32" },
    });
    return { ...symbols, addressOf: (bytes: Uint8Array): number => ptr(bytes) };
  });
}

/** Returns a null-terminated array of pointers, followed by the strings that they point to. */
export function stringArray(texts: readonly string[], addressOf: (bytes: Uint8Array) => number): Uint8Array {
  const strings = texts.map((text) => rawBytes(`${text}\0`));
  let at = (strings.length + 1) * POINTER_SIZE;
  // An array on an explicit buffer does not move.
  const bytes = new Uint8Array(new ArrayBuffer(strings.reduce((size, { length }) => size + length, at)));
  const pointers = new BigUint64Array(bytes.buffer, 0, strings.length);
  for (const [index, string] of strings.entries()) {
    pointers[index] = BigInt(addressOf(bytes) + at);
    bytes.set(string, at);
    at += string.length;
  }
  return bytes;
}
