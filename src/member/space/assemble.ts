/** Assembles compaction and the monitoring of the quota. */

import type { Core } from "../core/mod.ts";
import { type AutoCompaction, autoCompaction } from "./auto_compaction.ts";
import { CompactionQueue, type CompactionQueueParts } from "./compaction_queue.ts";
import { QuotaCompaction } from "./quota_compaction.ts";
import { SpaceAlarm } from "./space_alarm.ts";
import { SpaceMonitor } from "./space_monitor.ts";

export type SpaceLinks = Pick<CompactionQueueParts, "databaseSizes" | "onAwaited">;

export interface SpaceSubsystem {
  readonly alarm: SpaceAlarm;
  readonly monitor: SpaceMonitor;
  readonly compactions: CompactionQueue;
  readonly autoCompaction: AutoCompaction | undefined;
  readonly quotaCompaction: QuotaCompaction | undefined;
}

export function assembleSpace(core: Core, links: SpaceLinks): SpaceSubsystem {
  const { compactionRetention, compactionBatchLimit, compactionSleepMs, quotaAlarmAutoDisarm = false } = core.options;
  const alarm = new SpaceAlarm(core);
  const compacting = { ...core, revision: () => core.keyspace.store.revision };
  return {
    alarm,
    monitor: new SpaceMonitor({ ...core, alarm, quotaAlarmAutoDisarm }),
    compactions: new CompactionQueue({ ...core, ...links, compactionBatchLimit, compactionSleepMs }),
    autoCompaction: compactionRetention && autoCompaction(compactionRetention, compacting),
    quotaCompaction: core.options.quotaAutoCompaction ? new QuotaCompaction(compacting) : undefined,
  };
}
