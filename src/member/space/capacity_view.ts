/** A member's capacity as people see it: in its log, and among the errors of its status. */

import { assert } from "../../base/assert.ts";
import { formatSize } from "../../base/text/size.ts";
import { CAPACITY_TEXTS, type CapacityText } from "../../base/capacity_texts.ts";
import type { Logger } from "../../io/log.ts";
import {
  type CapacityState,
  type FileSizes,
  Level,
  type MemberError,
  type MemorySizes,
  neededCapacity,
  unevictableSizeMax,
} from "../core/mod.ts";

export type Refusal = Extract<MemberError, "disk_full" | "memory_full" | "no_quorum_space" | "too_many_requests">;

export interface CapacityView extends CapacityState {
  readonly sizes: { readonly file: FileSizes; readonly memory: MemorySizes };
  /** What this member's clients get for a put, once they have waited. */
  readonly refusal: Refusal | undefined;
  /** It takes no puts from its leader, and so nothing that follows them. It sends its clients to other members. */
  readonly isBehind: boolean;
}

export function capacityErrors({ disk, memory, sizes, refusal, isBehind }: CapacityView): string[] {
  const errors: string[] = [];
  const add = ({ text }: CapacityText, detail?: string) => errors.push(detail ? `${text}: ${detail}` : text);
  // Advice to delete or compact would mislead for a member that is behind.
  const refused = (cause: Refusal) => refusal === cause ? CAPACITY_TEXTS[isBehind ? "behind" : cause] : undefined;
  if (disk >= Level.LOW && (!isBehind || refusal === "disk_full")) {
    const [has, needs] = [sizes.file.capacity, neededCapacity(sizes.file)].map((size) => formatSize(Math.ceil(size)));
    add(refused("disk_full") ?? CAPACITY_TEXTS.disk_low, `the database has ${has} and needs ${needs}`);
  }
  if (memory >= Level.LOW && (!isBehind || refusal === "memory_full")) {
    const [used, limit] = [sizes.memory.unevictableSize, unevictableSizeMax(sizes.memory)].map(formatSize);
    add(
      refused("memory_full") ?? CAPACITY_TEXTS.memory_low,
      `keys and history take ${used} of ${limit}`,
    );
  }
  if (refusal === "no_quorum_space" || refusal === "too_many_requests") add(CAPACITY_TEXTS[refusal]);
  return errors;
}

export function logChanges(log: Logger, before: CapacityView, now: CapacityView): void {
  const { disk, memory, sizes, refusal, isBehind } = now;
  if (disk >= Level.LOW !== before.disk >= Level.LOW) {
    const fields = { "available": formatSize(sizes.file.capacity), "needed": formatSize(neededCapacity(sizes.file)) };
    const advice = CAPACITY_TEXTS.disk_low.remedy;
    if (disk === Level.OK) log.info("the disk has enough space for the database again");
    else log.warn("disk space is low for the database; puts are refused when it runs out", { ...fields, advice });
  }
  if (Math.min(memory, Level.FULL) !== Math.min(before.memory, Level.FULL)) {
    const fields = {
      "unevictable-size": formatSize(sizes.memory.unevictableSize),
      "unevictable-limit": formatSize(unevictableSizeMax(sizes.memory)),
      "memory-limit": formatSize(sizes.memory.limit),
    };
    const { remedy } = CAPACITY_TEXTS.memory_low;
    if (memory >= Level.FULL) log.error(`keys and history have filled this member's memory; ${remedy}`, fields);
    else if (memory < before.memory) log.info("this member has free memory again", fields);
    else log.warn(`keys and history are close to filling this member's memory; ${remedy}`, fields);
  }
  if (refusal === before.refusal && isBehind === before.isBehind) return;
  if (refusal === undefined) return log.info("this member accepts writes again");
  assert(capacityErrors(now).length > 0, "a member that refuses puts says why in its status");
  const { text, remedy } = CAPACITY_TEXTS[isBehind ? "behind" : refusal];
  log.warn("this member accepts no puts", { "reason": text, "advice": remedy });
}
