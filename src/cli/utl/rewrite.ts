/** A new database file whose rows are streamed from another file, or from a state. */

import { setImmediate } from "node:timers/promises";
import { equalBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { Bucket, MetaKey } from "../../member/mod.ts";
import {
  ArrayCursor,
  type BoltDatabase,
  type BoltRow,
  BoltWriter,
  bucketOfRows,
  type BucketSource,
  ContinuedCursor,
} from "../../storage/bolt/mod.ts";
import { NO_RESERVE, requireSpace } from "../../storage/free_space.ts";
import type { FileProgress } from "../file_progress.ts";
import { compactedRows, pendingCompaction } from "./compaction.ts";
import { revisionKey } from "./schema.ts";

/** The buckets of a database, to be changed before they are written. Their source must stay open until then. */
export class Buckets {
  /** The size of the source file, for the progress bar; 0 if the rows' sizes are known without reading them. */
  readonly #sourceSize: number;
  readonly #sources: Map<string, BucketSource>;
  /** The greatest key of the bucket `key`. */
  readonly lastRevisionKey: () => Promise<Uint8Array | undefined>;

  private constructor(sources: readonly BucketSource[], sourceSize: number, last: Buckets["lastRevisionKey"]) {
    this.#sources = new Map(sources.map((source) => [utf8Text(source.name), source]));
    this.#sourceSize = sourceSize;
    this.lastRevisionKey = last;
  }

  /**
   * Reads the buckets, and omits the rows that the pending compaction removes. If `wanted` is a later revision,
   * compacts at `wanted` instead. Throws BoltError.
   */
  static async ofDatabase(database: BoltDatabase, progress: FileProgress, wanted?: bigint): Promise<Buckets> {
    const last = async () => await (await database.bucket(utf8(Bucket.KEY)))?.lastKey();
    const buckets = new Buckets(await database.sources(), database.size, last);
    const revision = await pendingCompaction(database, wanted);
    if (revision === undefined) return buckets;
    const compact = () => compactedRows(database, buckets.#source(Bucket.KEY), revision);
    buckets.#sources.set(Bucket.KEY, await progress.reading("compacting", database.size, compact));
    const names = [MetaKey.SCHEDULED_COMPACT_REVISION, MetaKey.FINISHED_COMPACT_REVISION];
    buckets.change(Bucket.META, names.map((name) => [name, revisionKey(revision)]));
    return buckets;
  }

  static ofState(sources: readonly BucketSource[]): Buckets {
    const keys = sources.find(({ name }) => utf8Text(name) === Bucket.KEY);
    return new Buckets(sources, 0, () => Promise.resolve(keys && lastKeyOf(keys)));
  }

  /** Sets rows of a small bucket, or removes those without a value. The bucket is created if it is missing. */
  change(name: string, changes: readonly (readonly [key: string, value: Uint8Array | undefined])[]): void {
    const isChanged = (key: Uint8Array) => changes.some(([changed]) => equalBytes(utf8(changed), key));
    const rows = rowsOf(this.#source(name)).filter((row) => !isChanged(row.key));
    for (const [key, value] of changes) if (value !== undefined) rows.push({ key: utf8(key), value });
    this.#sources.set(name, bucketOfRows(utf8(name), rows));
  }

  /** The rows of a small bucket. */
  rows(name: string): BoltRow[] {
    return rowsOf(this.#source(name));
  }

  empty(name: string): void {
    this.#sources.set(name, bucketOfRows(utf8(name), []));
  }

  /** Adds a row whose key is greater than every other. */
  append(name: string, row: BoltRow): void {
    const source = this.#source(name);
    const open = () => new ContinuedCursor(source.open(), new ArrayCursor([row]));
    this.#sources.set(name, { name: source.name, open });
  }

  /**
   * Writes a new file at `path`. The contents are synced, but the directory entry is not. Rejects with DiskError and
   * BoltError.
   */
  async write(path: string, progress: FileProgress): Promise<{ size: number }> {
    const file = await systemDisk.open(path, { write: true, create: true, exclusive: true });
    try {
      const writer = BoltWriter.create(progress.watch(file), [...this.#sources.values()]);
      // Yield between steps, because reads block, and signals are handled only between iterations of the event loop.
      await progress.reading("reading", this.#sourceSize, async () => {
        while (!writer.plan()) await setImmediate();
      });
      await requireSpace(systemDisk, path, writer.fileSize, NO_RESERVE);
      await progress.writing("writing", writer.fileSize, async () => {
        while (!await writer.step());
      });
      return { size: writer.written.size };
    } finally {
      await file.close();
    }
  }

  #source(name: string): BucketSource {
    return this.#sources.get(name) ?? bucketOfRows(utf8(name), []);
  }
}

function rowsOf(source: BucketSource): BoltRow[] {
  const rows: BoltRow[] = [];
  for (const cursor = source.open(); cursor.next();) {
    const row = { key: new Uint8Array(cursor.keySize), value: new Uint8Array(cursor.valueSize) };
    cursor.copyKey(row.key, 0);
    cursor.copyValue(row.value, 0, 0, row.value.length);
    rows.push(row);
  }
  return rows;
}

function lastKeyOf(source: BucketSource): Uint8Array | undefined {
  let key: Uint8Array | undefined;
  for (const cursor = source.open(); cursor.next();) {
    if (key?.length !== cursor.keySize) key = new Uint8Array(cursor.keySize);
    cursor.copyKey(key, 0);
  }
  return key;
}
