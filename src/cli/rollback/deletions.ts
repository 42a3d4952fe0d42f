/** The keys that were deleted in a span of revisions, from a watch of the history. */

import { latin1 } from "../../base/bytes.ts";
import { Watch } from "../../client/messages/mod.ts";
import { type Caller, prefixRange } from "../../client/mod.ts";
import type { Deletions } from "../../client/rollback/mod.ts";

/** WatchCreateRequest.FilterType (frozen: on the wire). */
const NO_PUTS = 0;
/** The interval between progress requests. They are repeated because a server ignores them while a watcher lags. */
const PROGRESS_INTERVAL_MS = 100;
const WATCH_MS_MAX = 60_000;

/** The returned function resolves to undefined if the history is compacted, or the watch fails for any other reason. */
export function deletionsOf(caller: Caller): Deletions {
  return async (prefix, after, upTo) => {
    const deleted = new Set<string>();
    if (upTo <= after) return deleted;
    const headers = await caller.headers(AbortSignal.timeout(WATCH_MS_MAX));
    const { promise, resolve } = Promise.withResolvers<Set<string> | undefined>();
    const call = caller.transport.open(Watch.watch.path, headers, {
      onMessage(message) {
        const { canceled, created, events, header } = Watch.watch.response.decode(message);
        for (const { kv } of events) deleted.add(latin1(kv!.key));
        if (canceled) resolve(undefined);
        else if (!created && events.length === 0 && header!.revision >= upTo) resolve(deleted);
      },
      onEnd: () => resolve(undefined),
    });
    const create_request = {
      ...prefixRange(prefix),
      start_revision: BigInt(after + 1),
      filters: [NO_PUTS],
      fragment: true,
    };
    call.send(Watch.watch.request.encode({ create_request }));
    const asking = setInterval(
      () => call.send(Watch.watch.request.encode({ progress_request: {} })),
      PROGRESS_INTERVAL_MS,
    );
    const deadline = setTimeout(() => resolve(undefined), WATCH_MS_MAX);
    return await promise.finally(() => {
      clearInterval(asking);
      clearTimeout(deadline);
      call.cancel();
    });
  };
}
