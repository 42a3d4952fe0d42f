/**
 * Finds the plans of interrupted runs. A command that is run again plans only the remaining changes, so its own plan
 * file cannot undo what an earlier run has written.
 */

import { lstat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { bytesFromLatin1 } from "../../base/bytes.ts";
import { type Cluster, planRest } from "../../client/rollback/mod.ts";
import { isSameIncarnation } from "../../cluster/membership/mod.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { ifReadable } from "./failure.ts";
import { PlanFile, planIdentity } from "./plan_file.ts";

/** How many of a directory's newest plan files are examined. */
const EXAMINED_MAX = 100;

/**
 * Returns the paths of the partly written plans beside `current` that have its cluster and prefix, the newest first.
 * The search ends at a finished plan. Rejects with RollbackError and EtcdError.
 */
export async function interruptedPlans(cluster: Cluster, current: PlanFile, signal: AbortSignal): Promise<string[]> {
  const found: string[] = [];
  const prefix = bytesFromLatin1(current.head.prefix);
  for (const path of await newestPlans(dirname(current.path))) {
    const head = await ifReadable(PlanFile.readHead(systemDisk, path));
    if (head?.prefix !== current.head.prefix) continue;
    if (!isSameIncarnation(planIdentity(head), planIdentity(current.head))) continue;
    const spool = await ifReadable(PlanFile.open(systemDisk, path));
    if (spool === undefined) continue;
    const rest = await planRest(cluster, { ...spool.head, prefix, spool }, { signal }).finally(() => spool.close());
    if (rest.changeCount === 0) break;
    if (rest.summary.alreadyDone > 0) found.push(path);
  }
  return found;
}

/** Lists only this user's files, because anyone can put a plan into /var/tmp, and the user is advised to run it. */
async function newestPlans(directory: string): Promise<string[]> {
  const plans: { path: string; ms: number }[] = [];
  for (const name of await ifReadable(systemDisk.list(directory)) ?? []) {
    const path = join(directory, name);
    const stat = name.endsWith(".plan") ? await lstat(path).catch(() => {}) : undefined;
    if (stat?.isFile() && stat.uid === (process.getuid?.() ?? stat.uid)) plans.push({ path, ms: stat.mtimeMs });
  }
  return plans.sort((a, b) => b.ms - a.ms).slice(0, EXAMINED_MAX).map(({ path }) => path);
}
