/** `snapshot status`: what is in a database file, after a check of all its pages. */

import { updateCrc32c } from "../../base/crc32c.ts";
import { KeySet } from "../../base/key_set.ts";
import { utf8Text } from "../../base/bytes.ts";
import { Bucket } from "../../member/mod.ts";
import type { BoltDatabase, BoltScan } from "../../storage/bolt/mod.ts";
import { badArguments, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { printerOf, type SnapshotStatus } from "../../terminal/output/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { requireFile, withDatabase } from "./database.ts";
import { checkDigest } from "./digest.ts";
import { findKey, isTombstoneKey, mainRevision, readStorageVersion } from "./schema.ts";
import { warnOfWal } from "./source_wal.ts";

export async function showSnapshotStatus({ flags, arguments: paths, console }: Invocation): Promise<void> {
  if (paths.length !== 1) throw badArguments("snapshot status requires exactly one argument");
  await requireFile(paths[0]);
  const printer = printerOf(flags);
  const progress = new FileProgress(console);
  const status = await withDatabase(paths[0], flags.duration("timeout"), progress, async (database) => {
    await checkFile(database, progress);
    await warnOfWal(database, console);
    return await progress.reading("hashing", database.size, () => readStatus(database));
  });
  console.out(printer.status(status));
}

async function checkFile(database: BoltDatabase, progress: FileProgress): Promise<void> {
  const problems = await progress.reading("checking pages", database.size, () => database.check());
  if (problems.length > 0) {
    throw failed(`snapshot file integrity check failed. ${problems.length} errors found.\n${problems.join("\n")}`);
  }
  await progress.reading("verifying", database.size, () => database.verifyAll());
  await checkDigest(database.file, progress);
}

async function readStatus(database: BoltDatabase): Promise<SnapshotStatus> {
  let hash = 0;
  let keys = new KeyCount();
  for (const name of await database.bucketNames()) {
    hash = updateCrc32c(hash, name);
    const bucket = await database.bucket(name);
    if (bucket === undefined) throw failed(`nil bucket: ${JSON.stringify(utf8Text(name))}`);
    const isKeyBucket = utf8Text(name) === Bucket.KEY;
    if (isKeyBucket) keys = new KeyCount();
    hash = await hashRows(bucket.scan(), hash, isKeyBucket ? keys : undefined);
  }
  return {
    hash,
    revision: keys.revision,
    totalKey: keys.count,
    totalSize: database.size,
    version: await readStorageVersion(database),
  };
}

async function hashRows(scan: BoltScan, before: number, keys: KeyCount | undefined): Promise<number> {
  let hash = before;
  const visit = (bytes: Uint8Array, keyStart: number, keySize: number, valueStart: number, valueSize: number) => {
    hash = updateCrc32c(hash, bytes, keyStart, keyStart + keySize);
    hash = updateCrc32c(hash, bytes, valueStart, valueStart + valueSize);
    keys?.add(bytes, keyStart, keySize, valueStart, valueSize);
  };
  while (await scan.step(visit));
  return hash;
}

/** Counts the keys whose last revision is not a tombstone. */
class KeyCount {
  revision = 0n;
  readonly #keys = new KeySet();
  readonly #place = { start: 0, end: 0 };

  get count(): number {
    return this.#keys.size;
  }

  add(bytes: Uint8Array, keyStart: number, keySize: number, valueStart: number, valueSize: number): void {
    const main = mainRevision(bytes, keyStart, keySize);
    const shown = () => JSON.stringify(utf8Text(bytes.subarray(keyStart, keyStart + keySize)));
    if (main === undefined) throw failed(`cannot parse revision key: ${shown()}`);
    this.revision = main;
    if (!findKey(bytes, valueStart, valueSize, this.#place)) throw failed(`cannot unmarshal value, key: ${shown()}`);
    const { start, end } = this.#place;
    const entry = this.#keys.find(bytes, start, end);
    const isTombstone = isTombstoneKey(bytes, keyStart, keySize);
    if (isTombstone && entry >= 0) this.#keys.remove(entry);
    if (!isTombstone && entry < 0) this.#keys.insert(bytes, start, end);
  }
}
