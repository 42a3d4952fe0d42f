/** Reads every bucket of a database into an empty keyspace and membership. */

import { fromBinary } from "@bufbuild/protobuf";
import { assert } from "../../base/assert.ts";
import { AuthRecordError } from "../../state/auth/mod.ts";
import { type Pair, utf8, utf8Text } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { formatSize } from "../../base/text/size.ts";
import { WireError } from "../../base/varint.ts";
import { AlarmMemberSchema } from "../../gen/etcdserverpb/maintenance_pb.ts";
import type { Logger } from "../../io/log.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { decodeLease } from "../../state/lease/mod.ts";
import { type Membership, MembershipError } from "../../cluster/membership/mod.ts";
import {
  type CompactionJob,
  isRevisionKey,
  mainOfKey,
  REVISION_KEY_SIZE,
  revisionKey,
  SEPARATOR,
  type Store,
  subOfKey,
  TOMBSTONE_KEY_SIZE,
  type ValueFile,
  ValueLocations,
} from "../../state/mvcc/mod.ts";
import type { BoltDatabase, RowVisitor } from "../../storage/bolt/mod.ts";
import { DataDirectoryError } from "../../storage/error.ts";
import type { IndexFile } from "../../storage/index_file.ts";
import { neededMemory, type ProgressLog } from "../common/mod.ts";
import { Bucket, MetaKey } from "./buckets.ts";
import { LARGE_FILE_SIZE } from "./checkpoint/file.ts";
import { restoreFromIndex } from "./index_start.ts";
import { ELEMENT_SIZE, needsOf } from "./needs.ts";

/** Keys attached to leases in one step. */
const ATTACHED_PER_STEP = 4096;

/** Compacted rows are removed during a load whenever memory has grown by this share, and at least by this size. */
const SWEEP_GROWTH_SHARE = 1 / 4;
const SWEEP_GROWTH_SIZE = 8 << 20;

/** The content of the `meta` bucket. A missing revision is -1. */
export interface DatabaseMeta {
  /** The last entry in the state; 0 for a database in which there is none yet. */
  readonly index: number;
  readonly term: number;
  /** Empty if the file records no version, as before etcd 3.6. */
  readonly storageVersion: string;
  readonly scheduledCompactRevision: number;
  readonly finishedCompactRevision: number;
}

/** The objects that a load fills, and its options. */
export interface RestoreTarget {
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  readonly log: Logger;
  /** The database as a value file, so that evictable values can stay on disk. Default: all are loaded into memory. */
  readonly valueFile?: ValueFile;
  /** Supplies rows without reading their evictable values, if it matches the database. It requires `valueFile`. */
  readonly index?: IndexFile;
  /** Bytes of memory outside the value cache beyond which the load is given up. Default: no limit. */
  readonly sizeMax?: number;
  /** Is told how many bytes of revisions have been loaded. The total is an upper limit: it includes unused pages. */
  readonly progress?: Pick<ProgressLog, "update">;
}

export interface Restored {
  /** Bytes of the revisions in the file, as `Store.storedSize` counts them. */
  readonly storedSize: number;
  /** A compaction that was scheduled and is still to be executed. */
  readonly compaction: CompactionJob | undefined;
}

/** Yields to other work between two steps of about a millisecond. */
export type Turn = () => Promise<void>;

/** Does not yield. It is used when no other work is waiting, as at startup. */
const NO_TURN: Turn = () => Promise.resolve();

/** Reads the database's `meta` bucket. Rejects with BoltError. */
export async function readMeta(database: BoltDatabase): Promise<DatabaseMeta> {
  const meta = new Map((await rowsOf(database, Bucket.META)).map(([key, value]) => [utf8Text(key), value]));
  const index = uint64(meta.get(MetaKey.CONSISTENT_INDEX));
  return {
    index,
    term: uint64(meta.get(MetaKey.TERM)),
    storageVersion: utf8Text(meta.get(MetaKey.STORAGE_VERSION) ?? new Uint8Array(0)),
    scheduledCompactRevision: revision(meta.get(MetaKey.SCHEDULED_COMPACT_REVISION)),
    finishedCompactRevision: revision(meta.get(MetaKey.FINISHED_COMPACT_REVISION)),
  };
}

/**
 * Fills an empty keyspace and membership. Rejects with BoltError where the file is damaged, and with DataDirectoryError
 * where it holds what etcd does not write, or does not fit in memory.
 */
