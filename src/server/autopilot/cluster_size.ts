/**
 * The configured number of voters. `--cluster-size-file` is read again in every round, so a resize needs no restart.
 */

import { readFile } from "node:fs/promises";
import { fileText } from "../../base/text/file_text.ts";
import { type Decision, wait } from "../../cluster/autopilot/mod.ts";
import { parseClusterSize } from "../../config/mod.ts";

export class ClusterSize {
  readonly #source: number | string;
  #value: number;

  private constructor(source: number | string, value: number) {
    this.#source = source;
    this.#value = value;
  }

  /** `source`: the size, or the path of its file. Rejects with an Error that names the file. */
  static async open(source: number | string): Promise<ClusterSize> {
    return new ClusterSize(source, await read(source));
  }

  get value(): number {
    return this.#value;
  }

  /** Returns the problem if the file cannot be used now; the last size then stays in force. */
  async refresh(): Promise<Decision | undefined> {
    try {
      this.#value = await read(this.#source);
      return undefined;
    } catch (error) {
      return wait("SIZE_FILE_FAILING", { size: this.#value, error: (error as Error).message });
    }
  }
}

async function read(source: number | string): Promise<number> {
  if (typeof source === "number") return source;
  const bytes = await readFile(source).catch((error: Error) => {
    throw new Error(`--cluster-size-file cannot be read: ${error.message}`);
  });
  return parseClusterSize(fileText(bytes), `the content of --cluster-size-file ${source}`);
}
