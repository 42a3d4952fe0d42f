/**
 * The state of a cluster without a member: a database, and log entries that are applied to it one after the other. Keys
 * and small values are in memory. Large values are read from files when they are needed (value_file.ts), so every
 * method may throw DiskError.
 */

import { latin1, utf8Text } from "../../../base/bytes.ts";
import { updateCrc32c } from "../../../base/crc32c.ts";
import { JOB_STEP_BUDGET } from "../../../base/limits.ts";
import { type Logger, silentLogger } from "../../../io/log.ts";
import { newRangeRequest } from "../../../transport/wire/mod.ts";
import type { Permission } from "../../../state/auth/mod.ts";
import { Keyspace } from "../../../state/keyspace/mod.ts";
import { type ClusterMember, Membership } from "../../../cluster/membership/mod.ts";
import type { File } from "../../../io/disk.ts";
import type { Entry } from "../../../cluster/raft/mod.ts";
import type { BoltDatabase, BucketSource } from "../../../storage/bolt/mod.ts";
import type { IndexFile } from "../../../storage/index_file.ts";
import { Bucket, captureState, KeyBucket, otherBuckets } from "../buckets.ts";
import { confStateOf, ReplayedState } from "../../common/mod.ts";
import { LeaseRows } from "../lease_rows.ts";
import { OfflineValueFile, type SpillPlace } from "./value_file.ts";
import { readMeta, restoreState } from "../restore.ts";
import { dropDamaged, type DroppedValue, type IsSuspect } from "./salvage.ts";

/** Checksums that are equal for equal states, whichever program and version wrote their databases. */
export interface StateDigest {
  readonly revision: number;
  readonly compactRevision: number;
  /** The hash that HashKV returns. */
  readonly keys: number;
  readonly leases: number;
  readonly access: number;
}

/** The default election timeout. Here it determines only the minimum TTL of a lease. */
const ELECTION_MS = 1000;

