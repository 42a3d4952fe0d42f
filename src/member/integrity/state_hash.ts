/**
 * Maintenance.Hash: one checksum over everything a member stores, as etcd computes it over its database: CRC-32C of
 * each bucket's name followed by its keys and values, buckets and keys in byte order. What changes without any request
 * (consistent index, term, storage version) is left out. A compaction in progress counts as complete.
 */
import { utf8Text } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { BOLT_KEY_SIZE_MAX, JOB_STEP_BUDGET } from "../../base/limits.ts";
import { RevisionCursor } from "../../state/mvcc/mod.ts";
import { BUCKETS, captureState, KeyBucket, LeaseRows, otherBuckets } from "../database/mod.ts";
import { jobOf, type Steps } from "../../base/steps.ts";
import type { Common } from "../common/mod.ts";

export type HashedState = Omit<Parameters<typeof captureState>[0], "index" | "term">;

/** Receives the checksum of all stored data and its revision. The hash is undefined if a value was unreadable. */
export type HashSettle = (hash: number | undefined, revision: number) => void;

/** Hashes the state in the background, as soon as no entry is half applied. */
export function hashWhole({ replica, raft, statistics, runJob, nowMs }: Common, settle: HashSettle): void {
  const startMs = nowMs();
  replica.whenWhole(() => {
    const { keyspace, membership } = replica;
    const { revision } = keyspace.store;
    if (keyspace.store.damagedCount > 0) return settle(undefined, revision);
    runJob(jobOf(hashState({ keyspace, membership, confState: raft.confState }, "waiting"), (hash) => {
      statistics.hashSeconds.observe((nowMs() - startMs) / 1000);
      settle(hash, revision);
    }));
  });
}

/** Values are hashed in pieces of this size. */
const PIECE_SIZE = 64 * 1024;

/**
 * Returns the checksum as an unsigned 32-bit number. `reads` says whether it yields ("waiting") or blocks while values
 * are read from disk. With "waiting", it returns undefined if a value is unreadable.
 */
export function* hashState(parts: HashedState, reads: "waiting" | "blocking" = "blocking"): Steps<number | undefined> {
  const { store } = parts.keyspace;
  // Index and term are left out of the hash.
  const state = { ...captureState({ ...parts, index: 0, term: 0 }), storageVersion: "" };
  const pin = store.pin(Math.max(state.compactRevision, 1));
  const leases = new LeaseRows(state.leases);
  while (!leases.prepare(JOB_STEP_BUDGET)) yield;
  const keys = KeyBucket.whole(store, state);
  const sources = [keys, ...otherBuckets(state, leases, state.compactRevision)];
  const scratch = new Uint8Array(Math.max(PIECE_SIZE, BOLT_KEY_SIZE_MAX));
  let crc = 0;
  let left = JOB_STEP_BUDGET;
  try {
    for (const name of BUCKETS) {
      const source = sources.find((source) => utf8Text(source.name) === name)!;
      crc = updateCrc32c(crc, source.name);
      for (const cursor = source.open(); cursor.next();) {
        if (reads === "waiting" && cursor instanceof RevisionCursor) {
          for (let wait = cursor.prepare(0); wait !== undefined; wait = cursor.prepare(0)) yield wait;
          if (cursor.error !== undefined) return undefined;
        }
        cursor.copyKey(scratch, 0);
        crc = updateCrc32c(crc, scratch, 0, cursor.keySize);
        for (let start = 0; start < cursor.valueSize; start += PIECE_SIZE) {
          const end = Math.min(start + PIECE_SIZE, cursor.valueSize);
          cursor.copyValue(scratch, 0, start, end);
          crc = updateCrc32c(crc, scratch, 0, end - start);
          left -= 4 + (end - start) / 256;
          if (left > 0) continue;
          yield;
          left = JOB_STEP_BUDGET;
        }
      }
    }
    return crc;
  } finally {
    keys.release();
    pin.release();
  }
}
