/**
 * Admission control: the memory, request rate and CPU time that each client may use.
 *
 * It knows nothing of protocols or of what requests mean.
 *
 * Invariants about memory
 * 1. A client that makes progress is not refused memory in transit (requests, results, conversions): it waits its turn.
 *    There are two exceptions. A burst of requests that can only complete together is refused if it exceeds the
 *    client's share. Waiting requests are evicted if the input already read for them exceeds its `SparePool`.
 * 2. Waiting cannot deadlock: a call reserves memory in ordered stages (see `Use`), and never waits for an earlier
 *    stage. At each stage, one reservation may exceed the budget (the overdraft).
 * 3. A client's watchers and memory in transit leave space for its small calls, and every client leaves space for
 *    others.
 * 4. While calls wait and none makes progress, transports end the transfers of clients that neither read nor send. A
 *    request does not count as stalled while others on its connection wait for memory, since they may block it.
 * 5. Memory use stays within the budget plus one overdraft per stage and thread. Memory is released once.
 * 6. Output that the client of an HTTP stream has not read counts in a separate pool, and delays no call or watcher.
 * 7. Guests (unauthenticated callers) are refused while there is still space for users, even on a connection that they
 *    share.
 *
 * Known limits, with the default budget
 * - One client's watchers may use half of the budget, which is about 250,000 watchers. Its open calls may also use
 *   half, and the calls of one connection 30%. Beyond about a thousand waiting gRPC requests, a client gets
 *   REFUSED_STREAM. One result may exceed the budget by 15 MiB.
 * - The pool for unsent output fills up with several hundred watchers that are paused in different responses near 256
 *   KiB, with about 2,500 that are paused in larger, unshared responses, or with about 8,000 blocked HTTP/2
 *   connections. Slow readers may then be ended too.
 * - A paused gRPC watcher's output is charged to its client's memory for open calls, until memory is tight. Further
 *   output stays in its outbox (state/watch). With front threads, the output of an HTTP/2 watcher that pauses in an
 *   unshared response above 256 KiB is charged too, and thousands of those can make the member refuse requests.
 * - Any paused watcher may keep about 512 KiB of values beyond the budget, which `keelson_value_loaded_bytes` shows.
 *
 * pools.ts lists the pools of the `Budget`. A write waits for the memory of its estimated result before it is proposed.
 * A large response is a list of row IDs, pinned until it is sent. One `Reservation` owns its pins and bytes, so a
 * timeout leaves nothing behind.
 *
 * Requests that a reverse proxy forwards are not independent: while one waits, the proxy may be unable to send the
 * others. So a burst is admitted together (`BudgetShare.mayBorrow`), which leads to the first exception in invariant 1.
 *
 * When many browser pages connect at once, each page's stream is admitted before its initial key-values are read. Each
 * page makes its own read, with its own permission check, and only the encoding of equal results is shared. The
 * connections of guests form one tenant, and their events are sent after those of users.
 *
 * Client work runs inline while its `TimeAccount` has CPU time left. The rest is queued and gets one time slice per
 * event-loop iteration, by deficit round robin over a tree of accounts. The slice grows with the rest of the iteration,
 * or watchers would fall behind heavy writes. Background work gets at least one step per iteration. Time is measured,
 * except for applying, which is estimated. Watch fan-out and hashes are charged to no client.
 *
 * Read: client_account (rate_meter), tenancy, guests, newcomers, wait_queue, spare_pool, unread_input, pools, budget,
 * reservation, stall, login_attempts, scheduler (time_account), handshake_queue, arrival_queue, limits.
 */

export { ArrivalQueue } from "./arrival_queue.ts";
export { Budget, BudgetShare, CLIENT_WAIT_MS, type MemoryBudget, type Wait } from "./budget.ts";
export { type Stall, STALL_MS, STALL_PROGRESS_MIN, stallLimitMs, UNREAD_MS, updateStall } from "./stall.ts";
export {
  BUFFERED_BYTES_MIN,
  type ClientLimits,
  type ConnectionLimitKind,
  type MemoryLimit,
  RPC_BUFFERED_BYTES_MAX,
} from "./pools.ts";
export { type ClientAccount, clientAddress } from "./client_account.ts";
export type { GuestLimit } from "./guests.ts";
export { HandshakeQueue, HandshakeSource } from "./handshake_queue.ts";
export { LoginAttempts } from "./login_attempts.ts";
export { Reservation, Use } from "./reservation.ts";
export { type ClientJob, type Pacing, Scheduler } from "./scheduler.ts";
export { TimeAccount } from "./time_account.ts";
export type { Holding } from "./spare_pool.ts";
export type { UnreadInput } from "./unread_input.ts";
