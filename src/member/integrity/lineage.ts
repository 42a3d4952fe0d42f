/**
 * Where this member's data came from, in `member/lineage`: one line of JSON. etcd ignores the file.
 *
 *     {"origin":"revision 26, hash 535221974, ...","unverified":["8e9e05c52164694d"],"hasAgreed":false}
 */
import type { Disk } from "../../io/disk.ts";
import { idFromText, idText } from "../../cluster/membership/mod.ts";
import { readJsonFile, writeJsonFile } from "./json_file.ts";

export interface LineageRecord {
  /** Describes the state that the member was restored from; empty if it started without data. */
  readonly origin: string;
  /** Initial members whose origin is not yet known to be the same. */
  readonly unverified: readonly bigint[];
  /** A comparison has found this member's data equal to that of a quorum. */
  readonly hasAgreed: boolean;
}

/** Also stands for a damaged file: without `hasAgreed` nothing is overwritten. */
const NO_LINEAGE: LineageRecord = { origin: "", unverified: [], hasAgreed: false };

const NAME = "lineage";

export class Lineage {
  readonly #disk: Disk;
  readonly #directory: string;
  #record: LineageRecord = NO_LINEAGE;
  #writing: Promise<void> = Promise.resolve();

  constructor(disk: Disk, dataDirectory: string) {
    this.#disk = disk;
    this.#directory = `${dataDirectory}/member`;
  }

  /** What is durable. */
  get record(): LineageRecord {
    return this.#record;
  }

  /** Rejects with DiskError. */
  async load(): Promise<void> {
    const path = `${this.#directory}/${NAME}`;
    if (await this.#disk.stat(path) === undefined) return;
    const { origin, unverified, hasAgreed } = await readJsonFile(this.#disk, path) ?? {};
    if (typeof origin !== "string" || !Array.isArray(unverified) || typeof hasAgreed !== "boolean") return;
    this.#record = { origin, unverified: unverified.flatMap((text) => idFromText(String(text)) ?? []), hasAgreed };
  }

  /** Applies `change` after all earlier updates, and writes the file if the record differs. Rejects with DiskError. */
  update(change: (record: LineageRecord) => Partial<LineageRecord>): Promise<void> {
    const written = this.#writing.then(async () => {
      const record = { ...this.#record, ...change(this.#record) };
      if (JSON.stringify(toJson(record)) === JSON.stringify(toJson(this.#record))) return;
      await writeJsonFile(this.#disk, this.#directory, NAME, toJson(record));
      this.#record = record;
    });
    this.#writing = written.catch(() => {});
    return written;
  }

  /** Resolves when no write is in progress. */
  settled(): Promise<void> {
    return this.#writing;
  }
}

function toJson({ origin, unverified, hasAgreed }: LineageRecord): object {
  return { origin, unverified: unverified.map(idText), hasAgreed };
}
