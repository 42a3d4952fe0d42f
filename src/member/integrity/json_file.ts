/** Small JSON files that are replaced atomically. */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import type { Disk } from "../../io/disk.ts";
import { TEMPORARY_PREFIX } from "../../storage/database.ts";

/** Returns undefined unless the file exists and holds a JSON object. Rejects with DiskError. */
export async function readJsonFile(disk: Disk, path: string): Promise<Record<string, unknown> | undefined> {
  const bytes = await readSmallFile(disk, path);
  return bytes && parseObject(utf8Text(bytes));
}

/** Durable once it resolves. Rejects with DiskError; the file then has either its old or its new content. */
export function writeJsonFile(disk: Disk, directory: string, name: string, value: object): Promise<void> {
  const content = utf8(`${JSON.stringify(value)}\n`);
  return writeAtomically(disk, `${directory}/${name}`, `${directory}/${TEMPORARY_PREFIX}-${name}`, content);
}

/** A record whose changes take effect only once they are durable. */
export class RecordFile<Fields extends object> {
  readonly #write: (record: Fields) => Promise<void>;
  #writing: Promise<void> = Promise.resolve();
  /** The last durable content. */
  record: Fields;

  constructor(disk: Disk, directory: string, name: string, record: Fields) {
    this.#write = (record) => writeJsonFile(disk, directory, name, record);
    this.record = record;
  }

  /** Applies `change` after all earlier updates, and writes the file if the record differs. Rejects with DiskError. */
  update(change: (record: Fields) => Partial<Fields>): Promise<void> {
    const written = this.#writing.then(async () => {
      const record = { ...this.record, ...change(this.record) };
      if (JSON.stringify(record) !== JSON.stringify(this.record)) await this.#write(record);
      this.record = record;
    });
    this.#writing = written.catch(() => {});
    return written;
  }

  /** Resolves when all updates requested so far have been written or have failed. */
  settled(): Promise<void> {
    return this.#writing;
  }
}
