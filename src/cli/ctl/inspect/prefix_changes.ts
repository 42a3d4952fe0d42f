/** The past changes of all keys below a prefix. A watch delivers them, since a listing would miss the deleted keys. */

import { EMPTY_BYTES, latin1 } from "../../../base/bytes.ts";
import { timerDelay } from "../../../base/time/timers.ts";
import { timesOf } from "../../../client/inspect/mod.ts";
import { type Change, type HistoryResponse, type KeyValue, KV } from "../../../client/messages/mod.ts";
import { EtcdError, prefixRange, watchResponses } from "../../../client/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import { failed } from "../../../terminal/command_line/mod.ts";
import { CONCURRENT_READS_MAX, readerOf } from "./listing.ts";

/**
 * The number of recent revisions that are searched first, and the factor by which that window grows. This avoids
 * reading the whole history for a few changes.
 */
const WINDOW_FIRST = 1000n;
const WINDOW_GROWTH = 16n;
/** The interval between progress requests. They are repeated because a member ignores them while a watcher lags. */
const PROGRESS_INTERVAL_MS = 20;
const EVENT_DELETE = 1;
/**
 * A watch delivers the oldest change first, but the newest is shown first. Values beyond this many bytes are therefore
 * dropped, and read again when they are due. One that is about as small as the rest of its change is always kept.
 */
const KEPT_SIZE_MAX = 4 * 1024 * 1024;
const SMALL_VALUE_SIZE_MAX = 128;

interface Replayed extends Change {
  readonly lacksValue: boolean;
}

export type Changes = Pick<HistoryResponse, "changes" | "more" | "compact_revision">;

/** Yields up to `limit` changes in at least one page, the newest first. Throws a CommandError. */
export async function* prefixChanges(session: Session, prefix: Uint8Array, limit: number): AsyncGenerator<Changes> {
  const range = prefixRange(prefix);
  const upTo = (await session.call(KV.range, { ...range, count_only: true })).header!.revision;
  for (let window = limit === Infinity ? upTo : WINDOW_FIRST, compacted = 0n;;) {
    const oldest = compacted || 1n;
    const from = upTo - window > oldest ? upTo - window : oldest;
    const found = await session.checked(replay(session, { ...range, start_revision: from }, upTo, limit + 1));
    if (typeof found === "bigint") {
      compacted = found;
    } else if (found.length > limit || from === oldest) {
      const rest = { more: found.length > limit, compact_revision: compacted };
      const newest = found.reverse().slice(0, limit);
      const times = await session.checked(timesIfRecorded(session, newest));
      for (let start = 0; start === 0 || start < newest.length; start += CONCURRENT_READS_MAX) {
        const page = newest.slice(start, start + CONCURRENT_READS_MAX).map(async (change, index): Promise<Change> => ({
          kv: change.lacksValue ? await readAgain(session, change.kv!) : change.kv,
          is_delete: change.is_delete,
          time_ms: times[start + index] ?? 0n,
        }));
        yield { changes: await Promise.all(page), ...rest };
      }
      return;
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
): Promise<Replayed[] | bigint> {
  const changes: Replayed[] = [];
  let valuesSize = 0;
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
      // A transaction can put a key and delete it again. No read finds that value.
      const deletions = new Set(events.filter(({ type }) => type === EVENT_DELETE).map(({ kv }) => versionOf(kv!)));
      for (const { kv, type } of events) {
        if (kv!.mod_revision > upTo) break;
        valuesSize += kv!.value.length;
        const lacksValue = valuesSize > KEPT_SIZE_MAX && kv!.value.length > SMALL_VALUE_SIZE_MAX &&
          !deletions.has(versionOf(kv!));
        // The key and the value are views, which would keep the whole response in memory.
        const copy = {
          ...kv!,
          key: Uint8Array.from(kv!.key),
          value: lacksValue ? EMPTY_BYTES : Uint8Array.from(kv!.value),
        };
        changes.push({ kv: copy, is_delete: type === EVENT_DELETE, time_ms: 0n, lacksValue });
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

function versionOf({ key, mod_revision }: KeyValue): string {
  return `${mod_revision} ${latin1(key)}`;
}

async function readAgain(session: Session, { key, mod_revision }: KeyValue): Promise<KeyValue> {
  return (await session.call(KV.range, { key, revision: mod_revision })).kvs[0];
}

/** Returns each change's time. etcd records no times. */
function timesIfRecorded(session: Session, changes: readonly Change[]): Promise<bigint[]> {
  return timesOf(readerOf(session), changes.map(({ kv }) => kv!)).catch((error): bigint[] => {
    if (!(error instanceof EtcdError) || error.status !== "UNIMPLEMENTED") throw error;
    return [];
  });
}
