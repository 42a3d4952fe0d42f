/**
 * The transport between members: its interface, and its implementation as etcd's peer protocol over HTTP/1.1.
 *
 * It knows nothing of what messages, snapshots and requests mean, of sockets, or of who belongs to the cluster beyond
 * what it is told. Nothing here reads a clock, sets a timer or opens a connection but through `io`.
 *
 * The receiver opens the connection: a member asks each peer for two streams, one of appends and one of all
 * other messages, and the peer writes them into its responses. While no stream is open, messages are sent as POST
 * requests.
 *
 * Invariants
 * 1. Sending never waits or throws: a message that cannot be sent is dropped, and the peer is reported as unreachable.
 * 2. Nothing is handled on arrival: the handler only queues messages.
 * 3. A message is sent once, on one stream or in one POST. Only Raft may send a lost message again.
 * 4. The handler gets only messages that name this cluster, this member as the recipient, and a credible sender.
 * 5. Whatever peers send, the memory that it takes and the time for which it is kept are limited.
 * 6. A fenced proposal is read only by a program that honors its fence.
 *
 * Below: http/ (HTTP/1.1 over byte streams) and codec/ (the bytes of messages and streams).
 *
 * Read: transport; identity, fence, limits, complaints, handler_gate, context; for one peer: url_picker, peer_status,
 * peer_statistics, link, stream_kind, stream_writer, stream_reader, post, pipeline, prober, peer; for members
 * that are not known yet: remotes; for the peer port: routes (bodies, reply), request_server, snapshots/ (encoding,
 * post, intake, pieces); request_call; reports; peer_transport.
 */
export { PEER_REQUESTS_MAX } from "./http/mod.ts";
export { PeerTransport, type PeerTransportParts } from "./peer_transport.ts";
export { PeerMetrics, PeerStatistics } from "./peer_statistics.ts";
export { ENTRIES_PROTOCOL } from "./stream_kind.ts";
export { urlAsker } from "./request_call.ts";
export { ReportClient } from "./reports.ts";
export type { AskUrl, PeerRequest, PeerResponse, SnapshotView, Transport, TransportHandler } from "./transport.ts";
