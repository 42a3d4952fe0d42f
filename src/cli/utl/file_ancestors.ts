/**
 * A snapshot names no cluster, so nothing proves whose data it has. A file that `backup restore --output` writes records
 * its ancestors, so that a cluster that is restored from it succeeds the backup's. They are JSON in a row of the bucket
 * `meta` (frozen), which etcd ignores.
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseJson } from "../../base/text/json_text.ts";
import { type Ancestor, isIncarnation } from "../../cluster/membership/mod.ts";
import { Bucket } from "../../member/mod.ts";
import type { Buckets } from "./rewrite.ts";

const ANCESTORS_KEY = "keelsonAncestors";

export function recordAncestors(buckets: Buckets, ancestors: readonly Ancestor[]): void {
  buckets.change(Bucket.META, [[ANCESTORS_KEY, utf8(JSON.stringify(ancestors))]]);
}

/**
 * Returns the recorded ancestors, if they describe the file's own `position`. etcd keeps the row, so a later snapshot of
 * the restored cluster may still have it.
 */
export function recordedAncestors(buckets: Buckets, position: Ancestor): readonly Ancestor[] | undefined {
  const row = buckets.rows(Bucket.META).find(({ key }) => utf8Text(key) === ANCESTORS_KEY);
  const recorded = { clusterId: "", marks: {}, ancestors: row && parseJson(utf8Text(row.value)) };
  if (!isIncarnation(recorded)) return undefined;
  const [parent] = recorded.ancestors;
  const isOwn = parent?.term === position.term && parent.index === position.index &&
    parent.memberIds.join() === position.memberIds.join();
  return isOwn ? recorded.ancestors : undefined;
}
