/**
 * Writes to an inherited descriptor without waiting for its reader.
 *
 * Setting O_NONBLOCK on the descriptor would not do: the flag is shared with the parent and with child processes, which
 * fail on it or reset it. So a pipe or a terminal is opened again, privately. A socket, and a pipe that this user may
 * not open, are written with system calls that do not wait. A regular file has no such calls, so only `writeLater`
 * does not wait for its disk.
 */

import { closeSync, constants, fstatSync, openSync, type Stats, write, writeSync } from "node:fs";
import { attempt } from "../../base/errors/attempt.ts";
import { EAGAIN, EINTR, type Libc, loadLibc } from "./libc.ts";

/** PIPE_BUF: a pipe that polls as writable takes this much without waiting. */
const PIPE_WRITE_SIZE = 4096;

export class StreamWriter {
  /** Whether the descriptor is a regular file. */
  readonly isFile: boolean;
  readonly #descriptor: number;
  /** The private non-blocking descriptor, if there is one. */
  readonly #own: number | undefined;
  readonly #isSocket: boolean;
  /**
   * The C library, for non-blocking writes if there is no private descriptor. Until it is loaded, and on systems
   * without it, such a write may block.
   */
  #libc: Libc | undefined;

  /** The caller still owns `descriptor`, and `close` leaves it open. */
  constructor(descriptor: number, stat: Stats | undefined = attempt(() => fstatSync(descriptor))) {
    this.isFile = stat?.isFile() === true;
    this.#descriptor = descriptor;
    this.#isSocket = stat?.isSocket() === true;
    if (stat === undefined || stat.isFile() || process.platform !== "linux") return;
    const flags = constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY;
    this.#own = this.#isSocket ? undefined : attempt(() => openSync(`/proc/self/fd/${descriptor}`, flags));
    if (this.#own === undefined) void loadLibc().then((libc) => this.#libc = libc);
  }

  /**
   * Writes as many bytes as the reader accepts, and returns their number, which may be 0. Throws if the write fails.
   */
  write(bytes: Uint8Array): number {
    if (this.#isSocket && this.#libc?.trySend !== undefined) {
      const sent = this.#libc.trySend(this.#descriptor, bytes);
      if (sent < 0 && -sent !== EAGAIN && -sent !== EINTR) throw new Error(`send: errno ${-sent}`);
      return Math.max(sent, 0);
    }
    const isWritable = this.#libc?.isWritable?.(this.#descriptor);
    if (isWritable === false) return 0;
    try {
      return writeSync(this.#own ?? this.#descriptor, isWritable ? bytes.subarray(0, PIPE_WRITE_SIZE) : bytes);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EAGAIN") return 0;
      throw error;
    }
  }

  /** Writes to a regular file on the runtime's thread pool. Resolves to the number of bytes written. */
  writeLater(bytes: Uint8Array): Promise<number> {
    return new Promise((resolve, reject) =>
      write(this.#descriptor, bytes, (error, written) => error ? reject(error) : resolve(written))
    );
  }

  close(): void {
    if (this.#own !== undefined) closeSync(this.#own);
  }
}
