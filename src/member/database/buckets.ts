/**
 * How the state maps to etcd's database: its buckets, their keys and their values (frozen: on
 * disk, and in Maintenance.Hash).
 *
 *   BUCKET           KEY                                                            VALUE
 *   alarm            AlarmMember, as the key                                        nothing
 *   auth             authEnabled, authRevision                                      1 byte; 8 bytes, big-endian
 *                    keelsonLogoutIndex, our only own key                           8 bytes, big-endian
 *   authRoles/Users  name                                                           authpb.Role, authpb.User
 *   cluster          clusterVersion, downgrade                                      "3.7.0", JSON
 *   key              revision (mvcc/revision_key.ts)                                KeyValue; of a tombstone only the key
 *   lease            id, 8 bytes, big-endian                                        leasepb.Lease
 *   members          id in hexadecimal                                              JSON
 *   members_removed  id in hexadecimal                                              "removed"
 *   meta             consistent_index, term, confState, storageVersion              8 bytes, 8 bytes, JSON, "3.7.0"
 *                    scheduledCompactRev, finishedCompactRev                        a revision
 *
 * A capture is taken between two entries, and copies everything that later entries change in place. Revisions are not
 * copied: a cursor reads them from the MVCC store in steps, while a pin protects them from compaction.
 */

import { EMPTY_BYTES, uint64Bytes, utf8 } from "../../base/bytes.ts";
import { encodeAlarm, type Keyspace } from "../../state/keyspace/mod.ts";
import type { LeaseSnapshot } from "../../state/lease/mod.ts";
import type { Membership } from "../../cluster/membership/mod.ts";
import { type RevisionCursor, revisionKey, type Store, type ValueLocations } from "../../state/mvcc/mod.ts";
import type { ConfState } from "../../cluster/raft/mod.ts";
import { type BoltRow, bucketOfRows, type BucketSource } from "../../storage/bolt/mod.ts";
import { LeaseRows } from "./lease_rows.ts";

/** Names of the buckets. */
export const Bucket = {
  ALARM: "alarm",
  AUTH: "auth",
  AUTH_ROLES: "authRoles",
  AUTH_USERS: "authUsers",
  CLUSTER: "cluster",
  KEY: "key",
  LEASE: "lease",
  MEMBERS: "members",
  MEMBERS_REMOVED: "members_removed",
  META: "meta",
} as const;

/** Keys of the bucket `meta`. */
export const MetaKey = {
  CONSISTENT_INDEX: "consistent_index",
  TERM: "term",
  CONF_STATE: "confState",
  STORAGE_VERSION: "storageVersion",
  SCHEDULED_COMPACT_REVISION: "scheduledCompactRev",
  FINISHED_COMPACT_REVISION: "finishedCompactRev",
} as const;

/** The buckets in the order in which etcd hashes them. */
export const BUCKETS: readonly string[] = Object.values(Bucket);

/** A point-in-time view of the replicated state, taken while no log entry is half applied. */
export interface CapturedState {
  /** The index of the last applied entry. */
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** The state includes the MVCC store's rows below this row number. */
  readonly endRow: number;
  readonly compactRevision: number;
  readonly confState: ConfState;
  /** Empty for etcd 3.5, which records no storage version. */
  readonly storageVersion: string;
  readonly leases: LeaseSnapshot;
  /** All buckets but `key`, `lease` and `meta`. */
  readonly small: readonly (readonly [name: string, rows: readonly BoltRow[]])[];
}

export interface CaptureParts {
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  readonly confState: ConfState;
  readonly index: number;
  readonly term: number;
}

/** Returns a point-in-time view of the replicated state. Call it only while no log entry is half applied. */
export function captureState({ keyspace, membership, confState, index, term }: CaptureParts): CapturedState {
  const { store, lessor, alarms, auth } = keyspace;
  const { auth: authRows, authRoles, authUsers } = auth.records();
  const { members, membersRemoved, cluster } = membership.records();
  return {
    index,
    term,
    revision: store.revision,
    endRow: store.endRow,
    compactRevision: store.compactRevision,
    confState,
    storageVersion: storageVersionOf(membership.clusterVersion),
    leases: lessor.records(),
    small: [
      [Bucket.ALARM, alarms.list().map((alarm) => ({ key: encodeAlarm(alarm), value: EMPTY_BYTES }))],
      [Bucket.AUTH, rowsOf(authRows)],
      [Bucket.AUTH_ROLES, rowsOf(authRoles)],
      [Bucket.AUTH_USERS, rowsOf(authUsers)],
      [Bucket.CLUSTER, rowsOf(cluster)],
      [Bucket.MEMBERS, rowsOf(members)],
      [Bucket.MEMBERS_REMOVED, rowsOf(membersRemoved)],
    ],
  };
}

