/** Checks whether a state from a backup or a snapshot can be the cluster's own past. */

import type { KeyValue } from "../messages/mod.ts";
import { isSame, pairs } from "./difference.ts";
import { RollbackError } from "./error.ts";
import type { Cluster } from "./requests.ts";
import { currentRevision, historySource, type Source } from "./source.ts";

/**
 * Returns a key which proves that the cluster did not have the keys of `source` at `revision`, if it finds one. The
 * cluster must have reached that revision. Rejects with RollbackError, EtcdError, and what the source throws.
 */
export async function divergentKey(
  cluster: Cluster,
  prefix: Uint8Array,
  source: Source<KeyValue>,
  revision: number,
): Promise<Uint8Array | undefined> {
  const compareAt = async (ownRevision: number): Promise<Uint8Array | undefined> => {
    for await (const page of pairs(historySource(cluster, prefix, ownRevision)(), source())) {
      const found = page.find(({ before: own, after: theirs }) =>
        own === undefined ? ownRevision === revision : contradicts(own, theirs, revision)
      );
      if (found !== undefined) return found.key;
    }
    return undefined;
  };
  try {
    return await compareAt(revision);
  } catch (error) {
    if (!(error instanceof RollbackError) || error.kind !== "compacted") throw error;
    // The current keys still show when they were created and last written.
    return await compareAt(await currentRevision(cluster, prefix));
  }
}

/** Whether the cluster's key `own`, as of `revision` or later, cannot have been `theirs` at `revision`. */
function contradicts(own: KeyValue, theirs: KeyValue | undefined, revision: number): boolean {
  if (own.create_revision > revision) return false;
  if (own.create_revision !== theirs?.create_revision) return true;
  return own.mod_revision <= revision && (own.mod_revision !== theirs.mod_revision || !isSame(own, theirs));
}
