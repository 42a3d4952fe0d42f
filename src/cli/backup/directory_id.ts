/**
 * Gives the directory of a `file://` backup a random ID. Members that report different IDs do not share the directory,
 * although they have the same URL.
 */

import { randomUUID } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** The ID is read again after this time, since a volume may be mounted over the directory later. */
const READ_INTERVAL_MS = 10_000;

export class DirectoryId {
  readonly #path: string;
  #value = "";
  #readMs = -Infinity;

  constructor(address: string) {
    this.#path = join(fileURLToPath(address), ".directory-id");
  }

  /** Returns the ID that was last read, or "" if it is unknown, and reads it again in the background if that is due. */
  poll(): string {
    if (performance.now() - this.#readMs >= (this.#value === "" ? 0 : READ_INTERVAL_MS)) void this.#read();
    return this.#value;
  }

  /** Errors are ignored, because the archiver reports a directory that it cannot use. */
  async #read(): Promise<void> {
    // No other read begins while this one waits for a mount that hangs.
    this.#readMs = Infinity;
    // An exclusive creation lets only the first of several members choose the ID.
    await writeFile(this.#path, randomUUID(), { flag: "wx" }).catch(() => {});
    this.#value = await readFile(this.#path, "latin1").catch(() => "");
    this.#readMs = performance.now();
  }
}
