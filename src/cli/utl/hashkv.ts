/** `hashkv`: the hash of the history of all keys, as every member of a cluster has it at that revision. */

import { utf8 } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { KeySet } from "../../base/key_set.ts";
import { Bucket, MetaKey } from "../../member/mod.ts";
import type { BoltDatabase } from "../../storage/bolt/mod.ts";
import { failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { type HashKv, printerOf } from "../../terminal/output/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { requireFile, withDatabase } from "./database.ts";
import { findKey, isTombstoneKey, mainRevision, readMetaRevision } from "./schema.ts";
import { warnOfWal } from "./source_wal.ts";

/** Initial capacity for rows and keys; it doubles when full. */
const HASHED_ROWS_MIN = 65536;

export async function hashFile({ flags, arguments: paths, console }: Invocation): Promise<void> {
  const printer = printerOf(flags);
  await requireFile(paths[0]);
  const revision = flags.integer("rev");
  const progress = new FileProgress(console);
  const hash = await withDatabase(
    paths[0],
    flags.duration("timeout"),
    progress,
    async (database) => {
      await warnOfWal(database, console);
      // The rows are read twice.
      return await progress.reading("hashing", 2 * database.size, () => hashHistory(database, revision));
    },
  );
  console.out(printer.hashKv(hash));
}

/**
 * Hashes the history up to revision `asked`, where 0 means the newest. Compacted rows may or may not still be in the
 * file, so up to the compact revision only rows that a compaction at `asked` would keep are hashed.
 */
async function hashHistory(database: BoltDatabase, asked: bigint): Promise<HashKv> {
  const compactRevision = maxOf(
    await readMetaRevision(database, MetaKey.FINISHED_COMPACT_REVISION),
    await readMetaRevision(database, MetaKey.SCHEDULED_COMPACT_REVISION),
  );
  if (asked > 0n && asked < compactRevision) throw failed("mvcc: required revision has been compacted");
  const history = await readHistory(database, asked === 0n ? undefined : asked);
  const newest = maxOf(history.newest, compactRevision, 1n);
  if (asked > newest) throw failed("mvcc: required revision is a future revision");
  const hashRevision = asked === 0n ? newest : asked;
  return { hash: await hashRows(database, history, hashRevision, compactRevision), hashRevision, compactRevision };
}

interface RowSummary {
  /** The revision of the last row, or 0 if there are no rows. */
  readonly newest: bigint;
  /** One flag per row: 1 if the row is the newest of its key and is not a tombstone. */
  readonly isKept: Uint8Array;
  /** Whether any flag in `isKept` is set. */
  readonly hasKept: boolean;
}

/** Finds the newest row of each key up to `revision`, or among all rows if `revision` is undefined. */
async function readHistory(database: BoltDatabase, revision: bigint | undefined): Promise<RowSummary> {
  let isKept = new Uint8Array(HASHED_ROWS_MIN);
  let newest = 0n;
  let row = 0;
  const keys = new KeySet();
  /** Maps each entry of `keys` to the number of that key's newest row. */
  let rowOf = new Uint32Array(HASHED_ROWS_MIN);
  const place = { start: 0, end: 0 };
  await visitRows(database, (bytes, keyStart, keySize, valueStart, valueSize, main) => {
    newest = main;
    if (row === isKept.length) isKept = grown(isKept, new Uint8Array(2 * row));
    if (revision === undefined || main <= revision) {
      findKey(bytes, valueStart, valueSize, place);
      let entry = keys.find(bytes, place.start, place.end);
      if (entry < 0) entry = keys.insert(bytes, place.start, place.end);
      else isKept[rowOf[entry]] = 0;
      if (entry >= rowOf.length) rowOf = grown(rowOf, new Uint32Array(2 * entry));
      rowOf[entry] = row;
      isKept[row] = isTombstoneKey(bytes, keyStart, keySize) ? 0 : 1;
    }
    row++;
  });
  return { newest, isKept, hasKept: isKept.includes(1) };
}

function grown<T extends Uint8Array | Uint32Array>(from: T, to: T): T {
  to.set(from);
  return to;
}

async function hashRows(
  database: BoltDatabase,
  { isKept, hasKept }: RowSummary,
  revision: bigint,
  compactRevision: bigint,
): Promise<number> {
  let hash = updateCrc32c(0, utf8(Bucket.KEY));
  let row = 0;
  await visitRows(database, (bytes, keyStart, keySize, valueStart, valueSize, main) => {
    // If a compaction would keep no row at all, etcd hashes every row, and this hash must match.
    const isHashed = main <= revision && (main > compactRevision || !hasKept || isKept[row] === 1);
    row++;
    // Versions of etcd differ in whether a compaction leaves a tombstone at its own revision.
    if (!isHashed || (main === compactRevision && isTombstoneKey(bytes, keyStart, keySize))) return;
    hash = updateCrc32c(hash, bytes, keyStart, keyStart + keySize);
    hash = updateCrc32c(hash, bytes, valueStart, valueStart + valueSize);
  });
  return hash;
}

type RevisionVisitor = (
  bytes: Uint8Array,
  keyStart: number,
  keySize: number,
  valueStart: number,
  valueSize: number,
  main: bigint,
) => void;

async function visitRows(database: BoltDatabase, visit: RevisionVisitor): Promise<void> {
  const scan = (await database.bucket(utf8(Bucket.KEY)))?.scan();
  if (scan === undefined) throw failed("there is no bucket of keys: this is no database of etcd");
  const check = (bytes: Uint8Array, keyStart: number, keySize: number, valueStart: number, valueSize: number) => {
    const main = mainRevision(bytes, keyStart, keySize);
    if (main === undefined) throw failed("there is a key that is no revision in bucket key");
    visit(bytes, keyStart, keySize, valueStart, valueSize, main);
  };
  while (await scan.step(check));
}

function maxOf(...values: bigint[]): bigint {
  return values.reduce((a, b) => a > b ? a : b);
}
