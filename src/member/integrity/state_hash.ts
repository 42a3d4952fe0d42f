/**
 * Maintenance.Hash: one checksum over everything a member stores, as etcd computes it over its database: CRC-32C of each
 * bucket's name followed by its keys and values, buckets and keys in byte order. What changes without any request
 * (consistent index, term, storage version) is left out. A compaction in progress counts as complete.
 */
import { utf8Text } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import type { Membership } from "../../cluster/membership/mod.ts";
import { RevisionCursor, VALUE_WINDOW_ROWS, VALUE_WINDOW_SIZE, ValueWindow } from "../../state/mvcc/mod.ts";
import type { ConfState } from "../../cluster/raft/mod.ts";
import { BUCKETS, captureState, KeyBucket, LeaseRows, otherBuckets } from "../database/mod.ts";
import { jobOf, type Steps } from "../../base/steps.ts";
import type { Core } from "../core/mod.ts";

export interface HashedState {
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  readonly confState: ConfState;
}

/** Gets a checksum over everything stored, with the revision that it was taken at. Undefined: a value could not be read. */
export type HashSettle = (hash: number | undefined, revision: number) => void;

/** Hashes the next whole state in the background. */
export function hashWhole({ replica, raft, statistics, runJob, nowMs }: Core, settle: HashSettle): void {
  const startMs = nowMs();
  replica.whenWhole(() => {
    const { keyspace, membership } = replica;
    const { revision } = keyspace.store;
    if (keyspace.store.damagedCount > 0) return settle(undefined, revision);
    const window = new ValueWindow(keyspace.store, "scan");
    const steps = hashState({ keyspace, membership, confState: raft.confState }, window);
    runJob(jobOf(steps, (hash) => {
      statistics.hashSeconds.observe((nowMs() - startMs) / 1000);
      const isValid = window.error === undefined;
      window.close();
      settle(isValid ? hash : undefined, revision);
    }));
  });
}

/** Values are hashed in pieces of this size. */
const PIECE_SIZE = 64 * 1024;
const KEY_SIZE_MAX = 32768;

/**
 * Returns the checksum as an unsigned 32-bit number. Values on disk are read through `window`, and the result is void if that
 * has an error afterwards. Without a window the reads block.
 */
export function* hashState(parts: HashedState, window?: ValueWindow): Steps<number> {
  const { store } = parts.keyspace;
  // Index and term are left out of the hash.
  const state = { ...captureState({ ...parts, index: 0, term: 0 }), storageVersion: "" };
  const pin = store.pin(Math.max(state.compactRevision, 1));
  const leases = new LeaseRows(state.leases);
  while (!leases.prepare(JOB_STEP_BUDGET)) yield;
  const sources = new Map(
    [KeyBucket.whole(store, state), ...otherBuckets(state, leases, state.compactRevision)]
      .map((source) => [utf8Text(source.name), source]),
  );
  const scratch = new Uint8Array(Math.max(PIECE_SIZE, KEY_SIZE_MAX));
  let crc = 0;
  let lastLoadedRow = 0;
  let left = JOB_STEP_BUDGET;
  for (const name of BUCKETS) {
    const source = sources.get(name)!;
    crc = updateCrc32c(crc, source.name);
    for (const cursor = source.open(); cursor.next();) {
      if (window !== undefined && cursor instanceof RevisionCursor && store.hasStubs && cursor.row > lastLoadedRow) {
        const rows = cursor.rowsAhead(VALUE_WINDOW_ROWS, VALUE_WINDOW_SIZE);
        lastLoadedRow = rows.at(-1)!;
        window.load(rows);
        if (window.wait !== undefined) yield window.wait;
        if (window.error !== undefined) {
          pin.release();
          return crc;
        }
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
  pin.release();
  return crc;
}
