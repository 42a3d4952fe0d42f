import { latin1 } from "../../../base/bytes.ts";
import { type Init, KV, type RangeRequest } from "../../../client/messages/mod.ts";
import { prefixRange } from "../../../client/mod.ts";
import { call, type Finding, settle } from "../writer.ts";

/** Enum values of etcdserverpb.Compare. */
const CREATE_REVISION = 1;
const LESS = 2;

export interface Deletion {
  readonly deleted: bigint;
  /** The last revision at which the keys existed. */
  readonly revision: bigint;
}

/**
 * Deletes a prefix, and rejects with an Error instead if one of its keys was created after the revision `countedAt`, or
 * if it has no keys.
 */
export async function deleteBelow(prefix: Uint8Array, countedAt: bigint): Promise<Deletion> {
  const range = prefixRange(prefix);
  const countKeys = () => call(KV.range, { ...range, count_only: true });
  const since = (await countKeys()).header!.revision;
  const deletion = await settle<Deletion>(`folder ${countedAt} ${latin1(prefix)}`, {
    async send() {
      const { succeeded, header, responses } = await call(KV.txn, {
        compare: [{ ...range, target: CREATE_REVISION, result: LESS, create_revision: countedAt + 1n }],
        success: [{ request_delete_range: range }],
      });
      if (!succeeded) return undefined;
      const { deleted } = responses[0].response_delete_range!;
      return deleted === 0n ? undefined : { deleted, revision: header!.revision - 1n };
    },
    find: () => findDeletion(range, countedAt, since),
  });
  if (deletion !== undefined) return deletion;
  throw new Error(
    (await countKeys()).count === 0n
      ? "The folder has no keys any more, so nothing was deleted."
      : "The folder has gained keys since they were counted, so nothing was deleted. Cancel and try again. " +
        "If clients keep adding keys, use the command keelson del --prefix.",
  );
}

/** Bisects the revisions after `since` for the one at which the last counted key disappeared. */
async function findDeletion(range: Init<RangeRequest>, countedAt: bigint, since: bigint): Promise<Finding<Deletion>> {
  const look = (revision: bigint, filter: Init<RangeRequest>) =>
    call(KV.range, { ...range, ...filter, revision, keys_only: true, limit: 1n });
  const counted = { max_create_revision: countedAt };
  const now = await look(0n, counted);
  if (now.kvs.length > 0) return "pending";
  if ((await look(since, counted)).kvs.length === 0) return "refused";
  let [before, after] = [since, now.header!.revision];
  while (after - before > 1n) {
    const middle = (before + after) / 2n;
    if ((await look(middle, counted)).kvs.length > 0) before = middle;
    else after = middle;
  }
  // The deletion is not made while the folder has gained a key, and it leaves no key. `count` ignores the filter.
  const { kvs: gained, count } = await look(before, { min_create_revision: countedAt + 1n });
  const isMade = gained.length === 0 && (await look(after, {})).kvs.length === 0;
  return isMade ? { made: { deleted: count, revision: before } } : "refused";
}
