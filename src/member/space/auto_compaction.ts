/**
 * Automatic compaction, as in etcd: the leader proposes an ordinary compaction, either to the revision of some time ago
 * or to a number of revisions back.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { formatDuration } from "../../base/text/duration.ts";
import { CompactionRequestSchema } from "../../gen/etcdserverpb/kv_pb.ts";
import type { LogFields } from "../../io/log.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { Common, CompactionRetention } from "../common/mod.ts";

export interface AutoCompactionParts extends Pick<Common, "tasks" | "log" | "isLeader" | "propose"> {
  /** The store's revision. */
  readonly revision: () => number;
  /**
   * Returns the newest revision since which the member has run for `ageMs`, or 0 if there is none. The revision may date
   * from before this process started.
   */
  readonly revisionBefore: (ageMs: number) => number;
}

/** What a mode of retention compacts, and when. */
interface Policy {
  /** The minimum time between two successful compactions. */
  readonly intervalMs: number;
  /** The time between two checks, each of which is also a chance to retry a failed compaction. */
  readonly checkMs: number;
  readonly fields: LogFields;
  /** Returns the revision to compact to; 0 or less if there is none. */
  readonly target: () => number;
  /** Called at the start and after each check. */
  readonly sample?: () => void;
}

const HOUR_MS = 3_600_000;
const SAMPLES_PER_INTERVAL = 10;
const REVISION_INTERVAL_MS = 5 * 60_000;

export function startAutoCompaction(retention: CompactionRetention, parts: AutoCompactionParts): void {
  const { tasks, isLeader } = parts;
  const { intervalMs, checkMs, fields, target, sample } = retention.mode === "periodic"
    ? periodicPolicy(retention.periodMs, parts)
    : revisionPolicy(retention.revisions, parts);
  let last = { revision: 0, atMs: -Infinity };
  const wait = (): void => {
    sample?.();
    tasks.after(checkMs, check);
  };
  const check = (): void => {
    const revision = isLeader() && tasks.monotonicMs() - last.atMs >= intervalMs ? target() : 0;
    if (revision <= 0 || revision === last.revision) return wait();
    compact(parts, retention.mode, revision, fields, checkMs, (isDone) => {
      if (isDone) last = { revision, atMs: tasks.monotonicMs() };
      wait();
    });
  };
  wait();
}

/**
 * Keeps the history of a retention period. Once per interval (the period, but at most an hour), it compacts the store
 * to the revision of one period ago. To know that revision, it samples the store's revision ten times per interval.
 * Until the samples cover a whole period, it asks `revisionBefore` instead.
 */
function periodicPolicy(periodMs: number, { tasks, revision, revisionBefore }: AutoCompactionParts): Policy {
  const intervalMs = Math.min(periodMs, HOUR_MS);
  const startMs = tasks.monotonicMs();
  const samples: number[] = [];
  const samplesMax = Math.floor(periodMs / intervalMs * SAMPLES_PER_INTERVAL) + 1;
  return {
    intervalMs,
    checkMs: intervalMs / SAMPLES_PER_INTERVAL,
    fields: { "compact-period": formatDuration(periodMs) },
    target: () => tasks.monotonicMs() - startMs < periodMs ? revisionBefore(periodMs) : samples[0],
    sample() {
      if (samples.push(revision()) > samplesMax) samples.shift();
    },
  };
}

/** Keeps a fixed number of revisions, and compacts at every check. */
function revisionPolicy(revisions: number, { revision }: AutoCompactionParts): Policy {
  const fields = { "revision-compaction-retention": revisions };
  return { intervalMs: 0, checkMs: REVISION_INTERVAL_MS, fields, target: () => revision() - revisions };
}

/** Proposes a compaction and logs it. A revision that is already compacted counts as a success. */
export function compact(
  { tasks, log, propose }: Pick<Common, "tasks" | "log" | "propose">,
  mode: "periodic" | "revision" | "quota",
  revision: number,
  fields: LogFields,
  retryMs: number,
  onDone: (isDone: boolean) => void,
): void {
  log.info(`starting auto ${mode} compaction`, { revision, ...fields });
  const startMs = tasks.monotonicMs();
  const request = create(CompactionRequestSchema, { revision: BigInt(revision) });
  propose(RaftOperation.COMPACTION, toBinary(CompactionRequestSchema, request), (outcome, memberError) => {
    const error = memberError ?? outcome?.error;
    const isDone = error === undefined || error === "compacted";
    if (isDone) {
      const took = formatDuration(tasks.monotonicMs() - startMs);
      log.info(`completed auto ${mode} compaction`, { revision, ...fields, took });
    } else {
      const interval = formatDuration(retryMs);
      log.warn(`failed auto ${mode} compaction`, { revision, ...fields, "retry-interval": interval, error });
    }
    onDone(isDone);
  });
}
