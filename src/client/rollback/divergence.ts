/** Checks whether a state from a backup or a snapshot can be the cluster's own past. */

import type { KeyValue } from "../messages/mod.ts";
import { isSame, pairs } from "./difference.ts";
import { RollbackError } from "./error.ts";
import type { Cluster } from "./requests.ts";
import { currentRevision, historySource, type Source } from "./source.ts";

export type Comparison =
  /** `key` proves that the cluster did not have the source's keys. */
  | { readonly kind: "differs"; readonly key: Uint8Array }
  /** No key differs, and the cluster has at least one of the source's keys unchanged, with its value. */
  | { readonly kind: "agrees" }
  /** No value is left to compare. Create revisions prove nothing, since one script may have seeded two clusters. */
  | { readonly kind: "unknown" };

/**
 * Compares the keys of `source` with those that the cluster had at `revision`, which it must have reached. Rejects with
 * RollbackError, EtcdError, and what the source throws.
 */
export async function compareWithPast(
  cluster: Cluster,
  prefix: Uint8Array,
  source: Source<KeyValue>,
  revision: number,
): Promise<Comparison> {
  const compareAt = async (ownRevision: number): Promise<Comparison> => {
    let hasCommonKey = false;
    for await (const page of pairs(historySource(cluster, prefix, ownRevision)(), source())) {
      const found = page.find(({ before: own, after: theirs }) =>
        own === undefined ? ownRevision === revision : contradicts(own, theirs, revision)
      );
      if (found !== undefined) return { kind: "differs", key: found.key };
      hasCommonKey ||= page.some(({ before: own }) => own !== undefined && own.mod_revision <= revision);
    }
    return { kind: hasCommonKey ? "agrees" : "unknown" };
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
