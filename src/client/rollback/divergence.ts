/** Checks whether a state from a backup or a snapshot can be the cluster's own past. */

import type { KeyValue } from "../messages/mod.ts";
import { isSame, pairs } from "./difference.ts";
import { RollbackError } from "./error.ts";
import type { Cluster } from "./requests.ts";
import { currentRevision, historySource, type Source } from "./source.ts";

export type Comparison =
  /** `key` proves that the cluster did not have the source's keys. */
  | { readonly kind: "differs"; readonly key: Uint8Array }
  /** The cluster's history has exactly the source's keys at that revision, so the source's origin does not matter. */
  | { readonly kind: "agrees" }
  /** The revision is compacted, and no key differs. Equal keys prove nothing, since one script may seed two clusters. */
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
    for await (const page of pairs(historySource(cluster, prefix, ownRevision)(), source())) {
      const found = page.find(({ before: own, after: theirs }) =>
        own === undefined ? ownRevision === revision : contradicts(own, theirs, revision)
      );
      if (found !== undefined) return { kind: "differs", key: found.key };
    }
    return { kind: ownRevision === revision ? "agrees" : "unknown" };
  };
  try {
    return await compareAt(revision);
  } catch (error) {
    if (!(error instanceof RollbackError) || error.kind !== "compacted") throw error;
    // The current keys still show when they were created and last written, which can refute the source.
    return await compareAt(await currentRevision(cluster, prefix));
  }
}

/** Whether the cluster's key `own`, as of `revision` or later, cannot have been `theirs` at `revision`. */
function contradicts(own: KeyValue, theirs: KeyValue | undefined, revision: number): boolean {
  if (own.create_revision > revision) return false;
  if (own.create_revision !== theirs?.create_revision) return true;
  return own.mod_revision <= revision && (own.mod_revision !== theirs.mod_revision || !isSame(own, theirs));
}
