/**
 * Finds evidence that a cluster was recovered or restored after its snapshot was saved. The snapshot cannot show that,
 * but operators usually keep the old data directory beside the new one.
 */

import { dirname, join, resolve } from "node:path";
import { utf8 } from "../../base/bytes.ts";
import { DiskError } from "../../io/disk.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { Bucket, IncarnationFile } from "../../member/mod.ts";
import { BoltDatabase, BoltError } from "../../storage/bolt/mod.ts";
import { mainRevision } from "./schema.ts";

export interface LaterDirectory {
  readonly path: string;
  readonly revision: bigint;
}

export interface LaterSearch {
  /** The data directory that is being restored. */
  readonly dataDirectory: string;
  /** The new cluster's ID. Its members that were restored earlier may already have started. */
  readonly clusterId: string;
  /** The members that the snapshot lists. */
  readonly memberIds: readonly string[];
}

/** Returns the neighboring data directory with the highest revision, among those made from the snapshot's cluster. */
export async function findLaterDirectory(search: LaterSearch): Promise<LaterDirectory | undefined> {
  const parent = dirname(resolve(search.dataDirectory));
  let highest: LaterDirectory | undefined;
  for (const name of await systemDisk.list(parent).catch(ignoreUnreadable) ?? []) {
    const path = join(parent, name);
    const revision = await descendantRevision(path, search).catch(ignoreUnreadable);
    if (revision !== undefined && revision > (highest?.revision ?? 0n)) highest = { path, revision };
  }
  return highest;
}

async function descendantRevision(path: string, { clusterId, memberIds }: LaterSearch): Promise<bigint | undefined> {
  const { history } = (await IncarnationFile.open(systemDisk, path)).record;
  // A member draws its mark at its first start, so no client has seen a directory without marks.
  if (history.clusterId === clusterId || Object.keys(history.marks).length === 0) return undefined;
  if (!history.ancestors.some((ancestor) => ancestor.memberIds.some((id) => memberIds.includes(id)))) return undefined;
  const file = await systemDisk.open(join(path, "member", "snap", "db"));
  try {
    const last = await (await (await BoltDatabase.open(file)).bucket(utf8(Bucket.KEY)))?.lastKey();
    return last && mainRevision(last, 0, last.length);
  } finally {
    await file.close();
  }
}

/** Most neighbors are no data directories, and one that is damaged must not prevent a restore. */
function ignoreUnreadable(error: unknown): undefined {
  if (error instanceof DiskError || error instanceof BoltError) return undefined;
  throw error;
}
