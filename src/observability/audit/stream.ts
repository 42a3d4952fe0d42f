/** Writes the audit log to standard output, a named pipe or a device, whose reader may be slow or stop reading. */

import { closeSync, constants, fstatSync, openSync, write, writeSync } from "node:fs";
import process from "node:process";
import { promisify } from "node:util";
import { AUDIT_PIPE_RETRY_MS } from "./limits.ts";
import { type Clock, sleep } from "../../io/clock.ts";
import type { AuditOutput } from "./trail.ts";

const { O_NONBLOCK, O_WRONLY } = constants;
const STDOUT = 1;

const writeSome = promisify(write) as (
  descriptor: number,
  bytes: Uint8Array,
  offset: number,
  length: number,
) => Promise<{ bytesWritten: number }>;

export class StreamOutput implements AuditOutput {
  readonly #descriptor: number;
  readonly #clock: Clock;
  /** How many bytes of the current `append` are already written, so that a retry can continue there. */
  #written = 0;

  private constructor(descriptor: number, clock: Clock) {
    this.#descriptor = descriptor;
    this.#clock = clock;
  }

  /** Opens the path in non-blocking mode. A stalled reader would otherwise block an I/O thread that the WAL needs. */
  static open(path: string, clock: Clock): StreamOutput {
    return new StreamOutput(openSync(path, O_WRONLY | O_NONBLOCK), clock);
  }

  static standardOutput(clock: Clock): StreamOutput {
    const found = fstatSync(STDOUT);
    // A file is written through the inherited descriptor, so that all writers share one offset. Windows cannot reopen
    // standard output at all.
    if (found.isFile() || process.platform === "win32") return new StreamOutput(STDOUT, clock);
    // A socket (systemd's journal) cannot be opened again. Accessing `process.stdout` makes it non-blocking.
    if (found.isSocket()) return new StreamOutput(process.stdout.fd, clock);
    return StreamOutput.open("/dev/stdout", clock);
  }

  async append(lines: Uint8Array): Promise<void> {
    while (this.#written < lines.length) {
      try {
        const { bytesWritten } = await writeSome(this.#descriptor, lines, this.#written, lines.length - this.#written);
        this.#written += bytesWritten;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
        await sleep(this.#clock, AUDIT_PIPE_RETRY_MS);
      }
    }
    this.#written = 0;
  }

  appendNow(lines: Uint8Array): void {
    writeSync(this.#descriptor, lines);
  }

  close(): Promise<void> {
    if (this.#descriptor !== STDOUT) closeSync(this.#descriptor);
    return Promise.resolve();
  }
}
