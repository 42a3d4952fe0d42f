/**
 * Where this member's data came from, in `member/lineage`: one line of JSON. etcd ignores the file.
 *
 *     {"origin":"revision 26, hash 535221974, ...","unverified":["8e9e05c52164694d"],"hasAgreed":false}
 */
import type { Disk } from "../../io/disk.ts";
import { readJsonFile, RecordFile } from "./json_file.ts";

export interface LineageRecord {
  /** Describes the state that the member was restored from; empty if it started without data. */
  readonly origin: string;
  /** IDs of the initial members whose origin is not yet known to be the same. */
  readonly unverified: readonly string[];
  /** A comparison has found this member's data equal to that of a quorum. */
  readonly hasAgreed: boolean;
}

export class Lineage extends RecordFile<LineageRecord> {
  readonly #read: () => ReturnType<typeof readJsonFile>;

  /** The default record also applies if the file is damaged. That is safe: without `hasAgreed` no data is replaced. */
  constructor(disk: Disk, dataDirectory: string) {
    super(disk, `${dataDirectory}/member`, "lineage", { origin: "", unverified: [], hasAgreed: false });
    this.#read = () => readJsonFile(disk, `${dataDirectory}/member/lineage`);
  }

  /** Reads the lineage file into `record`, unless the file is missing or malformed. Rejects with DiskError. */
  async load(): Promise<void> {
    const { origin, unverified, hasAgreed } = await this.#read() ?? {};
    if (typeof origin !== "string" || !Array.isArray(unverified) || typeof hasAgreed !== "boolean") return;
    this.record = { origin, unverified: unverified.map(String), hasAgreed };
  }
}