export async function restoreState(
  database: BoltDatabase,
  meta: DatabaseMeta,
  target: RestoreTarget,
  turn: Turn = NO_TURN,
): Promise<Restored> {
  const { scheduledCompactRevision, finishedCompactRevision } = meta;
  const { keyspace, membership, log } = target;
  const { store, lessor, alarms, auth } = keyspace;
  const read = (name: string) => rowsOf(database, name);
  let revisions = { lastMain: 0, storedSize: 0 };
  try {
    auth.restore({
      auth: await read(Bucket.AUTH),
      authRoles: await read(Bucket.AUTH_ROLES),
      authUsers: await read(Bucket.AUTH_USERS),
    }, meta.index);
    membership.restore({
      members: await read(Bucket.MEMBERS),
      membersRemoved: await read(Bucket.MEMBERS_REMOVED),
      cluster: await read(Bucket.CLUSTER),
    });
    for (const [key] of await read(Bucket.ALARM)) {
      const { memberID, alarm } = fromBinary(AlarmMemberSchema, key);
      alarms.activate(memberID, alarm);
    }
    const leases = (await database.bucket(utf8(Bucket.LEASE)))?.scan();
    const addLease: RowVisitor = (bytes, _keyStart, _keySize, start, size) => {
      lessor.restore(decodeLease(bytes.subarray(start, start + size)));
    };
    while (leases !== undefined && await leases.step(addLease)) await turn();
    revisions = await restoreRevisions(database, meta, target, turn);
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    throw new DataDirectoryError(
      `${database.file.path} holds what etcd does not write: ${error.message}; restore the data directory from a ` +
        "snapshot, or remove this member and add it again with an empty one",
      { cause: error },
    );
  }
  const { lastMain, storedSize } = revisions;
  store.finishRestore(
    Math.max(1, lastMain, finishedCompactRevision, scheduledCompactRevision),
    finishedCompactRevision,
  );
  await attachLeases(keyspace, log, turn);
  log.info("kvstore restored", { "current-rev": store.revision });
  if (scheduledCompactRevision <= finishedCompactRevision) return { storedSize, compaction: undefined };
  const compaction = store.compact(scheduledCompactRevision, { cacheHash: false });
  assert(typeof compaction !== "string", "a revision between the last compaction and the newest can be compacted");
  log.info("resume scheduled compaction", { "scheduled-compact-revision": scheduledCompactRevision });
  return { storedSize, compaction };
}

/** Loads the `key` bucket. This is the hot path of a start. */
async function restoreRevisions(
  database: BoltDatabase,
  meta: DatabaseMeta,
  { keyspace: { store }, valueFile, index, log, sizeMax = Infinity, progress }: RestoreTarget,
  turn: Turn,
): Promise<{ lastMain: number; storedSize: number }> {
  if (valueFile !== undefined) store.addFile(valueFile, new ValueLocations(), -1);
  // The value cache stays empty for a large file that etcd wrote, since filling it would take most of the start's time.
  // A start from an index file leaves it empty, too.
  const fillsCache = database.checksums !== "absent" || database.size < LARGE_FILE_SIZE;
  const indexed = valueFile && index &&
    await restoreFromIndex(
      index,
      { ...meta, database },
      store,
      log,
      sizeMax,
      () => progress?.update(store.storedSize, database.size),
    );
  let { main: lastMain, sub: lastSub } = indexed?.last ?? { main: 0, sub: 0 };
  let storedSize = indexed?.storedSize ?? 0;
  const countedRevision = indexed?.revision ?? -1;
  const after = indexed && revisionKey(lastMain, lastSub, indexed.last.isTombstone);
  const scan = (await database.bucket(utf8(Bucket.KEY)))?.scan(after);
  const visit: RowVisitor = (bytes, keyStart, keySize, valueStart, valueSize, position) => {
    const main = mainOfKey(bytes, keyStart);
    if (!isRevisionKey(bytes, keyStart, keySize)) {
      const isBeyond = keySize === REVISION_KEY_SIZE && bytes[keyStart + 8] === SEPARATOR && main >= 2 ** 53;
      throw isBeyond ? beyondRevisions(database) : new WireError("a key that is no revision in the bucket key");
    }
    const sub = subOfKey(bytes, keyStart);
    if (main < lastMain || (main === lastMain && sub < lastSub)) throw new WireError("revisions out of order");
    lastMain = main;
    lastSub = sub;
    if (main > countedRevision) storedSize += ELEMENT_SIZE + keySize + valueSize;
    store.restoreRow(main, sub, keySize === TOMBSTONE_KEY_SIZE, bytes, valueStart, valueSize, position, fillsCache);
  };
  let swept = { revision: meta.finishedCompactRevision, size: 0 };
  while (scan !== undefined && await scan.step(visit)) {
    progress?.update(storedSize, database.size);
    await turn();
    // Compact only below the last loaded revision, since further rows of that revision may follow.
    const revision = Math.min(meta.scheduledCompactRevision, lastMain - 1);
    const sweepSize = Math.min(sizeMax, swept.size + Math.max(SWEEP_GROWTH_SIZE, SWEEP_GROWTH_SHARE * swept.size));
    if (revision > swept.revision && store.unevictableSize > sweepSize) {
      await removeCompacted(store, revision, lastMain, turn);
      // The compaction may have removed rows that the index file lacks, so the index file cannot be appended to.
      if (index?.state !== undefined) store.indexedRows.delete(index.state);
      swept = { revision, size: store.unevictableSize };
    }
    if (store.unevictableSize > sizeMax) {
      const { memorySize } = await needsOf(database, revisionKey(lastMain, lastSub, true));
      throw tooLarge(database, store.unevictableSize + memorySize);
    }
    store.resizeCache();
    // Outdated values make space for the newer ones that follow.
    if (store.isEvictionDue) { for (const job = store.evict(lastMain); !job.step(JOB_STEP_BUDGET);) await turn(); }
  }
  return { lastMain, storedSize };
}

