/** Writes a loaded state, such as one replayed from a backup, to a data directory or a snapshot file. */

import { dirname } from "node:path";
import type { Parent } from "../../cluster/membership/mod.ts";
import { systemDisk } from "../../io/system/mod.ts";
import type { InitialMember } from "../../member/mod.ts";
import type { BucketSource } from "../../storage/bolt/mod.ts";
import { type Console, failed, type FlagValues } from "../../terminal/command_line/mod.ts";
import type { FileProgress } from "../file_progress.ts";
import { randomSuffix } from "./data_directory.ts";
import { digestOf } from "./digest.ts";
import { recordAncestors } from "./file_ancestors.ts";
import {
  ancestorsOf,
  asRestoreError,
  bumpRevision,
  identify,
  type MemberPlan,
  planMember,
  requireVacant,
  RestoreInterruption,
  writeMember,
} from "./restored_member.ts";
import { Buckets } from "./rewrite.ts";

type ReadState = (progress: FileProgress) => Promise<readonly BucketSource[]>;

export interface StateTarget {
  readonly flags: FlagValues;
  readonly console: Console;
  /** Returns how far to raise the revision, or 0n to keep it. It is called after the state is loaded. */
  readonly bump: () => bigint;
  /** Describes the cluster that the state comes from. It is called after the state is loaded. */
  readonly parent: () => Parent;
}

/** Makes the data directory that the flags of `snapshot restore` ask for. Returns its path. */
export async function writeStateDirectory(
  readState: ReadState,
  { flags, console, bump, parent }: StateTarget,
): Promise<string> {
  const plan = await planMember(flags, 0n);
  using interruption = new RestoreInterruption(console);
  try {
    // Check the target directories first, because loading the state takes long.
    await requireVacant(plan.dataDirectory, plan.walDirectory);
    const buckets = Buckets.ofState(await interruption.race(readState(interruption.progress)));
    await writeMember({ ...plan, bump: bump(), parent: parent() }, buckets, console, interruption);
    return plan.dataDirectory;
  } catch (error) {
    throw asRestoreError(error);
  }
}

/** Makes the data directory of the only member of a new cluster. */
export async function writeLoneMember(
  sources: readonly BucketSource[],
  member: InitialMember,
  target: Pick<MemberPlan, "dataDirectory" | "walDirectory" | "bump" | "parent">,
  console: Console,
): Promise<bigint> {
  using interruption = new RestoreInterruption(console);
  try {
    await requireVacant(target.dataDirectory, target.walDirectory);
    // The token is unique, so that the cluster gets an ID of its own.
    const plan = { ...target, ...identify([member], member.name, randomSuffix()) };
    await writeMember(plan, Buckets.ofState(sources), console, interruption);
    return plan.self.id;
  } catch (error) {
    throw asRestoreError(error);
  }
}

/** Writes a snapshot file as members send it, with its digest at the end. */
export async function writeStateFile(
  path: string,
  readState: ReadState,
  { console, bump, parent }: Omit<StateTarget, "flags">,
): Promise<void> {
  const part = `${path}.part-${randomSuffix()}`;
  using interruption = new RestoreInterruption(console);
  try {
    if (await systemDisk.stat(path) !== undefined) throw failed(`${path} exists`);
    if (await systemDisk.stat(dirname(path)) === undefined) throw failed(`there is no directory ${dirname(path)}`);
    const buckets = Buckets.ofState(await interruption.race(readState(interruption.progress)));
    recordAncestors(buckets, await ancestorsOf(buckets, parent()));
    if (bump() > 0n) await bumpRevision(buckets, bump(), await console.log());
    interruption.check();
    await buckets.write(part, interruption.progress);
    await appendDigest(part, interruption.progress);
    interruption.check();
    await systemDisk.rename(part, path);
    await systemDisk.syncDirectory(dirname(path));
  } catch (error) {
    await systemDisk.remove(part).catch(() => {});
    throw asRestoreError(error);
  }
}

async function appendDigest(path: string, progress: FileProgress): Promise<void> {
  const file = await systemDisk.open(path, { write: true });
  try {
    const size = await file.size();
    const digest = await progress.reading("hashing", size, () => digestOf(progress.watch(file), size));
    await file.writeDurable(digest, size);
  } finally {
    await file.close();
  }
}
