/**
 * `member/history`: a HistoryRecord as one line of JSON. etcd ignores the file. A directory without it, or with a damaged
 * one, is known by its cluster ID alone.
 */
import { utf8Text } from "../../base/bytes.ts";
import { type History, type HistoryRecord, isHistory, isSameHistory } from "../../cluster/membership/mod.ts";
import type { Disk } from "../../io/disk.ts";
import { parseObject, writeJsonFile } from "../integrity/mod.ts";

const NAME = "history";

export class HistoryFile {
  readonly #disk: Disk;
  readonly #directory: string;
  #record: HistoryRecord;
  #writing: Promise<void> = Promise.resolve();

  private constructor(disk: Disk, directory: string, record: HistoryRecord) {
    this.#disk = disk;
    this.#directory = directory;
    this.#record = record;
  }

  /** `clusterId` is that of the WAL: a file of another cluster is ignored. Rejects with DiskError. */
  static async open(disk: Disk, dataDirectory: string, clusterId: string): Promise<HistoryFile> {
    const directory = `${dataDirectory}/member`;
    const bare: History = { clusterId, marks: {}, ancestors: [] };
    const { history, starts, supersededBy } = await read(disk, `${directory}/${NAME}`) ?? {};
    if (!isHistory(history) || !isSameHistory(history, bare) || !Array.isArray(starts)) {
      return new HistoryFile(disk, directory, { history: bare, starts: [] });
    }
    const reason = typeof supersededBy === "string" ? supersededBy : undefined;
    return new HistoryFile(disk, directory, { history, starts: starts.map(String), supersededBy: reason });
  }

  /** What is durable. */
  get record(): HistoryRecord {
    return this.#record;
  }

  /** Applies `change` after all earlier updates, and writes the file if the record differs. Rejects with DiskError. */
  update(change: (record: HistoryRecord) => Partial<HistoryRecord>): Promise<void> {
    const written = this.#writing.then(async () => {
      const record = { ...this.#record, ...change(this.#record) };
      if (JSON.stringify(record) === JSON.stringify(this.#record)) return;
      await writeJsonFile(this.#disk, this.#directory, NAME, record);
      this.#record = record;
    });
    this.#writing = written.catch(() => {});
    return written;
  }
}

async function read(disk: Disk, path: string): Promise<Record<string, unknown> | undefined> {
  const stat = await disk.stat(path);
  if (stat === undefined) return undefined;
  const file = await disk.open(path);
  try {
    const bytes = new Uint8Array(stat.size);
    return parseObject(utf8Text(bytes.subarray(0, await file.read(bytes, 0))));
  } finally {
    await file.close();
  }
}