/** Executes the part of the database's compaction that concerns the rows loaded so far. */
async function removeCompacted(store: Store, revision: number, lastMain: number, turn: Turn): Promise<void> {
  store.finishRestore(lastMain, -1);
  const job = store.compact(revision, { cacheHash: false });
  assert(typeof job !== "string", "a revision that is loaded can be compacted");
  while (job.step(JOB_STEP_BUDGET) !== "done") await turn();
}

function tooLarge({ file }: BoltDatabase, size: number): DataDirectoryError {
  return new DataDirectoryError(
    `the keys and history in ${file.path} do not fit in this member's memory: they take about ${formatSize(size)}; ` +
      `raise the memory limit to ${formatSize(neededMemory(size))}, or discard the history with ` +
      '"keelson defrag --compact --data-dir DIRECTORY"; no data was lost',
  );
}

function beyondRevisions({ file }: BoltDatabase): DataDirectoryError {
  return new DataDirectoryError(
    `${file.path} has a revision beyond 2^53, which only etcd can serve; if a restore has raised the revision that ` +
      'far, start etcd on the data, and copy the keys into a new cluster with "etcdctl make-mirror"',
  );
}

/** Attaches each key to the lease that its newest record names. */
async function attachLeases({ store, lessor }: Keyspace, log: Logger, turn: Turn): Promise<void> {
  let count = 0;
  for (let row = store.nextLeasedRow(0); row < store.endRow; row = store.nextLeasedRow(row)) {
    if (++count % ATTACHED_PER_STEP === 0) await turn();
    const id = store.lease(row);
    if (lessor.attach(id, store.key(row))) continue;
    log.error("failed to attach a lease", {
      "lease-id": BigInt.asUintN(64, id).toString(16).padStart(16, "0"),
      "error": "lease not found",
    });
  }
}

async function rowsOf(database: BoltDatabase, name: string): Promise<Pair[]> {
  const rows: Pair[] = [];
  const scan = (await database.bucket(utf8(name)))?.scan();
  const visit: RowVisitor = (bytes, keyStart, keySize, valueStart, valueSize) => {
    rows.push([bytes.slice(keyStart, keyStart + keySize), bytes.slice(valueStart, valueStart + valueSize)]);
  };
  while (scan !== undefined && await scan.step(visit));
  return rows;
}

function isUnreadable(error: unknown): error is Error {
  return error instanceof WireError || error instanceof AuthRecordError || error instanceof MembershipError;
}

function uint64(bytes: Uint8Array | undefined): number {
  if (bytes === undefined || bytes.length !== 8) return 0;
  return Number(new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0));
}

function revision(bytes: Uint8Array | undefined): number {
  return bytes === undefined || !isRevisionKey(bytes, 0, bytes.length) ? -1 : mainOfKey(bytes, 0);
}
