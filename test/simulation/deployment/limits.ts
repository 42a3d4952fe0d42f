/**
 * A deployment is about a thousandth of its real size: a quota of megabytes, segments and slabs of kilobytes. The sources'
 * absolute sizes shrink with it, and so do their longest waits. Ratios stay as they are.
 */

import type { SourceChange } from "../os/mod.ts";

const KIB = 1024;

/** By folder. A constant that is not found stays unnoticed, so limits.test.ts looks for each. */
export const LIMITS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  "src/storage/": {
    SEGMENT_SIZE: 64_000,
    WAL_BUFFER_SIZE: 16 * KIB,
    WAL_READ_BLOCK_SIZE: 32 * KIB,
    COPY_BLOCK_SIZE: 32 * KIB,
    SCAN_BLOCK_SIZE: 32 * KIB,
    SEAL_BLOCK_SIZE: 64 * KIB,
    BLOCK_SIZE: 64 * KIB,
    BOLT_READ_SIZE: 64 * KIB,
    BOLT_SCAN_STEP_SIZE: 16 * KIB,
    BOLT_WRITE_SIZE: 128 * KIB,
    UNCHECKED_SIZE_MAX: KIB,
  },
  "src/state/mvcc/": { HISTORY_CHUNK_ROWS: 256, OUTDATED_SIZE_MAX: 32 * KIB },
  "src/member/": {
    RESERVE_SIZE: 300_000,
    RUNTIME_SIZE: 250_000,
    SWEEP_GROWTH_SIZE: 8 * KIB,
    ALLOWANCE_SIZE: 4 * KIB,
    BACKLOG_SIZE: 256 * KIB,
    COMMITTED_SIZE_MAX: 64 * KIB,
    BACK_PRESSURE_FREE_SIZE: 32 * KIB,
    LOG_SIZE: 64 * KIB,
    DEAD_SIZE_MIN: 64 * KIB,
    INDEXED_SIZE_MIN: 256 * KIB,
    OFFLINE_CACHE_SIZE: 32 * KIB,
    SPILL_SIZE: 64 * KIB,
    SPILL_WRITE_SIZE: 32 * KIB,
    CATCH_UP_SNAPSHOT_SIZE_MIN: 100_000,
    CATCH_UP_SIZE: 256 * KIB,
    SCRUB_READ_SIZE: 64 * KIB,
    SERIES_HOUR_COUNT: 8,
    SERIES_DAY_COUNT: 8,
  },
  "src/replication/": { APPEND_SIZE: 4 * KIB, ENTRY_MEMORY_SIZE: 16 },
  "src/base/": {
    SLAB_SIZE: 16 * KIB,
    FILE_READ_SIZE: 64 * KIB,
    BACKUP_RETRY_MS_MAX: 4000,
    SHORT_RETENTION_GRACE_MS: 20_000,
  },
  "src/cluster/raft/": { RAFT_MESSAGE_SIZE_MAX: 32 * KIB },
  "src/cluster/autopilot/": { UNSTARTED_REMOVAL_MS: 20_000 },
  // In proportion to the heartbeat interval. Reports take most of a seed's CPU time.
  "src/server/autopilot/": { BUSY_PAUSE_MS: 375 },
  "src/backup/": {
    CHUNK_SIZE: 32 * KIB,
    PIECE_SIZE: 64 * KIB,
    READ_SIZE: 64 * KIB,
    CHECK_MS: 10_000,
    SURVEY_MS: 20_000,
    BASE_PAUSE_MS: 10_000,
    TAKEOVER_MS: 20_000,
  },
  "src/transport/admission/": {
    BUFFERED_BYTES_MIN: 1_000_000,
    UNSEEN_SIZE: 32 * KIB,
    CLIENT_METRICS_SIZE_MIN: 64 * KIB,
  },
  "src/transport/rpc/": { HTTP2_HELD_SIZE_MAX: 16 * KIB },
  "src/cli/": { SNAPSHOT_WRITE_SIZE: 64 * KIB },
};

export const withDeploymentLimits: SourceChange = (text, file) => {
  const limits = Object.entries(LIMITS).find(([folder]) => file.startsWith(folder))?.[1] ?? {};
  return text.replace(
    /^((?:export )?const ([A-Z_]+)(?:: number)? = )[^;]+;$/gm,
    (line, start, name) => name in limits ? `${start}${limits[name]};` : line,
  );
};
