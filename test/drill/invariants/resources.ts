/** Invariant 5: memory, the database file, the disk and descriptors stay within what docs/sizing.md says. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { megabytes } from "../../robustness/context.ts";
import type { Life } from "../life.ts";
import { retainedSizeOf } from "../setup.ts";
import { memorySizeOf } from "../site/flags.ts";
import type { Machine } from "../site/machine.ts";

export const DATABASE_PATH = "member/snap/db";
const INTERVAL_MS = 500;
/** The workload has about 30 connections to a member. */
const DESCRIPTORS_MAX = 300;
/** While the retained data is below this share of the quota, the database file must stay below the quota. */
const FILE_RULE_FILL_MAX = 0.75;

export interface Usage {
  /** Anonymous memory: the rest is page cache that the kernel can reclaim. */
  readonly memorySize: number;
  readonly descriptorCount: number;
  readonly fileSize: number;
}

/** Undefined while the member has no process or no database. */
export function usageOf({ pod, disk }: Machine): Usage | undefined {
  try {
    const anonymous = /^RssAnon:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pod?.runningPid}/status`, "utf8"));
    return {
      memorySize: Number(anonymous?.[1] ?? 0) * 1024,
      descriptorCount: readdirSync(`/proc/${pod?.runningPid}/fd`).length,
      fileSize: statSync(join(disk.data.path, DATABASE_PATH)).size,
    };
  } catch {
    return undefined;
  }
}

export function watchResources(life: Life): void {
  const timer = setInterval(() => {
    for (const machine of life.site.members) if (machine.program === "keelson") checkUsage(life, machine);
  }, INTERVAL_MS);
  life.site.context.onEnd(() => clearInterval(timer));
}

function checkUsage(life: Life, machine: Machine): void {
  const { story, setup } = life;
  const { features, quotaSize } = setup;
  const usage = usageOf(machine);
  if (usage === undefined || !machine.isRunning) return;
  const { memorySize, descriptorCount, fileSize } = usage;
  if (memorySize > memorySizeOf(setup)) {
    story.violate(5, "a member uses too much memory", `${machine.label} uses ${megabytes(memorySize)}`);
  }
  if (descriptorCount > DESCRIPTORS_MAX) {
    story.violate(5, "a member leaks descriptors", `${machine.label} has ${descriptorCount} open`);
  }
  // A guest leaves its own file behind, and sends it as a snapshot.
  if (life.hasBeenShortOfSpace || features.has("etcd member") || features.has("last release")) return;
  const retainedSize = retainedSizeOf(setup, 2);
  if (fileSize > quotaSize && retainedSize < FILE_RULE_FILL_MAX * quotaSize) {
    const text = `${machine.label} has a file of ${fileSize} bytes for at most ${retainedSize}`;
    story.violate(5, "the database file outgrows the quota", `${text}; the quota is ${quotaSize}`);
  }
  if (machine.disk.volumes.some(({ freeSize, size }) => freeSize < size / 100)) {
    story.violate(5, "a member fills a disk of the documented size", `${machine.label}, ${machine.disk.name}`);
  }
}
