/** What a member says of its capacity among the errors of its Status response. Details may follow a text, after a colon. */

export interface CapacityText {
  /** Frozen: the commands of other releases recognize it. */
  readonly text: string;
  readonly remedy: string;
  /** Only where puts are refused: the cause, for a summary. */
  readonly cause?: string;
}

const DISK_REMEDY = "enlarge the volume of the data directory, or delete keys and compact";
const MEMORY_REMEDY = "compact the history, delete keys, or raise the memory limit";

export const CAPACITY_TEXTS = {
  disk_full: { text: "keelson: disk space is low, and puts are refused", remedy: DISK_REMEDY, cause: "full disk" },
  disk_low: { text: "keelson: disk space is low", remedy: DISK_REMEDY },
  memory_full: { text: "keelson: memory is low, and puts are refused", remedy: MEMORY_REMEDY, cause: "full memory" },
  memory_low: { text: "keelson: memory is low", remedy: MEMORY_REMEDY },
  no_quorum_space: {
    text: "keelson: puts are refused, because no quorum of members has space",
    remedy: "follow the advice for the members whose disk or memory is full, and start those that are down",
    cause: "puts refused",
  },
  too_many_requests: {
    text: "keelson: puts are refused, because too many writes wait in memory for a checkpoint or a quorum",
    remedy: "check the free space and the speed of the members' disks",
    cause: "backlog of writes",
  },
  behind: {
    text: "keelson: puts are refused, and this member is falling behind for lack of space",
    remedy: "enlarge the volume or raise the memory limit of this member: deletes do not reach it before that",
    cause: "no space",
  },
} as const satisfies Record<string, CapacityText>;

/** Undefined for an error that is not about capacity. */
export function capacityTextOf(error: string): CapacityText | undefined {
  return Object.values(CAPACITY_TEXTS).find(({ text }) => error === text || error.startsWith(`${text}:`));
}
