/**
 * A client for Keelson, in browsers, Node, Bun and Deno, over `fetch`. `client/grpc` makes the same client over gRPC,
 * which plain etcd speaks as well; browsers cannot.
 *
 *     const etcd = connect("https://etcd.example:2379", { user, password });
 *     await etcd.put("app/theme", "dark");
 *     for await (const event of etcd.watch("app/")) ...
 *
 * Knows nothing of servers: what it needs of the protocol are small tables (`messages`).
 *
 * Invariants
 * 1. No write is applied twice: a write is retried only if no server can have received it.
 * 2. A watch delivers every event once and in order, across lost connections. If the history was compacted or the store
 *    replaced, it delivers a reset event.
 * 3. Every failed request is an EtcdError, whose `code` identifies the failure. An argument that would be ignored or
 *    misread is a TypeError.
 * 4. No error message holds a password or a token.
 *
 * Four rules, which `test/simulation/programs` checks
 * 1. Handles (such as watches and locks) are independent: opening or closing one never restarts, delays or resets
 *    another (`watchers/watches`).
 * 2. `close` ends everything, in order: it aborts the `lost` signals, revokes leases, ends loops and calls, and leaves
 *    no socket or timer.
 * 3. An error says that a write was not applied only with proof.
 * 4. A deadline covers the whole call, with its time in a queue, a new login and the program's own callbacks.
 *
 * Known limits
 * - A cluster whose data was replaced, as by a restore, is recognized by another cluster ID or a lower revision. With
 *   the same ID, it goes unnoticed once it has passed the old revision.
 * - A browser, a program's own `fetch` or dispatcher, and a Bun without `FetchSession` choose their connections
 *   themselves. Over HTTP/2 they leave a silent member behind a load balancer only when the load balancer closes the
 *   connection.
 * - Behind a connection pool or an HTTP proxy, only its heartbeats prove that a stream is alive. Web pages with one
 *   URL notice missing heartbeats only after 20 s. Over gRPC, etcd sends none.
 * - With `fetch` and a single URL, a read or login that takes over 2 s while probes are fast is sent again, and less
 *   often after that, until one such call has completed.
 * - A running watch reports a revoked permission, or a failing token function, only after a minute.
 * - Over Connect, adding a watch reopens the stream that all watches share if the member lacks `Watch/Change`. Through
 *   the gRPC proxy that happens once for each expired token, and for most watches if a load balancer spreads a client's
 *   requests over several proxies.
 * - After `close`, Node's `fetch` keeps an unfinished TLS handshake with a silent member, and so the process, for 10 s
 *   more.
 *
 * Failover
 * `Client` checks arguments and calls `Caller`, which retries over `Endpoints`. failover/decide.ts has the rules. With
 * `fetch`, a connection is a pool (`fetch_pool`), and a probe may reach another member than the call. So a repeatable
 * call to a single URL that stays silent while probes succeed is hedged. A watch, or a lock's write, moves to a new
 * pool.
 *
 * Runtimes and protocols
 * - Browsers, Deno and older Bun silently resend a POST when its connection drops. So writes carry an
 *   `idempotency-key`, and use the runtime's way to prevent resending (`withoutResending`). Browsers have none, so
 *   their keys name the process that checks them (`KeyPrefix`), and few of their errors prove that a write was not
 *   applied.
 * - A stream of Connect carries no further requests. Watchers are therefore added and canceled by calls of
 *   `Watch/Change`, which any member relays to the one that holds the stream (`WatchRelay`).
 * - The client has its own HTTP/2 and small message tables. With node:http2 and descriptors, `keelson get` would take
 *   four times as long.
 */

import { endpointList } from "./arguments.ts";
import { Caller, type ClientOptions } from "./caller.ts";
import { Client } from "./client.ts";
import { CONNECT, separateLogin } from "./connect_options.ts";
import { ConnectTransport, type Fetch } from "./connect_transport.ts";
import { FUNCTION } from "./options.ts";
import { rangeOf } from "./range.ts";
import { Watch } from "./watch.ts";

const WITH_FETCH = CONNECT.with({ fetch: FUNCTION });
const WITHOUT_FETCH = WITH_FETCH.with({}, {
  "tls ssl": 'use connect of "keelson/grpc", or pass a `fetch` that sets up TLS',
});

/**
 * From `keelson`: a client over Connect, for one URL or those of several members. It connects with the first request.
 * `fetch` replaces the runtime's own, for example to configure TLS.
 */
export function connect(
  endpoints: string | readonly string[],
  options: ClientOptions & { readonly fetch?: Fetch } = {},
): Client {
  // `tls` is allowed together with `fetch`, because a program may share its options with `client/grpc`.
  (options?.fetch === undefined ? WITHOUT_FETCH : WITH_FETCH).check(options);
  const [list, settings] = separateLogin(endpoints, options);
  return new Client(list.map((endpoint) => new ConnectTransport(endpoint, options.fetch)), settings);
}

/** @internal For the console, whose bundle would otherwise hold all of `Client`. It checks no arguments. */
export function connectBare(url: string): Pick<Client, "call" | "stream" | "watch"> {
  const caller = new Caller([new ConnectTransport(url)], {});
  return {
    call: caller.call.bind(caller),
    stream: caller.stream.bind(caller),
    watch: (keys, options = {}) => new Watch(caller, rangeOf(keys), options),
  };
}

export { CONNECT as CONNECT_OPTIONS, endpointList, separateLogin };
export { Caller, type CallerOptions, type CallOptions, type ClientOptions } from "./caller.ts";
export { type ChildrenOptions, Client } from "./client.ts";
export {
  ANY_LEASE,
  conditionalWrite,
  judgeLease,
  type KeyWrite,
  type LeasePolicy,
  SKIP_LEASED,
} from "./conditional_write.ts";
export { probe } from "./failover/mod.ts";
/** @internal These exports exist for the command line and the gRPC proxy. */
export { checkReadiness, Endpoints } from "./failover/mod.ts";
export { Entry, type EntryContents } from "./entry.ts";
export {
  abortError,
  cancellationOf,
  type ErrorCode,
  type ErrorReason,
  EtcdError,
  STATUS_NAMES,
  type StatusName,
} from "./error.ts";
/** @internal This export exists for the console. */
export { isOutcomeUnknown } from "./error.ts";
export { type EntryList, type ListOptions, type ReadOptions, type WriteOptions } from "./key_values.ts";
export { grant, type Lease, renew } from "./lease.ts";
export { isTokenError } from "./login/mod.ts";
export {
  Candidacy,
  type ClientElection,
  type Election,
  type Held,
  type HoldOptions,
  type LeaderOptions,
  observeLeader,
} from "./locks/mod.ts";
export { type Observed, type Snapshot } from "./observed.ts";
export { type Scan, type ScanOptions } from "./pages.ts";
export { ValueError, type ValueIssue, type ValueSchema } from "./typed/schema.ts";
export { type RegisterOptions, type Registration } from "./registration.ts";
export { type Bytes, type Keys, prefixRange } from "./range.ts";
export { prefixEnd } from "../base/bytes.ts";
export { type CallListener, type Transport, type TransportCall } from "./transport.ts";
export {
  type Condition,
  createRevision,
  leaseId,
  modRevision,
  type PutOptions,
  type Txn,
  type TxnResult,
  value,
  version,
} from "./txn.ts";
export { DELETE, type OptionalUpdater, SKIP, type Updater } from "./update.ts";
export { type View, type ViewObserveOptions } from "./typed/view.ts";
export { type Watch, type WatchEvent, type WatchOptions, watchResponses } from "./watch.ts";