export class OfflineState {
  readonly #keyspace = new Keyspace({
    electionTimeoutMs: ELECTION_MS,
    revokeRetryMs: Infinity,
    hashSeed: 0,
    quotaBackendBytes: -1,
  });
  readonly #membership = new Membership();
  readonly #state: ReplayedState;
  readonly #valueFile: OfflineValueFile;
  /** The database file, if `close` has to close it. */
  #ownedFile: File | undefined;
  /** The value file has the large values up to this revision. */
  #placedRevision = 0;
  #index = 0;
  #term = 0;

  private constructor(log: Logger, valueFile: OfflineValueFile) {
    this.#valueFile = valueFile;
    this.#state = new ReplayedState({
      keyspace: this.#keyspace,
      membership: this.#membership,
      log,
      nowMs: () => 0,
    });
  }

  /**
   * Loads the state from a database, whose file must stay open as long as the state is used. Without `spill`, the
   * values of entries that are applied later stay in memory. With `index`, large values are not read until they are
   * needed. Rejects with BoltError or DataDirectoryError if the database cannot be used.
   */
  static async load(database: BoltDatabase, log: Logger, spill?: SpillPlace, index?: IndexFile): Promise<OfflineState> {
    const valueFile = new OfflineValueFile(database, spill);
    const state = new OfflineState(log, valueFile);
    const meta = await readMeta(database);
    const target = { keyspace: state.#keyspace, membership: state.#membership, log: silentLogger, valueFile, index };
    state.#state.compaction = (await restoreState(database, meta, target)).compaction;
    state.#index = meta.index;
    state.#term = meta.term;
    state.#placedRevision = state.revision;
    return state;
  }

  /** Like `load`. Once it resolves, the state owns the database's file. */
  static async adopt(database: BoltDatabase, log: Logger, spill?: SpillPlace): Promise<OfflineState> {
    const state = await OfflineState.load(database, log, spill);
    state.#ownedFile = database.file;
    return state;
  }

  /** Frees its memory and its files. Only its position and members can be read afterwards. */
  async close(): Promise<void> {
    this.#keyspace.store.close();
    await this.#valueFile.close();
    await this.#ownedFile?.close();
  }

  /** The index of the last applied entry. */
  get index(): number {
    return this.#index;
  }

  get term(): number {
    return this.#term;
  }

  get revision(): number {
    return this.#keyspace.store.revision;
  }

  get isAuthEnabled(): boolean {
    return this.#keyspace.auth.isEnabled;
  }

  get compactRevision(): number {
    return this.#keyspace.store.compactRevision;
  }

  /** The cluster's members, by ascending ID. */
  get members(): readonly ClusterMember[] {
    return this.#membership.list();
  }

  /**
   * Applies the next entry, as every member has done. Rejects with OldRequestError for a request that no version since
   * 3.5 writes.
   */
  async apply(entry: Entry): Promise<void> {
    this.#state.apply(entry);
    // Compact at once: the original member also freed this memory before it accepted later writes.
    this.#state.finishCompaction();
    this.#index = entry.index;
    this.#term = entry.term;
    const { store } = this.#keyspace;
    if (!this.#valueFile.isSpillDue(store)) return;
    await this.#valueFile.spill(store, this.#placedRevision);
    this.#placedRevision = store.revision;
  }

  /** Up to `limit` keys of a range, encoded as the `kvs` of a RangeResponse. `revision` must be in the history. */
  range(key: Uint8Array, rangeEnd: Uint8Array, revision: number, limit: number): Uint8Array {
    const job = this.#keyspace.store.openRange({ ...newRangeRequest(key, rangeEnd), revision, limit }, false);
    if (typeof job === "string") throw new Error(`no range at revision ${revision}: ${job}`);
    try {
      while (job.step(JOB_STEP_BUDGET) !== "done");
      const records = new Uint8Array(job.size);
      job.copyAll(records, 0);
      return records;
    } finally {
      job.close();
    }
  }

  /**
   * Removes unreadable or suspect revisions, by deleting each key whose current value is affected and compacting all
   * history. No entry may be applied afterwards.
   */
  dropDamaged(isSuspect: IsSuspect): DroppedValue[] {
    this.#state.finishCompaction();
    return dropDamaged(this.#keyspace.store, isSuspect);
  }

  /** Returns a role's permissions, or none if it does not exist. */
  permissionsOf(role: string): readonly Permission[] {
    return this.#keyspace.auth.permissions(role) ?? [];
  }

  /** Grants a role those of the permissions whose keys it lacks, and returns them. No entry may be applied afterwards. */
  grantMissing(role: string, permissions: readonly Permission[]): Permission[] {
    const { auth } = this.#keyspace;
    const keys = new Set(this.permissionsOf(role).map(({ key }) => latin1(key)));
    const missing = new Map(permissions.map((one) => [latin1(one.key), one]));
    for (const key of keys) missing.delete(key);
    if (missing.size > 0) auth.addRole(role);
    for (const permission of missing.values()) auth.grantPermission(role, permission);
    return [...missing.values()];
  }

  /** Returns this state as database buckets. Read them before applying another entry. */
  buckets(): BucketSource[] {
    this.#state.finishCompaction();
    const { store } = this.#keyspace;
    const captured = captureState({
      keyspace: this.#keyspace,
      membership: this.#membership,
      confState: confStateOf(this.#membership),
      index: this.#index,
      term: this.#term,
    });
    const leases = new LeaseRows(captured.leases);
    while (!leases.prepare(JOB_STEP_BUDGET));
    return [KeyBucket.whole(store, captured), ...otherBuckets(captured, leases, captured.compactRevision)];
  }

  digest(): StateDigest {
    const buckets = new Map(this.buckets().map((bucket) => [utf8Text(bucket.name), bucket]));
    const { store } = this.#keyspace;
    const job = store.hashKv(0);
    if (typeof job === "string") throw new Error(`no hash of revision ${store.revision}: ${job}`);
    for (let step = job.step(JOB_STEP_BUDGET); step !== "done"; step = job.step(JOB_STEP_BUDGET)) {
      if (step === "unreadable") throw this.#valueFile.error;
    }
    const access = [Bucket.AUTH, Bucket.AUTH_ROLES, Bucket.AUTH_USERS].map((name) => buckets.get(name)!);
    return {
      revision: store.revision,
      compactRevision: store.compactRevision,
      keys: job.result.hash,
      // Only lease IDs are compared, because the stored remaining TTL depends on when a leader checkpointed it.
      leases: digestOf([buckets.get(Bucket.LEASE)!], false),
      access: digestOf(access, true),
    };
  }
}

function digestOf(buckets: readonly BucketSource[], withValues: boolean): number {
  let crc = 0;
  for (const bucket of buckets) {
    crc = updateCrc32c(crc, bucket.name);
    for (const cursor = bucket.open(); cursor.next();) {
      const row = new Uint8Array(cursor.keySize + (withValues ? cursor.valueSize : 0));
      cursor.copyKey(row, 0);
      if (withValues) cursor.copyValue(row, cursor.keySize, 0, cursor.valueSize);
      crc = updateCrc32c(crc, row);
    }
  }
  return crc;
}
