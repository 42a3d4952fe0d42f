/**
 * Calls across threads. A front thread gets `Method`s that look like the services' own; the core thread gets calls that
 * look like a transport's. Between them are two rings in shared memory. The relay knows nothing of etcd, of sockets or
 * of how threads are started, so the simulation runs it as it is.
 *
 * Invariants
 * 1. Each connection of a client has a lane. The records of a lane arrive in order; lanes do not wait for each other.
 * 2. A thread always empties its ring. Records that it has no time for wait in their lane, in that client's budget.
 * 3. No thread ever blocks. Where a ring is full, lanes keep their records and take turns. A lane that keeps too much
 *    holds its own client back: the front stops reading the socket, the core thread stops taking the lane's requests.
 * 4. A large response stays in the store. The front fetches it in pieces while the client reads, which cross
 *    through shared buffers as long as there are unused ones.
 * 5. The front keeps the deadlines, and the core thread counts the statistics of calls.
 * 6. The transport's reservation for a request also covers its way to the core thread. Only a backlog of a few
 *    kilobytes (`RELAY_BACKLOG_SIZE_MIN`) counts a second time.
 * 7. A large event crosses once for all its watchers, through the mirror. A small one is in each watcher's record, since
 *    copying it costs less than referring to it.
 *
 * Read: limits, link, byte_queue, records, lane, mirror, piece_buffers; on a front thread: front, front_calls,
 * front_body; on the core thread: core, core_calls, core_body.
 */
export { CoreRelay, type RelayedServices } from "./core.ts";
export { type FrontClient, FrontRelay, type MethodShape } from "./front.ts";
export { type LinkEnd, linkEnds } from "./link.ts";
export { Mirror, mirrorMemory } from "./mirror.ts";
