/** The past changes of all keys below a prefix. A watch delivers them, since a listing would miss the deleted keys. */

import { timerDelay } from "../../../base/time/timers.ts";
import { type Reader, timesOf } from "../../../client/inspect/mod.ts";
import { type Change, type HistoryResponse, KV } from "../../../client/messages/mod.ts";
import { EtcdError, prefixRange, watchResponses } from "../../../client/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import { failed } from "../../../terminal/command_line/mod.ts";

/**
 * The number of recent revisions that are searched first, and the factor by which that window grows. This avoids
 * reading the whole history for a few changes.
 */
const WINDOW_FIRST = 1000n;
const WINDOW_GROWTH = 16n;
/** The interval between progress requests. They are repeated because a member ignores them while a watcher lags. */
const PROGRESS_INTERVAL_MS = 20;
const EVENT_DELETE = 1;

export type Changes = Pick<HistoryResponse, "changes" | "more" | "compact_revision">;

/** Returns up to `limit` changes, the newest first. Throws a CommandError. */
export async function prefixChanges(session: Session, prefix: Uint8Array, limit: number): Promise<Changes> {
  const range = prefixRange(prefix);
  const upTo = (await session.call(KV.range, { ...range, count_only: true })).header!.revision;
  for (let window = limit === Infinity ? upTo : WINDOW_FIRST, compacted = 0n;;) {
    const oldest = compacted || 1n;
    const from = upTo - window > oldest ? upTo - window : oldest;
    const found = await session.checked(replay(session, { ...range, start_revision: from }, upTo, limit + 1));
    if (typeof found === "bigint") {
      compacted = found;
    } else if (found.length > limit || from === oldest) {
      const changes = await session.checked(withTimes(session, found.reverse().slice(0, limit)));
      return { changes, more: found.length > limit, compact_revision: compacted };
    } else {
      window *= WINDOW_GROWTH;
    }
  }
}

/**
 * Returns the changes up to revision `upTo`, the oldest first. All but the last `count` may be dropped. If the start
 * revision is compacted, returns the compact revision instead.
 */
async function replay(
  { caller, settings }: Session,
  create: ReturnType<typeof prefixRange> & { readonly start_revision: bigint },
  upTo: bigint,
  count: number,
): Promise<Change[] | bigint> {
  const changes: Change[] = [];
  const stalled = new AbortController();
  const deadline = setTimeout(
    () => stalled.abort(new DOMException("", "TimeoutError")),
    timerDelay(settings.commandTimeoutMs),
  );
  const asking = setInterval(() => caller.watches.requestProgress(), PROGRESS_INTERVAL_MS);
  try {
    for await (const response of watchResponses(caller, { ...create, fragment: true }, { signal: stalled.signal })) {
      const { canceled, compact_revision, cancel_reason, events, header } = response;
      if (compact_revision > 0n) return compact_revision;
      if (canceled) throw failed(cancel_reason);
      deadline.refresh();
      for (const { kv, type } of events) {
        if (kv!.mod_revision <= upTo) changes.push({ kv, is_delete: type === EVENT_DELETE, time_ms: 0n });
      }
      if (changes.length > 2 * count) changes.splice(0, changes.length - count);
      if ((events.at(-1)?.kv?.mod_revision ?? header!.revision) >= upTo) break;
    }
    return changes;
  } finally {
    clearTimeout(deadline);
    clearInterval(asking);
  }
}

/** Adds each change's time. etcd records no times. */
async function withTimes(session: Session, changes: readonly Change[]): Promise<Change[]> {
  const read: Reader = (method, request) => session.caller.call(method, request, session.deadline());
  const times = await timesOf(read, changes.map(({ kv }) => kv!)).catch((error): bigint[] => {
    if (!(error instanceof EtcdError) || error.status !== "UNIMPLEMENTED") throw error;
    return [];
  });
  return changes.map((change, index) => ({ ...change, time_ms: times[index] ?? 0n }));
}
