/**
 * Simulated members have a few dozen keys and work with the smallest limits, as they have small segments and slabs: else no
 * entry would ever take a second step, no answer would be left in the store until it is sent, and hardly any follower
 * would need a snapshot; nor would anything meet the bounds of what is written or delivered at once, where two faults hid.
 * The sources name each limit once, as a constant; what replaces it here is seen by whatever is imported within
 * `withSmallLimits`.
 */

import { globSync } from "node:fs";
import { withChangedSources } from "../harness/changed_sources.ts";
import { type Change, ROOT, sourceOf, withChanges } from "./mutants/change.ts";

const LIMITS: Readonly<Record<string, number>> = {
  JOB_STEP_BUDGET: 2,
  // The smallest transactions still run straight through.
  TXN_STEP_OPERATIONS: 10,
  RESPONSE_COPY_SIZE_MAX: 30,
  // Two small entries, so that a follower may acknowledge a part of what it lacks.
  RAFT_MESSAGE_SIZE_MAX: 100,
  RAFT_INFLIGHT_MESSAGES_MAX: 16,
  LOG_COMPACTION_SLACK: 10,
  // Followers catch up from the WAL once the database has grown, and by a snapshot before that.
  CATCH_UP_SNAPSHOT_SIZE_MIN: 50_000,
  CATCH_UP_SIZE: 16 * 1024,
  CATCH_UP_IDLE_TICKS: 5,
  CATCH_UP_PAUSE_MS: 3000,
  LOG_SPAN_SIZE: 512,
  OLDER_INFLIGHT_SIZE_MAX: 1024,
  WAL_READ_BLOCK_SIZE: 2048,
  UNAPPLIED_ENTRIES_MAX: 30,
  HISTORY_CHUNK_ROWS: 256,
  STATE_JUDGEMENT_PAUSE_MS: 500,
  // Whoever is cut off in the midst of a question is asked again before a world ends.
  PEER_REPAIR_MS_MAX: 8000,
  INDEX_NODE_KEYS: 4,
  BACK_PRESSURE_FREE_SIZE: 300,
  BACK_PRESSURE_STALL_MS: 50,
  REWRITE_STRETCH_MS: 2,
  INDEXED_SIZE_MIN: 500,
  INDEX_PAYLOAD_SIZE: 128,
  // Stubs are larger than most values here.
  INDEX_SHARE_MAX: 2,
  INDEX_RETRY_MS: 1000,
  LEASES_PER_STEP: 2,
  LEASE_KEYS_PER_STEP: 2,
  RELAY_RESPONSES_SIZE_MAX: 256,
  RELAY_RESPONSE_WINDOW_SIZE: 4096,
  RELAY_NARROW_WINDOW_SIZE: 1024,
  RELAY_REQUEST_WINDOW_SIZE: 128,
  RELAY_SLICE_SIZE: 128,
  RELAY_WAITING_LANES_MAX: 1,
  RELAY_PIECES_SIZE: 600,
  RELAY_SHARED_SIZE_MIN: 64,
  EVICTABLE_SIZE_MIN: 4,
  VALUE_WINDOW_SIZE: 100,
  VALUE_WINDOW_ROWS: 3,
  PREFETCHED_SIZE_MAX: 200,
  WATCH_LOADED_SIZE_MAX: 400,
  WAL_WRITE_SIZE_MAX: 600,
  STAGED_APPEND_SIZE_MIN: 40,
  // The backlog of a stalled WAL has several pieces.
  APPEND_SIZE: 400,
  ENTRY_MEMORY_SIZE: 16,
  WATCH_BLOCK_SIZE_MAX: 256,
  WATCH_SUSPENSION_MS: 200,
  WATCH_FOUND_MAX: 2,
  WATCH_BUFFERED_EVENT_SIZE_MIN: 8,
  WATCH_EVENT_BUFFER_SIZE: 4096,
  POOLED_SIZE_MIN: 8,
  WATCH_GATHERED_ROWS_MAX: 4,
  // Each seed starts dozens of members and opens hundreds of connections, so large buffers would cost it much time.
  HTTP1_BUFFER_SIZE: 4096,
  SERIES_HOUR_COUNT: 8,
  SERIES_DAY_COUNT: 8,
  WAL_BUFFER_SIZE: 16 * 1024,
  BOLT_WRITE_SIZE: 128 * 1024,
  STAGED_PAGES_SIZE_MIN: 0,
  STAGED_HASH_SIZE_MIN: 0,
  STAGED_BATCH_SIZE_MIN: 100,
  // Some steps of a hash overflow their batch.
  CHECKSUM_MEMORY_SIZE: 320,
};

const NAMES = Object.keys(LIMITS);
const DECLARATION = new RegExp(`^((?:export )?const (${NAMES.join("|")}) = )[^;]+;$`, "gm");

export function isSmallLimit(declaration: string): boolean {
  return declaration.search(DECLARATION) >= 0;
}

/** Returns a source with the small limits in place of those that it declares. */
export function withSmallLimitsIn(text: string): string {
  return text.replace(DECLARATION, (_, declaration, name) => `${declaration}${LIMITS[name]};`);
}

/** `changes` are applied to the sources first. */
export async function withSmallLimits<Module>(
  changes: readonly Change[],
  load: () => Promise<Module>,
): Promise<Module> {
  const missing = new Set(NAMES);
  const shrink = (file: string) => (text: string): string => {
    const changed = withChanges(text, file, changes);
    for (const [, , name] of changed.matchAll(DECLARATION)) missing.delete(name);
    return withSmallLimitsIn(changed);
  };
  const declaring = globSync("src/**/*.ts", { cwd: ROOT }).filter((file) => isSmallLimit(sourceOf(file)));
  const files = [...declaring, ...changes.map(({ file }) => file)];
  const module = await withChangedSources(new Map(files.map((file) => [file, shrink(file)])), load);
  if (missing.size > 0) throw new Error(`no source declares ${[...missing].join(", ")}`);
  return module;
}
