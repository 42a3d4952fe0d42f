/**
 * Gives the directory of a `file://` backup a random ID. Members that report different IDs do not share the directory,
 * although they have the same URL.
 */

import { randomUUID } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export class DirectoryId {
  readonly #path: string;
  #value = "";
  /** No other read begins while one waits for a mount that hangs. */
  #isReading = false;

  constructor(address: string) {
    this.#path = join(fileURLToPath(address), ".directory-id");
  }

  /**
   * Returns the ID that was last read, or "" if it is unknown. It reads the ID again in the background, since the
   * directory may be emptied, or a volume mounted over it.
   */
  poll(): string {
    if (!this.#isReading) void this.#refresh();
    return this.#value;
  }

  /** Errors are ignored, because the archiver reports a directory that it cannot use. */
  async #refresh(): Promise<void> {
    this.#isReading = true;
    const read = (): Promise<string> => readFile(this.#path, "latin1");
    this.#value = await read().catch(async () => {
      // An exclusive creation lets only the first of several members choose the ID.
      await writeFile(this.#path, randomUUID(), { flag: "wx" }).catch(() => {});
      return await read().catch(() => "");
    });
    this.#isReading = false;
  }
}