/** The `meta` bucket of a file whose revisions have been compacted up to `finishedCompactRevision` (-1: never). */
export function metaRows(state: CapturedState, finishedCompactRevision: number): BoltRow[] {
  const { index, term, confState, storageVersion, compactRevision } = state;
  const rows: BoltRow[] = [row(MetaKey.CONF_STATE, confStateJson(confState))];
  // An index of zero is omitted, because to etcd zero means that it has not read the index yet.
  if (index > 0) {
    rows.push({ key: utf8(MetaKey.CONSISTENT_INDEX), value: uint64Bytes(index) });
    rows.push({ key: utf8(MetaKey.TERM), value: uint64Bytes(term) });
  }
  if (storageVersion !== "") rows.push(row(MetaKey.STORAGE_VERSION, storageVersion));
  // Revision 0 can be compacted too. That removes nothing, but shows in HashKV, and a second attempt fails.
  if (compactRevision >= 0) {
    rows.push({ key: utf8(MetaKey.SCHEDULED_COMPACT_REVISION), value: revisionKey(compactRevision) });
  }
  if (finishedCompactRevision >= 0) {
    rows.push({ key: utf8(MetaKey.FINISHED_COMPACT_REVISION), value: revisionKey(finishedCompactRevision) });
  }
  return rows;
}

/** Returns all buckets except `key`. Each is written whole if it has changed. `leases.prepare` must have finished. */
export function otherBuckets(
  state: CapturedState,
  leases: LeaseRows,
  finishedCompactRevision: number,
): BucketSource[] {
  return [
    ...state.small.map(([name, rows]) => bucketOfRows(utf8(name), rows)),
    { name: utf8(Bucket.LEASE), version: state.leases, open: () => leases.open() },
    bucketOfRows(utf8(Bucket.META), metaRows(state, finishedCompactRevision)),
  ];
}

/** The `key` bucket of a captured state: either all uncompacted revisions, or only those that a file lacks. */
export class KeyBucket implements BucketSource {
  readonly name = utf8(Bucket.KEY);
  readonly #open: () => RevisionCursor;
  #cursor: RevisionCursor | undefined;

  private constructor(open: () => RevisionCursor) {
    this.#open = open;
  }

  /** Returns all revisions that the state's compaction keeps. The caller must pin the state's compact revision. */
  static whole(store: Store, { endRow, compactRevision }: CapturedState): KeyBucket {
    return new KeyBucket(() => store.openRevisions(0, endRow, compactRevision));
  }

  /**
   * Returns all revisions after `afterRevision`, including compacted ones, because loading the file repeats the
   * compaction and needs them. The caller must keep these revisions in the store.
   */
  static behind(afterRevision: number, store: Store, { endRow }: CapturedState): KeyBucket {
    return new KeyBucket(() => store.openRevisions(afterRevision, endRow, 0));
  }

  open(): RevisionCursor {
    return this.#cursor = this.#open();
  }

  /** Loads the evicted values of the next rows. The caller must call `release` when it is done. */
  prepare(size: number): Promise<void> | undefined {
    return this.#cursor!.prepare(size);
  }

  /** Releases the values that `prepare` has loaded. */
  release(): void {
    this.#cursor?.release();
  }

  /** The positions of the rows in the file, once the bucket has been written. */
  get locations(): ValueLocations {
    return this.#cursor!.locations;
  }

  /**
   * The total size of the rows read since the last `open`. Like `Store.storedSize`, it counts each row's key, value and
   * bbolt element header.
   */
  get passedSize(): number {
    return this.#cursor?.passedSize ?? 0;
  }
}

/** Derives the storage version from the cluster version. It is empty for 3.5 and earlier, which record none. */
export function storageVersionOf(clusterVersion: string): string {
  const [major, minor] = clusterVersion.split(".").map(Number);
  return major > 3 || (major === 3 && minor >= 6) ? `${major}.${minor}.0` : "";
}

/** The same list gives the same rows, by which a checkpoint sees that their bucket has not changed. */
const knownRows = new WeakMap<object, readonly BoltRow[]>();

function rowsOf(pairs: Iterable<readonly [Uint8Array, Uint8Array]>): readonly BoltRow[] {
  if (!knownRows.has(pairs)) knownRows.set(pairs, [...pairs].map(([key, value]) => ({ key, value })));
  return knownRows.get(pairs)!;
}

function row(key: string, value: string): BoltRow {
  return { key: utf8(key), value: utf8(value) };
}

/** Builds the JSON by hand, because JSON.stringify cannot write 64-bit IDs. */
function confStateJson({ voters, learners, votersOutgoing, learnersNext, autoLeave }: ConfState): string {
  const parts: string[] = [];
  const lists = { voters, learners, voters_outgoing: votersOutgoing, learners_next: learnersNext };
  for (const [name, ids] of Object.entries(lists)) if (ids.length > 0) parts.push(`"${name}":[${ids.join(",")}]`);
  parts.push(`"auto_leave":${autoLeave}`);
  return `{${parts.join(",")}}`;
}
