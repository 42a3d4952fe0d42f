/** Reports a member's capacity in the server log and as conditions. */

import { formatSize } from "../../base/text/size.ts";
import { type Condition, conditionOf, statusErrorsOf } from "../../base/conditions/condition.ts";
import type { Logger } from "../../io/log.ts";
import { type CapacityState, Level } from "./capacity_model.ts";
import { type Ledger, neededCapacity } from "../database/mod.ts";
import { type MemberError, type MemorySizes, unevictableSizeMax } from "../common/mod.ts";

export type Refusal = Extract<MemberError, "disk_full" | "memory_full" | "no_quorum_space" | "too_many_requests">;

export interface CapacityView extends CapacityState {
  readonly sizes: { readonly file: Ledger; readonly memory: MemorySizes };
  /** The error that this member's clients get for a put after waiting; undefined if puts are accepted. */
  readonly refusal: Refusal | undefined;
  /** Whether the member drops its leader's puts, and so all later entries. Its clients are sent to other members. */
  readonly isFallingBehind: boolean;
}

const CODES = {
  disk_full: "DISK_FULL",
  memory_full: "MEMORY_FULL",
  no_quorum_space: "NO_QUORUM_SPACE",
  too_many_requests: "BACKLOG_FULL",
} as const;

export function capacityConditions({ disk, memory, sizes, refusal, isFallingBehind }: CapacityView): Condition[] {
  const { capacity, keptSize, size, heldSize, indexSize } = sizes.file;
  const neededBytes = Math.ceil(neededCapacity(sizes.file));
  const freeBytes = Math.max(0, capacity - size - heldSize - indexSize);
  const ofDisk = { availableBytes: capacity, neededBytes, freeBytes, ...keptSize > 0 && { keptBytes: keptSize } };
  const ofMemory = {
    usedBytes: sizes.memory.unevictableSize,
    limitBytes: Math.floor(unevictableSizeMax(sizes.memory)),
  };
  const facts = refusal === "disk_full" ? ofDisk : refusal === "memory_full" ? ofMemory : {};
  // Report only FALLING_BEHIND for a member that is behind: the other conditions advise deleting or compacting, which
  // would mislead.
  if (isFallingBehind) return [conditionOf("FALLING_BEHIND", { ...facts, shortage: refusal && CODES[refusal] })];
  return [
    ...refusal === undefined ? [] : [conditionOf(CODES[refusal], facts)],
    ...disk >= Level.LOW && refusal !== "disk_full" ? [conditionOf("DISK_LOW", ofDisk)] : [],
    ...memory >= Level.LOW && refusal !== "memory_full" ? [conditionOf("MEMORY_LOW", ofMemory)] : [],
  ];
}

export function logChanges(log: Logger, before: CapacityView, now: CapacityView): void {
  const { disk, memory, sizes, refusal, isFallingBehind } = now;
  if (disk >= Level.LOW !== before.disk >= Level.LOW) {
    const fields = { "available": formatSize(sizes.file.capacity), "needed": formatSize(neededCapacity(sizes.file)) };
    const advice = conditionOf("DISK_LOW").remedy;
    if (disk === Level.OK) log.info("the disk has enough space for the database again");
    else log.warn("disk space is low for the database; puts are refused when it runs out", { ...fields, advice });
  }
  if (Math.min(memory, Level.FULL) !== Math.min(before.memory, Level.FULL)) {
    const fields = {
      "unevictable-size": formatSize(sizes.memory.unevictableSize),
      "unevictable-limit": formatSize(unevictableSizeMax(sizes.memory)),
      "memory-limit": formatSize(sizes.memory.limit),
    };
    const { remedy } = conditionOf("MEMORY_LOW");
    if (memory >= Level.FULL) log.error(`keys and history have filled this member's memory; ${remedy}`, fields);
    else if (memory < before.memory) log.info("this member has free memory again", fields);
    else log.warn(`keys and history are close to filling this member's memory; ${remedy}`, fields);
  }
  if (refusal === before.refusal && isFallingBehind === before.isFallingBehind) return;
  if (refusal === undefined) return log.info("this member accepts writes again");
  const [why] = capacityConditions(now);
  log.warn("this member accepts no puts", { "reason": statusErrorsOf([why])[0], "advice": why.remedy });
}
