/**
 * Member to member: what a member needs of the way to its peers, what it offers them, and that way itself: etcd's protocol
 * over HTTP/1.1, in both directions.
 *
 * It knows nothing of what messages, snapshots and requests mean, of sockets, or of who belongs to the cluster beyond what
 * it is told. Nothing here reads a clock, sets a timer or opens a connection but through `io`.
 *
 * The receiver opens the connection: a member asks each peer for two streams, one of appends and one of all
 * other messages, and the peer writes them into its responses. What there is no stream for is posted.
 *
 * Invariants
 * 1. Sending never waits and never fails out loud: what cannot be sent is dropped, and reported as unreachable.
 * 2. Nothing is handled on arrival: the handler queues.
 * 3. A message leaves on one way only, once: what a stream or a post has lost is raft's to send again, or stays lost.
 * 4. What the handler is given comes from a member of this cluster, for this member, and in the name of who sent it, as far
 *    as names are enough to tell.
 * 5. Whatever others send, what is kept of it is bounded in size and in time.
 * 6. A fenced proposal is read only by a program that honors its fence.
 *
 * Below: http/ (HTTP/1.1 over byte streams) and codec/ (the bytes of messages and streams).
 *
 * Read: transport; identity, fence, context; to a peer and from it: stream_kind, stream_writer, stream_reader, post,
 * pipeline, prober, peer;
 * to those who are not known yet: remotes; the port: routes with bodies, request_server,
 * snapshots/ (encoding, post, intake, pieces); request_call; reports; peer_transport.
 */
export { PEER_REQUESTS_MAX } from "./http/mod.ts";
export { PeerTransport, type PeerTransportParts } from "./peer_transport.ts";
export { PeerMetrics, PeerStatistics } from "./peer_statistics.ts";
export { urlAsker } from "./request_call.ts";
export { ReportClient } from "./reports.ts";
export type { AskUrl, PeerRequest, PeerResponse, SnapshotView, Transport, TransportHandler } from "./transport.ts";
