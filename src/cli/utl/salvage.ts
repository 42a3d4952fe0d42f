/**
 * `snapshot restore --drop-damaged`: the state of a damaged database file, without the values that cannot be trusted.
 *
 * The member's index file has every key, and a checksum for each large value, so with it exactly the damaged values are
 * lost. Without it, only the file's own checksums tell where the damage is, and every row near it is dropped. A file
 * that etcd has written has neither; then only the member's quarantine record names damaged values.
 */

import { fromBinary } from "@bufbuild/protobuf";
import { dirname, resolve } from "node:path";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { KeyValueSchema } from "../../gen/mvccpb/kv_pb.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { Bucket, OfflineState, readQuarantine } from "../../member/mod.ts";
import { BoltDatabase, BoltError, CHUNK_SIZE } from "../../storage/bolt/mod.ts";
import { DataDirectoryError } from "../../storage/error.ts";
import { type IndexFile, indexFilesOf } from "../../storage/index_file.ts";
import { failed } from "../../terminal/command_line/mod.ts";
import { applySourceWal, type SourceWalOptions, spillFor } from "./source_wal.ts";

/**
 * Loads the state without its damaged values. The caller must close it. Throws a CommandError if the damage affects
 * anything other than values.
 */
export async function salvageState(database: BoltDatabase, options: SourceWalOptions): Promise<OfflineState> {
  try {
    if (database.damage !== undefined) throw database.damage;
    if (database.compared === undefined) {
      options.log.warn(
        "this file has no checksums, as after etcd has written it; only damage that the member had recorded can be found",
      );
    }
    const { index } = indexFilesOf(systemDisk, resolve(database.file.path));
    return await salvage(database, index, new Set(), options).catch(async (error) => {
      if (!(error instanceof BoltError)) throw error;
      return await salvageWithoutIndex(database, options);
    });
  } catch (error) {
    if (!(error instanceof BoltError || error instanceof DataDirectoryError)) throw error;
    throw failed(
      `${error.message}\n--drop-damaged cannot help, because the damaged part holds more than values. Restore a backup.`,
    );
  }
}

/**
 * Throws a CommandError if the quarantine record beside the database lists damaged values. The database's checksums may
 * not show the damage: etcd removes them, and a later member computes new ones over the damaged bytes.
 */
export async function refuseRecordedDamage({ file: { path } }: BoltDatabase): Promise<void> {
  if (!(await readQuarantine(systemDisk, dirname(path))).lost?.length) return;
  throw failed(
    `the member has found a damaged value in ${path}. Restore a backup, or pass --drop-damaged to keep the other keys.`,
  );
}

async function salvageWithoutIndex(database: BoltDatabase, options: SourceWalOptions): Promise<OfflineState> {
  const { log, interruption: { progress } } = options;
  // Users, roles and leases are used only if their checksums match.
  for (const source of await database.sources()) {
    if (utf8Text(source.name) !== Bucket.KEY) { for (const cursor = source.open(); cursor.next();); }
  }
  const chunks = await progress.reading("verifying", database.size, () => damagedChunksOf(database));
  const unverified = new BoltDatabase(database.file, database.meta, undefined, undefined, "absent", undefined);
  const suspects = await progress.reading("reading", database.size, () => valuesIn(unverified, chunks));
  log.warn(
    "there is no usable index file, so all values near the damage are dropped; if it has hit a key or a page header, other " +
      "keys may be missing or have an older value",
    { "damaged-blocks": chunks.size, "block-size-bytes": CHUNK_SIZE },
  );
  return await salvage(unverified, undefined, suspects, options);
}

async function salvage(
  database: BoltDatabase,
  index: IndexFile | undefined,
  suspects: Set<string>,
  options: SourceWalOptions,
): Promise<OfflineState> {
  const { log, plan, interruption: { progress } } = options;
  const spill = await spillFor(plan);
  const load = () => progress.reading("loading", database.size, () => OfflineState.load(database, log, spill, index));
  const state = await applySourceWal(database, options, load) ?? await load();
  const { lost = [] } = await readQuarantine(systemDisk, dirname(database.file.path));
  const drop = () =>
    state.dropDamaged(({ main, sub, bytes, key, value }) => {
      const known = lost.find((each) => each.main === main && each.sub === sub);
      if (known !== undefined && known.checksum !== updateCrc32c(0, bytes)) suspects.add(nameOf(key, value));
      return suspects.size > 0 && suspects.has(nameOf(key, value));
    });
  const dropped = await progress.reading("verifying", database.size, () => Promise.resolve(drop()));
  for (const { key, revision, wasCurrent } of dropped) {
    const message = wasCurrent ? "deleted a key whose value is damaged" : "dropped a damaged revision from the history";
    log.warn(message, { "key": utf8Text(key), revision });
  }
  if (dropped.length === 0) log.info("found no damaged value");
  else log.warn("compacted the history", { "revision": state.revision });
  return state;
}

async function damagedChunksOf({ file, size, compared }: BoltDatabase): Promise<Set<number>> {
  const damaged = new Set<number>();
  const bytes = new Uint8Array(CHUNK_SIZE);
  for (let chunk = 0; compared !== undefined && chunk * CHUNK_SIZE < size; chunk++) {
    await file.read(bytes, chunk * CHUNK_SIZE);
    if (!compared.matches(chunk, bytes, 0)) damaged.add(chunk);
  }
  return damaged;
}

/**
 * Returns the values in all bbolt leaf pages that overlap the damaged `chunks` of the file. A value is identified by
 * its key and checksum, because a put in the WAL may copy it to a new revision.
 */
async function valuesIn(database: BoltDatabase, chunks: ReadonlySet<number>): Promise<Set<string>> {
  const values = new Set<string>();
  const walk = (await database.bucket(utf8(Bucket.KEY)))?.walk();
  while (walk !== undefined && await walk.next()) {
    const { node } = walk;
    const start = node.page * database.pageSize;
    let isDamaged = false;
    for (let at = start - start % CHUNK_SIZE; at < start + node.end - node.start; at += CHUNK_SIZE) {
      isDamaged ||= chunks.has(at / CHUNK_SIZE);
    }
    for (let i = 0; i < node.count; i++) {
      walk.element(i);
      if (!isDamaged) continue;
      try {
        const { key, value } = fromBinary(
          KeyValueSchema,
          node.bytes.subarray(node.valueStart, node.valueStart + node.valueSize),
        );
        values.add(nameOf(key, value));
      } catch {
        throw node.error(`element ${i} is not a key with its value`);
      }
    }
  }
  return values;
}

function nameOf(key: Uint8Array, value: Uint8Array): string {
  return `${key.toHex()} ${updateCrc32c(0, value)}`;
}
