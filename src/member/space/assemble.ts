/** Assembles compaction, the limits on writes by free disk space and memory, and the monitoring of the quota. */

import type { Common } from "../common/mod.ts";
import { startAutoCompaction } from "./auto_compaction.ts";
import { Capacity, type CapacityLinks } from "./capacity.ts";
import { CompactionQueue, type CompactionQueueParts } from "./compaction_queue.ts";
import { SpaceAlarm } from "./space_alarm.ts";
import { SpaceMonitor } from "./space_monitor.ts";

export type SpaceLinks = CapacityLinks & Pick<CompactionQueueParts, "databaseSizes">;

export interface SpaceSubsystem {
  readonly alarm: SpaceAlarm;
  readonly monitor: SpaceMonitor;
  readonly compactions: CompactionQueue;
  readonly startAutoCompaction: () => void;
  readonly capacity: Capacity;
}

export function assembleSpace(common: Common, links: SpaceLinks): SpaceSubsystem {
  const { compactionRetention, compactionBatchLimit, compactionSleepMs, quotaAlarmAutoDisarm = false } = common.options;
  const alarm = new SpaceAlarm(common);
  const compacting = { ...common, ...links, revision: () => common.keyspace.store.revision };
  return {
    alarm,
    monitor: new SpaceMonitor({ ...common, alarm, quotaAlarmAutoDisarm }),
    compactions: new CompactionQueue({ ...common, ...links, compactionBatchLimit, compactionSleepMs }),
    startAutoCompaction: () => compactionRetention && startAutoCompaction(compactionRetention, compacting),
    capacity: new Capacity(common, links),
  };
}
