/**
 * Keys over plain HTTP, under `/kv`: values as bodies, lists as JSON, and watches as Server-Sent Events.
 *
 * It knows no store: it calls the same `Method`s as every other protocol, so permissions, limits, the audit log and
 * metrics need no code here.
 *
 * 1. A request touches only the key that it names. The key is taken from the target as it was sent, and a path that a
 *    browser or proxy may have rewritten is refused, never redirected.
 * 2. An unknown parameter is refused, and so is a precondition that a write does not evaluate. A read ignores what
 *    caches and libraries add by themselves.
 * 3. A value is never served as anything that a browser executes: the console shares this origin.
 * 4. A response holds at most one page of entries in memory, which counts against the client's budget. The MVCC store
 *    applies the page's size limit, so no more is read or charged than is sent.
 * 5. A watch only reformats the responses of keelson.v1.Watch/Observe. That RPC reads the initial key-values and
 *    validates resume tokens.
 * 6. An HTTP request may make several RPCs, but admission control checks only the first (`RequestPart`). Renewing a
 *    key's TTL is exempt, like any lease keep-alive.
 *
 * Known limits: a URL above 16 KiB gets 414, as does a page's `next` after a key of several KiB. A serializable page
 * gets 400 from a member that lacks its revision. A PUT without `ttl` leaves the key's earlier lease to expire. A member
 * that stops aborts a watch after the event `interrupted`, because some libraries reconnect only after an error.
 * Chromium on HTTP/2 may then drop that event.
 *
 * Absent on purpose: transactions, deletes by prefix, and any credential that a browser sends by itself.
 *
 * Read: routes, request (path and query), errors, unary_format (entries), etags, calls, reads, writes, leases,
 * renewals, watches, stream_format (events, updates, large_events).
 */

export { problemContent } from "./errors.ts";
export { endText } from "./events.ts";
export { type KeysOptions, keysRoutes } from "./routes.ts";
