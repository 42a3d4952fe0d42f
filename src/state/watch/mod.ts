/**
 * Watching: which watcher gets which event, in what order and in what bytes. A hub serves all streams of one store.
 * Synced watchers get the events of a revision as it is published. Watchers that started in the past, or whose client
 * is slow, are behind: they catch up from the history in steps. An *interest* is a watched key or range, a *sweep* is
 * one pass over the history for many watchers, and an *outbox* is the queue of a stream's responses.
 *
 * It knows nothing of calls, transports, authorization or clocks. A stream's owner takes finished WatchResponse bytes
 * from it while the transport accepts them.
 *
 * Invariants
 * 1. A watcher sees every event it wants, once, in the order of revisions; events of one revision come in one response,
 *    or in the consecutive fragments of one. If compaction has removed some of them, the watcher is told so. Suspension
 *    delays events and skips none.
 * 2. An outbox holds WATCH_OUTBOX_SIZE_MAX bytes and one response at most. Events beyond that are not queued: a slow
 *    client's watchers read them from the history later.
 * 3. The events of a response are encoded once for all watchers of the same key or range and the same options, and a
 *    single event once for all; a watcher adds its id when the transport takes the message.
 * 4. A watcher is in one place only: the list of its interest, of a sweep, of its full client, or none.
 * 5. `publish` and `step` never call a stream's owner; `flush` does, and so does the end of a read.
 * 6. No call takes long, however many watchers, keys or rows there are. What `publish` cannot finish in its budget,
 *    `step` does.
 * 7. No watcher waits for one that is further behind.
 * 8. Publishing never waits for the disk. A response whose values are being read waits in its outbox, before all later
 *    ones.
 * 9. A message that a transport has taken is completed despite a compaction, which waits only until it is copied. The
 *    copies hold WATCH_COPIED_SIZE_MAX bytes at most.
 *
 * This folder does not limit the number of watchers. Each takes about 250 bytes, and so does each distinct key or
 * range; `api/services/watch` counts that against its client's share of the buffered bytes.
 *
 * Read: limits, watched_store, selection, event, row_runs, batch, response, watch_body, event_reader, open_messages,
 * large_body, large_response, lent_response, early_resumers, outbox, watcher_ids, watcher, interest_index, registry,
 * publication, sweep, catch_up, hub, stream.
 */
export { WatchHub } from "./hub.ts";
export type { WatchBody } from "./watch_body.ts";
export { LentMessage } from "./lent_response.ts";
export { type WatchOwner } from "./outbox.ts";
export { type Verdict, type WatchCreateRequest, WatchStream } from "./stream.ts";
export { watcherCost } from "./watcher.ts";
