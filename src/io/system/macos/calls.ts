/** The system calls of macOS that a member cannot do without. See its fcntl(2) and fsync(2). */
import type { Worker } from "node:worker_threads";
import type { Library, Signature } from "../library.ts";
import { threadUrl } from "../threads.ts";

export const MAC_LIBRARY = "/usr/lib/libSystem.B.dylib";
export const MAC_SYMBOLS: Readonly<Record<"flock" | "fcntl" | "__error", Signature>> = {
  flock: [["i32", "i32"], "i32"],
  // fcntl is variadic, which neither runtime supports. It takes its third argument from a register on x64, but on arm64
  // from the stack, where an ordinary call puts the ninth. So the argument is passed in every place from the third to
  // the ninth.
  fcntl: [["i32", "i32", "ptr", "ptr", "ptr", "ptr", "ptr", "ptr", "ptr"], "i32"],
  __error: [[], "ptr"],
};

/** F_PREALLOCATE, F_ALLOCATEALL and F_PEOFPOSMODE */
const PREALLOCATE = 42;
const ALL_OR_NOTHING = 4;
const FROM_END = 3;

/** Reserves `size` more bytes behind the end of the file. Returns fcntl's result. */
export function preallocate({ fcntl }: Library<"fcntl">, fd: number, size: number): unknown {
  // fstore_t: int flags, int position mode, off_t offset, off_t length, off_t bytes allocated.
  const store = new Uint8Array(32);
  const view = new DataView(store.buffer);
  view.setUint32(0, ALL_OR_NOTHING, true);
  view.setInt32(4, FROM_END, true);
  view.setBigInt64(16, BigInt(size), true);
  return fcntl(fd, PREALLOCATE, store, store, store, store, store, store, store);
}

/**
 * Empties the drive's cache, which Bun's fsync does not. That takes milliseconds, and `bun:ffi` has only blocking
 * calls, so a thread makes them, one after the other. It starts at the first flush, and keeps the process running only
 * during one.
 */
export class DriveFlusher {
  readonly #library: string;
  readonly #pending: PromiseWithResolvers<number>[] = [];
  #worker: Worker | undefined;

  constructor(library: string) {
    this.#library = library;
  }

  /**
   * Flushes the file through the drive's write cache, on a worker thread. Resolves to the errno, 0 for success. Rejects
   * if the thread fails. `fd` must stay open until then.
   */
  flush(fd: number): Promise<number> {
    const worker = this.#worker ??= this.#start();
    const result = Promise.withResolvers<number>();
    this.#pending.push(result);
    worker.ref();
    worker.postMessage(fd);
    return result.promise;
  }

  #start(): Worker {
    // The module is loaded here, so that systems other than macOS never load it.
    const { Worker } = process.getBuiltinModule("node:worker_threads");
    const worker = new Worker(threadUrl("io/system/macos/flush_worker"), { workerData: this.#library });
    worker.on("message", (errno: number) => {
      this.#pending.shift()!.resolve(errno);
      if (this.#pending.length === 0) worker.unref();
    });
    worker.on("error", (error) => {
      this.#worker = undefined;
      for (const { reject } of this.#pending.splice(0)) reject(error);
    });
    return worker;
  }
}
