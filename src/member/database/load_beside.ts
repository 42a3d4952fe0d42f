/** Loads another member's database beside this member's state, which keeps serving meanwhile. */
import type { Membership } from "../../cluster/membership/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import type { ValueFile } from "../../state/mvcc/mod.ts";
import type { BoltDatabase } from "../../storage/bolt/mod.ts";
import { Scheduler } from "../../transport/admission/mod.ts";
import { type Common, loadableSizeMax, newKeyspace, newMembership, ProgressLog } from "../common/mod.ts";
import { type DatabaseMeta, readMeta, type Restored, restoreState } from "./restore.ts";

export interface LoadedState extends Restored {
  readonly meta: DatabaseMeta;
  readonly keyspace: Keyspace;
  readonly membership: Membership;
}

/** Rejects if the database is damaged, or the member stops. */
export async function loadBeside(
  common: Common,
  database: BoltDatabase,
  valueFile: ValueFile | undefined,
): Promise<LoadedState> {
  const { options, log } = common;
  const meta = await readMeta(database);
  const state = { keyspace: newKeyspace(options), membership: newMembership(options) };
  const progress = new ProgressLog(common, "loading the database", { "path": database.file.path });
  const target = { ...state, log, valueFile, progress, sizeMax: loadableSizeMax(options) };
  const restored = await restoreState(database, meta, target, () => yieldToOthers(common));
  return { ...state, ...restored, meta };
}

/** Lets other work run between two steps of a task. Throws once the member has stopped. */
export function yieldToOthers({ tasks, clock }: Common): Promise<void> {
  tasks.throwIfStopped();
  return Scheduler.of(clock).wait(undefined);
}
