/**
 * Every bound of the server, with its name and the effect of reaching it. Each queue, cache, loop and retry must have
 * its bound here. (Bounds that an operator sets are flags; their defaults are in cli/flags.)
 * The file is long so that they can be read, and added up, in one place.
 */

/** Largest safe revision, version or limit from a client: int64 values beyond are clamped where they are only compared. */
export const CLAMP_MAX = Number.MAX_SAFE_INTEGER;

/**
 * Levels of nested transactions that are decoded, well within the stack of every runtime. Deeper ones are answered "too
 * many operations", which `--max-txn-ops` says far earlier.
 */
export const TXN_DEPTH_MAX = 1000;

/** Deeper still it is malformed input: Go's parser counts two messages a level and stops at 10,000. */
export const TXN_DEPTH_VALID_MAX = 4999;

/** Slots of an IdMap, 8 bytes each. A connection keeps them for life, and no budget counts them. */
export const ID_MAP_SLOTS_MAX = 1024;

// rpc/http2: what one connection, and all connections together, may make the server hold or do.

/** Bytes that all connections of a server may have buffered; above it a call is answered RESOURCE_EXHAUSTED and new streams are refused. */
export const RPC_BUFFERED_BYTES_MAX = 256 * 1024 * 1024;
/** The least that an operator may set for that: a few requests of the size that etcd lets through. */
export const BUFFERED_BYTES_MIN = 16 * 1024 * 1024;
/**
 * The first bytes that a connection holds, up to this size or this share of the budget, come out of a part of it that is
 * kept for them: a client that holds little is served however much the others hold (see base/budget).
 */
export const BUDGET_FIRST_SIZE_MAX = 16 * 1024;
export const BUDGET_FIRST_SIZE_FRACTION = 1 / 64;
export const BUDGET_FIRST_POOL_FRACTION = 1 / 4;
/** Milliseconds after which a client may try again that was refused because it, or all clients, hold too much... */
export const CLIENT_WAIT_MS = 1000;
/** ... and the fewest for one that asks too often: it would else come back while its requests are still counted. */
export const CLIENT_WAIT_MS_MIN = 20;
/** Clients of one kind that are known, at which those who have left are forgotten; and then at twice what is left. */
export const ACCOUNTS_PRUNED_AT_MIN = 1024;
/** Bytes that a request moves, either way, for which it counts as one more request of its client. */
export const REQUEST_COST_SIZE = 4096;
/** What an open stream counts in that budget beside its buffers (its header list's size, if that is more): bounds streams too. */
export const HTTP2_STREAM_COST = 1024;
/** What each header field counts that was made for this stream alone, and is in no header table: five short ones take 1 KB. */
export const HTTP2_FIELD_COST = 224;
/** Streams open at once on a connection unless the operator says otherwise; one more is refused (REFUSED_STREAM). */
export const HTTP2_CONCURRENT_STREAMS_MAX = 0xffff_ffff;
/** Size of a request's header list (grpc-go: 16 MiB); above it the stream is reset (FRAME_SIZE_ERROR, as grpc-go does). */
export const HTTP2_HEADER_LIST_SIZE_MAX = 256 * 1024;
/** Size of a header block as it arrives, coded; above it the connection ends (ENHANCE_YOUR_CALM), as its header table is lost. */
export const HTTP2_HEADER_BLOCK_SIZE_MAX = 256 * 1024;
/** CONTINUATION frames of one header block; one more ends the connection (ENHANCE_YOUR_CALM). */
export const HTTP2_CONTINUATION_FRAMES_MAX = 64;
/** Bytes that a client may send on a stream before the handler has taken them; then it waits for WINDOW_UPDATE. */
export const HTTP2_STREAM_WINDOW_SIZE = 1024 * 1024;
/** The same for all streams of a connection. */
export const HTTP2_CONNECTION_WINDOW_SIZE = 8 * 1024 * 1024;
/** Largest integer in a header block (RFC 7541, section 5.1): larger ones end the connection (COMPRESSION_ERROR). */
export const HPACK_INTEGER_MAX = 0x0fff_ffff;
/** Header blocks remembered for a connection, and the size up to which one is; when full all are forgotten. */
export const HPACK_CACHED_BLOCKS_MAX = 64;
export const HPACK_CACHED_BLOCK_SIZE_MAX = 128;
/** Fields made for all of these blocks together; when there would be more, all blocks are forgotten. */
export const HPACK_CACHED_FIELDS_MAX = 128;
/** Output buffers kept for reuse by a server; more are left to the garbage collector. */
export const HTTP2_OUTPUT_BUFFERS_KEPT_MAX = 64;
export const HTTP2_OUTPUT_BUFFER_SIZE = 64 * 1024;
/** Written to one connection in one turn of the event loop; the rest follows in later turns. */
export const HTTP2_TURN_WRITE_MAX = 256 * 1024;
/** One stream's share of a connection before the next stream's turn comes. */
export const HTTP2_SLICE_SIZE = 16 * 1024;
/** A message up to this size goes straight to an idle connection's output; larger ones take their turns. */
export const HTTP2_DIRECT_WRITE_MAX = 64 * 1024;
/** Output waiting for the socket above which a connection is no longer read: a client that does not read may not ask either. */
export const HTTP2_OUTPUT_BACKLOG_MAX = 256 * 1024;
/** Milliseconds spent on input in a turn, that of all connections together; the rest is read in later turns... */
export const READ_SHARE_MS = 2;
/** ... and it is less, down to so much, while turns last longer than they should: requests may take longer to answer than to read... */
export const READ_SHARE_MS_MIN = 0.05;
export const READ_TURN_MS = 5;
/** ... except for input up to this size, which is read at once: clients that send little do not wait for those that send much. */
export const READ_AT_ONCE_SIZE = 1024;
/** Milliseconds for which clients that send much are not read at all while what was sent before is still being carried out. */
export const READ_BUSY_WAIT_MS = 50;
/** Milliseconds of a turn for all connections of one address while others send, and the most waiting reads of it in a turn. */
export const ADDRESS_SHARE_MS = 0.5;
export const ADDRESS_READS_PER_TURN = 32;
/** An address counts as alone when no other one has sent for so many milliseconds. */
export const ADDRESS_ALONE_MS = 1000;
/** A connection trickles after so many reads in a row of at most so many bytes, and until a read brings so many. */
export const TRICKLE_READS = 8;
export const TRICKLE_SIZE = 4;
export const TRICKLE_END_SIZE = 64;
/** After so many reads it is judged anew: whole requests can be smaller than that, too. */
export const TRICKLE_READS_MAX = 40;
/** Milliseconds for which its bytes then gather before each read. */
export const TRICKLE_PAUSE_MS = 100;
/** Milliseconds for which a WebSocket is not read after streams have used up their part of a turn. */
export const WEBSOCKET_PAUSE_MS = 4;
/** A connection floods when so many frames wait: more than 1,200 calls. An honest client waits for answers before. */
export const HTTP2_FLOOD_FRAMES = 2400;
/** Behind so many frames that wait, the socket is read so many more times, up to this size, to see whether a flood follows. */
export const HTTP2_BURST_FRAMES = 64;
export const HTTP2_READS_AHEAD = 16;
export const HTTP2_READ_AHEAD_SIZE = 512 * 1024;
/** While answers to a flood wait, it is still read once in so many turns: its pings and resets must arrive. */
export const HTTP2_FLOOD_SENDS_PER_READ = 8;
/** For so many milliseconds after a small read, the share is only as long as half of all else in a turn, or this part of it. */
export const READ_CALM_MS = 100;
export const READ_SHORT_FRACTION = 1 / 8;
/** Floods then pause after each read, so many times as long as it took, and at most so many milliseconds. */
export const READ_FLOOD_PAUSE_FACTOR = 4;
export const READ_FLOOD_PAUSE_MS_MAX = 50;
/** The factor for a flood whose calls or answers pile up. Most of the work for it comes after its turn. */
export const READ_PILING_PAUSE_FACTOR = 24;
/** Milliseconds of a turn for the tasks of one `Pacer`, and the most tasks in them. */
export const PACED_TURN_MS = 0.25;
export const PACED_TASKS_PER_TURN = 128;
/** Milliseconds of its pause between turns while more tasks wait than honest clients cause; by default so many. */
export const PACED_PAUSE_MS = 2;
export const PACED_FLOOD_TASKS = 1200;
/** So few tasks are not worth pacing, such as the ends of the calls of most connections that are lost. */
export const PACED_AT_ONCE_TASKS = 16;
/**
 * Frames that cost the server work and serve no call (PING, SETTINGS, PRIORITY, empty DATA, our own errors): a connection
 * starts with this credit, regains so much a second, for each call, and 1 for each DATA frame either way (grpc-go pings
 * while it receives, to measure the line); without credit it ends (ENHANCE_YOUR_CALM).
 */
export const HTTP2_CONTROL_CREDIT_MAX = 10_000;
export const HTTP2_CONTROL_CREDIT_PER_SECOND = 1000;
export const HTTP2_CONTROL_CREDIT_PER_CALL = 4;
/** WINDOW_UPDATEs by less cost credit too; larger ones are bounded by what we sent, as windows end at 2^31 - 1. */
export const HTTP2_WINDOW_UPDATE_FREE_MIN = 1024;
/** DATA for a stream that we have ended costs credit up to this size; a larger frame costs its sender more than us. */
export const HTTP2_LATE_DATA_FREE_MIN = 1024;
/** What a SETTINGS frame or an error costs of it; the others cost 1. */
export const HTTP2_CONTROL_COST_HIGH = 10;
/** Streams that the client reset before any answer: credit and regain a second; without credit the connection ends (ENHANCE_YOUR_CALM). */
export const HTTP2_RESET_CREDIT_MAX = 10_000;
export const HTTP2_RESET_CREDIT_PER_SECOND = 1000;
/** Closed streams remembered, to tell late frames from invalid ones; frames for older ones count as late. */
export const HTTP2_CLOSED_STREAMS_KEPT = 128;
/** A connection without preface and SETTINGS after so long is dropped. */
export const HTTP2_PREFACE_TIMEOUT_MS = 20_000;
/** From the first GOAWAY of a drain to the second, if the client does not answer the ping between them. */
export const HTTP2_DRAIN_PING_TIMEOUT_MS = 1000;
/** The answer to a bandwidth probe that no data takes along is sent after one to two of these. */
export const HTTP2_PROBE_TICK_MS = 10;
/**
 * How long a connection that we ended stays open for the client to read our last frames, unless the client ends it
 * first.
 */
export const HTTP2_LINGER_MS = 1000;
/** A stream's queue above which `send` asks the sender to hold back, and the size at which it may go on. */
export const HTTP2_SEND_HIGH_WATER = 256 * 1024;
export const HTTP2_SEND_LOW_WATER = 64 * 1024;
/** Small messages that wait on a stream, in either direction, share blocks of this size. */
export const HTTP2_BLOCK_SIZE = 4096;
/** One output buffer that the client's socket does not take for so long: the connection is dropped (grpc-go: TCP_USER_TIMEOUT, 20 s). */
export const HTTP2_WRITE_STALL_MS = 60_000;
/** A queue that the client's window has not let move for so long is dropped with its stream (CANCEL), unless both sides of that stay open. */
export const HTTP2_REPLY_STALL_MS = 5 * 60_000;

// rpc/grpc

/** Size up to which a message is compressed in one go; larger ones are sent as they are, which gRPC allows for each message. */
export const GRPC_COMPRESSED_MESSAGE_MAX = 1024 * 1024;
/** What a streaming call counts beside its stream: its handler keeps a state of its own. */
export const GRPC_STREAM_COST = 1024;
/** Messages of one stream that are taken in one turn; the rest follows in later turns. */
export const GRPC_MESSAGES_PER_TURN = 256;
/** First allocation for a message that spans frames; it doubles as bytes really arrive, whatever size the client announced. */
export const GRPC_MESSAGE_BUFFER_FIRST = 1024;

/**
 * Work done in one step of a resumable job, in the store's units (about 0.2 us each, so a step takes about a
 * millisecond): then ticks, appends and other requests get their turn.
 */
export const JOB_STEP_BUDGET = 4096;

/**
 * Operations of a transaction that are read, checked or executed in one step. Each takes up to 2 us, so a step takes about a
 * millisecond.
 */
export const TXN_STEP_OPERATIONS = 512;
/** Bytes that a comparison or an operation of a read-only transaction takes until it is answered. A client sends it in ten. */
export const TXN_OPERATION_COST = 1536;

/**
 * Longer transactions may have so many operations that they take several steps. Shorter ones have at most 8,000, all of them
 * empty, which take a millisecond to read and are then refused.
 */
export const TXN_TURN_SIZE_MAX = 16 * 1024;

/** Bytes of proposals of other members that may be looked at in steps at the same time; of more, some are lost. */
export const LONG_PROPOSALS_SIZE_MAX = 8 * 1024 * 1024;

/**
 * Milliseconds between two steps of a compaction, unless the operator says otherwise. A step takes about one, so requests
 * keep two thirds of the processor, and a gigabyte of history is gone after some five seconds.
 */
export const COMPACTION_PAUSE_MS = 2;

/** Up to this many bytes of records are copied into a response at once; more stay in the store until they can be sent. */
export const RESPONSE_COPY_SIZE_MAX = 64 * 1024;

/**
 * A compaction waits for clients that still read what it removes. So often it looks at them, in milliseconds: an answer of
 * which nothing was read since the last look is given up, and so is one that is in the way at so many looks.
 */
export const PIN_LOOK_INTERVAL_MS = 15_000;
export const PIN_LOOKS_MAX = 20;

/** Committed entries that wait to be applied; with more, new proposals are answered "too many requests" (as etcd). */
export const UNAPPLIED_ENTRIES_MAX = 5000;

/**
 * Proposals of other members, and bytes of them, that wait for the next leader while this one hands over, and for how
 * long: proposals beyond these bounds are dropped, and their clients are told that they timed out, as by etcd.
 */
export const FORWARDED_HELD_MAX = 4096;
export const FORWARDED_HELD_SIZE_MAX = 64 * 1024 * 1024;
export const FORWARDED_HELD_MS_MAX = 5000;
/** Milliseconds for which a proposal that cannot be carried out is refused without a line in the log, after one with. */
export const PROPOSAL_COMPLAINT_MS = 60_000;
/** Bytes of proposals queued for the next append; beyond it new ones are answered "too many requests". */
export const PROPOSALS_SIZE_MAX = 256 * 1024 * 1024;

/** Bytes of the blocks that small entries of the log are cut out of; one above a sixteenth gets an array of its own. */
export const ENTRY_BLOCK_SIZE = 64 * 1024;

/** Bytes of committed entries that raft hands out at once. */
export const COMMITTED_SIZE_MAX = 16 * 1024 * 1024;

/** Bytes of entries in one message between members (etcd's figure); the rest goes into the next message. */
export const RAFT_MESSAGE_SIZE_MAX = 1024 * 1024;

/** Appends on their way to one member (etcd's figure); with as many, the next waits for an acknowledgement or a heartbeat. */
export const RAFT_INFLIGHT_MESSAGES_MAX = 512;

/** Reads that wait for a quorum to confirm their leader, or for the first commit of its term; of more, none is taken. */
export const RAFT_READS_MAX = 65_536;

/** Bytes of applied entries kept in memory for followers; older ones go even before their count is reached. */
export const LOG_MEMORY_SIZE_MAX = 64 * 1024 * 1024;

/** The log in memory is cut back once per this many entries. */
export const LOG_COMPACTION_SLACK = 100;

/** ... and kept for a member that a snapshot is on its way to; beyond, that member will need another one. */
export const LOG_HELD_SIZE_MAX = 256 * 1024 * 1024;

/** Messages from other members, and their bytes, that wait for the next turn; more are dropped, as if they had been lost. */
export const INBOX_MESSAGES_MAX = 4096;
export const INBOX_SIZE_MAX = 64 * 1024 * 1024;

/** Snapshots on their way to other members at once (etcd's figure); of another one raft is told that it failed. */
export const SNAPSHOT_SENDS_MAX = 16;
/** Snapshots being received at once; another one is refused, and its sender tries again. */
export const SNAPSHOT_RECEIVES_MAX = 2;
/** Bytes of a received snapshot gathered for one write. */
export const SNAPSHOT_RECEIVE_BLOCK_SIZE = 1024 * 1024;
/** Milliseconds for which the log is held after a snapshot has arrived, until its receiver has caught up (etcd's figure). */
export const SNAPSHOT_RELEASE_DELAY_MS = 30_000;

// peer/codec

/**
 * Bytes of one message from another member: an entry as large as `--max-request-bytes` lets one become, and then some (etcd
 * reads up to 512 MiB). One that is larger, or says so, ends its connection. Memory is taken only as bytes arrive.
 */
export const PEER_MESSAGE_SIZE_MAX = 128 * 1024 * 1024;
/** The same for the message ahead of a snapshot's database (etcd's figure). */
export const PEER_SNAPSHOT_HEAD_SIZE_MAX = 64 * 1024 * 1024;

/**
 * Membership changes that wait for an answer; more are answered "too many requests". Also changes that wait to be proposed,
 * those that other members have passed on included; of more, these are lost, and their clients told that it took too long.
 */
export const MEMBERSHIP_CHANGES_MAX = 64;

/** Streams to be ended together; closed ones among them are let go of when there are so many, and then at twice what is left. */
export const OPEN_STREAMS_PRUNED_AT_MIN = 64;

/** Requests that wait at once for this member to apply what is committed; more are told that it took too long. */
export const APPLIED_WAITS_MAX = 4096;

/** Body of a question about a lease (etcd's bound); a larger one is answered 413. */
export const LEASE_QUESTION_SIZE_MAX = 64 * 1024;
/**
 * Questions of other members that take work in proportion to what is stored (hashes, the keys of a lease) and are answered
 * at the same time; one more is answered 503, and asked again, or not counted.
 */
export const LONG_QUESTIONS_MAX = 16;

/** Milliseconds after which a turn of the member's loop stops taking up more work and lets others run. */
export const TURN_MS_MAX = 3;
/** The part of that after which it begins no further step of a job. A put needs several turns, and waits for the jobs of each. */
export const TURN_JOBS_FRACTION = 1 / 6;

/**
 * Log: bytes of one physical write. A larger append is split, each part durable before the next begins; so an
 * interrupted write leaves no longer tail behind, and recovery refuses longer ones.
 */
export const WAL_WRITE_SIZE_MAX = 8 << 20;

/** Log: bytes of the encoding buffer that are kept between appends. A larger append allocates, and lets go after. */
export const WAL_BUFFER_SIZE = 1 << 20;

/** Log: bytes of records that need no sync (commit indexes) waiting for the next append. More are written at once. */
export const WAL_UNSYNCED_SIZE_MAX = 128 << 10;

/** Log: bytes read at a time on start; between two reads the event loop runs. Grows for a record that is larger. */
export const WAL_READ_BLOCK_SIZE = 4 << 20;

// cli/log

/** Lines of one level and message written in one second; of those beyond, one in LOG_SAMPLE_THEREAFTER is (zap's figures, as etcd sets them). */
export const LOG_SAMPLE_FIRST = 100;
export const LOG_SAMPLE_THEREAFTER = 100;
/** Messages whose lines are counted; when full, all counts start again, so that at worst more is written. */
export const LOG_SAMPLE_MESSAGES_MAX = 4096;
/** Tries, a millisecond apart, to write a line to an output that takes no more; then lines are dropped and counted until it does. */
export const LOG_WRITE_TRIES = 20;

// audit log

/** Characters or bytes of one name or key that are written; the rest is left out, and the size told. */
export const AUDIT_NAME_SIZE_MAX = 1024;
/** Text of a call's keys after which no further one is written; how many were left out is told. */
export const AUDIT_RANGES_SIZE_MAX = 8 * 1024;
/** Requests of reads that are kept until their answer, in case that is a refusal; of a larger one its text is made at once. */
export const AUDIT_REQUEST_KEPT_SIZE_MAX = 4 * 1024;
/** Refused TLS handshakes of a second that are written down; the others are counted. */
export const AUDIT_HANDSHAKES_PER_SECOND_MAX = 20;
/** Bytes of a block of lines, which is one write... */
export const AUDIT_BLOCK_SIZE = 64 * 1024;
/** ... and blocks that may wait for it; of more, lines are lost and counted, or with --audit-strict calls refused. */
export const AUDIT_BLOCKS_MAX = 256;
/** Milliseconds in which lines are gathered for a write. */
export const AUDIT_GATHER_MS = 20;
/** Milliseconds after which an output that has failed is tried again... */
export const AUDIT_RETRY_MS = 1000;
/** ... and a pipe that is full. */
export const AUDIT_PIPE_RETRY_MS = 10;
/** Milliseconds between looks whether the file is still where it was. */
export const AUDIT_FILE_LOOK_MS = 1000;
/** Milliseconds that the last lines have when the server stops. */
export const AUDIT_STOP_MS = 100;

/** Leases that one second revokes (etcd's rate). When more expire together, a new primary spreads them over later seconds. */
export const LEASE_REVOKES_PER_SECOND = 1000;
/** Expired leases taken in one round; the rest waits for the next round, half a second later. */
export const LEASE_EXPIRED_MAX = LEASE_REVOKES_PER_SECOND / 2;
/** Remaining times proposed in one entry; the rest goes into the next entry. */
export const LEASE_CHECKPOINTS_MAX = 1000;

// io/rpc_local, rpc/connect and http: calls that do not come through the HTTP/2 engine.

/** Bytes a handler may queue on a streaming call from code; above it `send` returns false until the caller has taken enough. */
export const LOCAL_STREAM_HIGH_WATER = 128 * 1024;
/** The handler is told to go on below this. */
export const LOCAL_STREAM_LOW_WATER = 32 * 1024;
/** What each message in between counts beside its bytes. */
export const LOCAL_MESSAGE_COST = 128;
/** What a call of Lock or Election counts, which is a client of this member itself and may wait for as long as its caller. */
export const LOCAL_CLIENT_COST = 8 * 1024;

/**
 * The store's slabs (src/mvcc): buffers of this size hold the records. A full one is followed by the next; how many there
 * may be is decided by the quota (`--quota-backend-bytes`), not here.
 */
export const SLAB_SIZE = 4 * 1024 * 1024;

/** A record above this gets a buffer of its own instead of leaving the end of a slab unused (at most an eighth). */
export const LARGE_RECORD_SIZE = SLAB_SIZE / 8;

/** Empty slabs kept for reuse; those freed above go back to the system at once. */
export const SLAB_POOL_MAX = 2;
/** Values of at least this size leave memory once they are outdated and in the database. Smaller ones would save too little. */
export const SHELVED_VALUE_SIZE_MIN = 1024;
/** Bytes of such a value that share a checksum, and so are read together. */
export const SHELVED_BLOCK_SIZE = 8 * 1024;
/** Bytes by which memory may grow at least, while a database is loaded, before outdated values leave it. */
export const SHELVING_GROWTH_MIN = 32 * 1024 * 1024;

/** Rows of the history per chunk; a full one is followed by the next. Ids inside a chunk fit in 16 bits. */
export const HISTORY_CHUNK_ROWS = 16384;

/** Keys or children of a node of the key index; a full one is split. */
export const INDEX_NODE_KEYS = 64;

/** Counts of the pages that follow a page, remembered for readers of old revisions; the oldest is forgotten. */
export const PAGE_COUNTS_MAX = 64;

/** Keys longer than this are not remembered with a page's count; the count is then made again. */
export const PAGE_COUNT_KEY_SIZE_MAX = 4096;

/** Compaction hashes remembered for HashKV, as in etcd; of more, those of the smallest revisions are forgotten. */
export const COMPACTION_HASHES_MAX = 10;
/** Smaller pieces of a request to Connect are joined to blocks of this size: kept by itself, each takes far more than its bytes. */
export const CONNECT_REQUEST_BLOCK_SIZE = 4 * 1024;
/** Times a message counts against the buffered bytes on its way through Connect or the gateway: read, converted, encoded and framed. */
export const CONNECT_COPIES = 4;
/** Bytes that the library's chain of generators takes for each direction of an open stream. */
export const CONNECT_STREAM_COST = 56 * 1024;

/** Renewals of one keep-alive stream that wait for an answer; with more, the stream is not read. */
export const LEASE_RENEWALS_MAX = 1024;

/** Leases whose waiting renewals are looked at again in one round; the others follow in the next one, half a second later. */
export const LEASES_RETRIED_MAX = 4096;
/** Keys of a lease copied into a response in one step. */
export const LEASE_KEYS_PER_STEP = 2048;
/** Leases written into a response in one step. */
export const LEASES_PER_STEP = 4096;
/** Nesting of a JSON request (Go's decoder: 10,000), so that reading it cannot exhaust the stack; deeper is malformed. */
export const GATEWAY_JSON_DEPTH_MAX = 3001;
/** Values in one request of JSON, at the gateway and over Connect. It is read in one turn, 30 ms for so many. */
export const JSON_VALUES_MAX = 100_000;
/** Characters of a number in a large request in JSON over Connect. */
export const JSON_NUMBER_SIZE_MAX = 100;
/** Large messages of streams are converted to JSON with pauses while more than so many wait for the one at hand. */
export const GATEWAY_FLOOD_STREAMS = 1;
/** A message of a stream of the gateway is one chunk up to this size, since simple clients parse chunk by chunk. */
export const GATEWAY_WHOLE_LINE_SIZE_MAX = 2 * 1024 * 1024;
/** Answers up to this size are turned into JSON at once, larger ones piece by piece. */
export const JSON_AT_ONCE_SIZE = 16 * 1024;
/** Size of a JSON request body, or of one message of a stream of them; more is answered RESOURCE_EXHAUSTED. (etcd reads on.) */
export const GATEWAY_BODY_SIZE_MAX = 16 * 1024 * 1024;
/** First allocation for a WebSocket message that arrives in pieces; it doubles as bytes really arrive. */
export const WEBSOCKET_MESSAGE_BUFFER_FIRST = 1024;

/** etcd's allowance beyond `--max-request-bytes` for a watch response before it is fragmented, and for a received message. */
export const WATCH_FRAGMENT_OVERHEAD = 512 * 1024;

// watch

/** Watch: bytes waiting in one stream's outbox. Above it, the watchers of the stream fall behind and catch up from history. */
export const WATCH_OUTBOX_SIZE_MAX = 1 << 20;
/** Watch: bytes waiting in all outboxes. Above it, every stream is given one response at a time. */
export const WATCH_QUEUED_SIZE_MAX = 64 << 20;
/** What a watcher counts against its client's share of the buffered bytes, beside its keys; one for which there is no room is refused. */
export const WATCHER_COST = 512;
/** Watch: distinct revisions in one response of a watcher that catches up (etcd's figure); the rest goes into the next one. */
export const WATCH_BATCH_REVISIONS_MAX = 1000;
/** Watch: bytes after which a response of a watcher that catches up takes no further revision. */
export const WATCH_BATCH_SIZE = 128 << 10;
/** ... and the same for one that is too large to be encoded at once (etcd has no such bound). */
export const WATCH_LARGE_BATCH_SIZE = 16 << 20;
/** Watch: bytes of events encoded at once. A larger response is encoded while the client takes it. */
export const WATCH_BLOCK_SIZE_MAX = 256 << 10;
/** Watch: views of the assembly buffer that are kept, one for each message size below; for a larger message one is made. */
export const WATCH_VIEWS_MAX = 4096;
/** Watch: bytes taken from outboxes in one turn, at least; other streams follow in the next one. */
export const WATCH_FLUSH_SIZE = 512 << 10;
/** Watch: keys and ranges around one key that are looked at in one step; the others follow in the next one. */
export const WATCH_FOUND_MAX = 1024;
/** Watch: watchers of one client that are forgotten, or told of progress, in one step. */
export const WATCH_CHORE_WATCHERS = 1024;
/** Watch: rows, or runs of neighbouring ones, gathered by one sweep over all keys and ranges. When full, all are delivered. */
export const WATCH_GATHERED_ROWS_MAX = 1 << 17;
/** Path and query of an HTTP request; a longer one is answered 414. */
export const HTTP_PATH_SIZE_MAX = 16 * 1024;
/** Requests remembered by the key that their clients gave them, so that none is carried out twice, and size of a key. */
export const SEEN_REQUESTS_MAX = 16_384;
export const IDEMPOTENCY_KEY_SIZE_MAX = 64;
/** Header block of an HTTP request that is no gRPC (etcd: 1 MiB); a larger one is answered 431. */
export const HTTP_HEADER_SIZE_MAX = 64 * 1024;
/** Milliseconds a connection may take to send a request's header block, or stay idle before it (etcd: 5 min for the former); then it is closed. */
export const HTTP_HEADER_TIMEOUT_MS = 5 * 60 * 1000;
/** Milliseconds for a TLS handshake (etcd's figure); then the connection is closed. */
export const TLS_HANDSHAKE_TIMEOUT_MS = 10_000;
/** Milliseconds after which a turn of the event loop begins no more handshakes of a listening socket. */
export const TLS_HANDSHAKES_TURN_MS = 1;
/** Milliseconds until a changed certificate is shown, on runtimes that cannot be told for each connection. */
export const TLS_REFRESH_MS = 1000;
/** Bytes of an HTTP/1.1 connection that are parsed at once; a request after the one being served is the last for now. */
export const HTTP_READ_SIZE = 1024;
/** While more than so many connections send requests without waiting for the answers, they are served with pauses. */
export const HTTP_PIPELINES_FLOOD = 1;
/** Milliseconds spent on the input of such a connection in a turn of the event loop; the rest follows in later turns. */
export const HTTP_TURN_READ_MS = 0.2;
/** Milliseconds for an answer to a client that has closed its half of such a connection. Then it counts as gone. */
export const HTTP_LAST_ANSWER_MS = 100;
/** What each request of such a connection that is served, or waits behind another, counts in its share of the budget. */
export const HTTP_REQUEST_COST = 4 * 1024;
/** The same for a request on HTTP/2 that is no native gRPC: each has a fetch request, and streams of its own, while it lasts. */
export const HTTP2_EXCHANGE_COST = 12 * 1024;
/** Connections held before the member is ready to serve; more are dropped. */
export const HTTP_EARLY_CONNECTIONS_MAX = 1024;
/** keelson.v1.Watch: milliseconds of silence after which a heartbeat is due whatever happens (15 s are promised)... */
export const BROWSER_WATCH_HEARTBEAT_MS = 12_000;
/** ... after which the watchers are asked how far they are, for the heartbeat to say it... */
export const BROWSER_WATCH_PROGRESS_MS = 9000;
/** ... and between looks at the clock. */
export const BROWSER_WATCH_TICK_MS = 1000;
/** Watchers that one request for several of them creates in a turn. */
export const BROWSER_WATCH_CREATES_PER_TURN = 64;
/** After a larger response, the watch of a browser waits for its turn. */
export const BROWSER_WATCH_AT_ONCE_SIZE = 16 * 1024;
/** Text of a large JSON answer that is made in one step, and the bytes of it read at once; the next step follows when the client has taken it. */
export const JSON_PIECE_SIZE = 64 * 1024;
/** Answers of Connect and the gateway above this are converted and sent piece by piece, below it whole. */
export const WHOLE_ANSWER_SIZE_MAX = 256 * 1024;
/** What an answer that is sent in pieces counts against the buffered bytes. */
export const PIECED_ANSWER_COST = 4 * JSON_PIECE_SIZE;
/** Milliseconds without the client taking anything of such an answer, after which it is given up and its rows are released. */
export const PIECED_ANSWER_STALL_MS = 5 * 60 * 1000;
/** Milliseconds of one turn of the event loop spent on such pieces, of all answers together; the rest follows in later turns. */
export const PIECED_ANSWER_TURN_MS = 0.5;
/** Milliseconds in which a client takes nothing of what its HTTP/1.1 connection has to send; then the connection is dropped. */
export const HTTP_WRITE_STALL_MS = 60_000;

// cli

/**
 * File descriptors kept from clients: as many as etcd keeps, or this share of all where that is more, as every segment of
 * the log stays open. Connections that would need one of these are closed as they come.
 */
export const DESCRIPTORS_RESERVED_MIN = 150;
export const DESCRIPTORS_RESERVED_FRACTION = 1 / 8;

/** Connections of other members, at most, and as a share of all descriptors; more are closed as they come (a peer takes about ten). */
export const PEER_CONNECTIONS_MAX = 256;
export const PEER_DESCRIPTORS_FRACTION = 1 / 16;

/** Maintenance.Snapshot: streams at once, each of which holds a file and two blocks; one more is answered RESOURCE_EXHAUSTED. */
export const SNAPSHOT_STREAMS_MAX = 16;
/** More than so many are sent with pauses of so many milliseconds. */
export const SNAPSHOT_FLOOD_STREAMS = 2;
export const SNAPSHOT_PAUSE_MS = 10;
/** ... bytes read, hashed and queued in one turn; the next block follows when the client has taken enough of this one... */
export const SNAPSHOT_BLOCK_SIZE = 256 * 1024;
/** ... and milliseconds in which a client takes nothing of it; then the stream ends and the file is let go. */
export const SNAPSHOT_STALL_MS = 5 * 60 * 1000;
/** snapshot save: bytes written to the file at once... */
export const SNAPSHOT_WRITE_SIZE = 1024 * 1024;
/** ... and writes under way at once; with more, the stream is not read. */
export const SNAPSHOT_WRITES_MAX = 2;
/** Tools that work on files: bytes read at once... */
export const FILE_READ_SIZE = 1024 * 1024;
/** ... bytes of the buffers that hold the rows of a file to be written anew; a full one is followed by the next... */
export const ROW_CHUNK_SIZE = 4 * 1024 * 1024;
/** ... rows and keys for which `hashkv` has room at first; it doubles when full... */
export const HASHED_ROWS_MIN = 65536;
/** ... and milliseconds between tries to lock a file, until --timeout is over. */
export const FILE_LOCK_RETRY_MS = 50;
/** Milliseconds between two drawings of a progress bar; what happens in between is not shown. */
export const PROGRESS_INTERVAL_MS = 100;

/** Content subtypes ("application/grpc+proto") that are echoed in answers; calls with further ones are answered without. */
export const GRPC_CONTENT_SUBTYPES_MAX = 16;

// member: the largest key prefixes

/** Milliseconds between two notes of revision and time, between two writings of them, and how many notes are kept. */
export const REVISION_TIMES_NOTE_MS = 1000;
export const REVISION_TIMES_SAVE_MS = 10_000;
export const REVISION_TIMES_MAX = 65_536;
/** Slow calls that are remembered, and bytes of them that may wait for a client that watches them. */
export const SLOW_CALLS_KEPT = 200;
export const SLOW_CALLS_QUEUED_SIZE_MAX = 256 * 1024;
/** Of each request under way so many bytes are kept, to name its keys if it turns out to be slow; so many places are used again. */
export const REQUEST_HEAD_SIZE = 160;
export const REQUEST_HEADS_MAX = 4096;
/** Failed logins to the console from one address, or as one user, that cost no time... */
export const LOGIN_FREE_FAILURES = 5;
/** ... and the longest time that later ones cost. After as long without a failure they are forgotten. */
export const LOGIN_WAIT_MS_MAX = 60_000;
/** Addresses and users whose failures are known; of more, the oldest are forgotten. */
export const LOGIN_ATTEMPTS_KNOWN_MAX = 10_000;
/** Bytes of a login to the console, and of the name in it; of longer names in other logins the log shows as much. */
export const LOGIN_REQUEST_SIZE_MAX = 4096;
export const LOGIN_NAME_SIZE_MAX = 1024;
/** Milliseconds between two overviews of the cluster, and between two looks whether there is reason for one at once. */
export const OVERVIEW_INTERVAL_MS = 2000;
export const OVERVIEW_LOOK_MS = 250;
/** Milliseconds in which another member has to say how it is. */
export const PEER_STATE_MS_MAX = 1000;

/** Milliseconds in which other members have to hash all that they hold, and in which one has to send its database. */
export const PEER_REPAIR_MS_MAX = 120_000;
export const PEER_DATABASE_MS_MAX = 3_600_000;
/**
 * How often what members hashed at their newest compaction is compared, where nothing differs and not all take part. A member that
 * has started since does not remember its hash, and goes through all that it holds each time.
 */
export const COMPACTION_COMPARISONS_MAX = 3;
/** How often members are compared before that is given up: they have to be at the same revision for once... */
export const STATE_COMPARISONS_MAX = 10;
/** ... and the milliseconds between two times. */
export const STATE_COMPARISON_PAUSE_MS = 500;
/** Whoever reaches the peer port can have a member compare all that it holds with the others: not again within so long. */
export const STATE_JUDGEMENT_PAUSE_MS = 10_000;
/** Milliseconds after which a member in quarantine tries again to rebuild its data. */
export const REPAIR_RETRY_MS = 10_000;
/** A member whose data differs again within so many milliseconds stays in quarantine: its machine is not to be trusted. */
export const QUARANTINE_REPEATED_MS = 3_600_000;
/** Entries that a member applies to the data it rebuilds, before it lets others run. */
export const REBUILD_ENTRIES_PER_TURN = 64;
/** Figures that a member remembers: every 5 seconds for an hour, every minute for a day. */
export const SERIES_HOUR_STEP_MS = 5000;
export const SERIES_HOUR_COUNT = 720;
export const SERIES_DAY_STEP_MS = 60_000;
export const SERIES_DAY_COUNT = 1440;
/** Bytes of names, keys and values at which a page of an inspection ends before its limit. */
export const INSPECTION_ANSWER_SIZE_MAX = 1024 * 1024;
/** Places that an inspection looks up in the index in one step: about half a millisecond. */
export const INSPECTION_LOOKUPS_PER_STEP = 100;
/** Bytes that a search looks at in one step: about half a millisecond. */
export const SEARCH_SIZE_PER_STEP = 512 * 1024;
/** Of each value so many bytes are searched; longer ones are no text that somebody looks for. */
export const SEARCHED_VALUE_SIZE_MAX = 1024 * 1024;
/** Size of the text that is searched for. */
export const SEARCH_TEXT_SIZE_MAX = 1024;
/** Folders that are measured at once; when full, the smaller half is forgotten. */
export const SPACE_FOLDERS_MAX = 4096;
/** Bytes of their names. */
export const SPACE_NAME_SIZE_MAX = 256;
/** Searches and countings that clients may have under way at once; each goes through all that is stored. */
export const INSPECTIONS_MAX = 16;
/** The same for one client address. */
export const INSPECTIONS_OF_CLIENT_MAX = 4;
/** Milliseconds between two answers that say how far they are. */
export const INSPECTION_PROGRESS_MS = 250;
/** Key prefixes counted at once to find the largest; when full, the smaller half is forgotten. */
export const SURVEY_PREFIXES_MAX = 1024;
/** The largest of them that are named, in the log and as metrics. */
export const SURVEY_NAMED_MAX = 5;

// storage/bolt: database files

/** Bytes read at a time where a file is read in order, and those that one reader keeps; what was used longest ago goes. */
export const BOLT_READ_SIZE = 1 << 20;
export const BOLT_KEPT_SIZE_MAX = 8 << 20;
/** Bytes of rows visited in one step of a scan. */
export const BOLT_SCAN_STEP_SIZE = 256 * 1024;
/** Levels of a tree of pages; a file with more is damaged (a billion rows make nine of them at the least fan-out of ten). */
export const BOLT_DEPTH_MAX = 64;
/** Bytes of one node of a file, which has to be in memory at once; larger ones are refused. */
export const BOLT_NODE_SIZE_MAX = 1 << 30;
/** Problems that one check of a file tells of; it ends with the last of them. */
export const BOLT_PROBLEMS_MAX = 1000;
/**
 * Bytes of a file being written that are gathered for one write; two such buffers take turns. One has room for the largest
 * page that is written in one piece: a branch with two keys of 32 KiB.
 */
export const BOLT_WRITE_SIZE = 1 << 20;
/** Rows looked at, and bytes of them copied, in one step of writing a file. */
export const BOLT_STEP_ROWS_MAX = 4096;
export const BOLT_STEP_SIZE = 256 * 1024;

// member: checkpoints

/**
 * A checkpoint is made when `--snapshot-count` entries have been applied since the last one, and the log has grown by so
 * many bytes or so much time has passed ...
 */
export const CHECKPOINT_LOG_SIZE = 16 << 20;
export const CHECKPOINT_INTERVAL_MS = 30_000;
/** ... and whatever the number of entries, when the log has grown by so many bytes: a restart replays no more. */
export const CHECKPOINT_LOG_SIZE_MAX = 128 << 20;
/**
 * One is made at once for a compaction that waits for it, but not before this many times as long as the last one took, or
 * the time above.
 */
export const CHECKPOINT_PAUSE = 10;
/** The database is written anew when it is this many times as large as it would be then ... */
export const CHECKPOINT_FILE_GROWTH_MAX = 2;
/** ... and some bytes larger: small files are not worth the trouble. */
export const CHECKPOINT_DEAD_SIZE_MIN = 1 << 20;
/** Wait after a checkpoint that failed; it doubles with each further failure, up to the second figure. */
export const CHECKPOINT_RETRY_MS = 1000;
export const CHECKPOINT_RETRY_MS_MAX = 60_000;
/** Milliseconds between two looks at files that may be purged (etcd's figure). */
export const PURGE_INTERVAL_MS = 30_000;

// peer/http: HTTP/1.1 between members

/** Header block of a request or an answer, or trailers; a larger one is answered 431, or fails the call. */
export const PEER_HTTP_HEAD_SIZE_MAX = 64 * 1024;
/** Extensions of one chunk's size; more end the connection. */
export const PEER_HTTP_EXTENSION_SIZE_MAX = 256;
/** Connections of one server; one more is dropped as it comes. */
export const PEER_HTTP_CONNECTIONS_MAX = 1024;
/** Milliseconds for a request's header block, from its first byte on; then the connection is dropped. */
export const PEER_HTTP_HEAD_TIMEOUT_MS = 30_000;
/** Milliseconds without a request, after which a server drops a connection (etcd's figure). */
export const PEER_HTTP_IDLE_TIMEOUT_MS = 5 * 60 * 1000;
/** Milliseconds between two reads of a request's body; then the connection is dropped. */
export const PEER_HTTP_BODY_TIMEOUT_MS = 60_000;
/** Milliseconds in which a peer takes nothing of what a server has to send; then the connection is dropped (etcd's figure). */
export const PEER_HTTP_STALL_MS = 5000;
/** Bytes waiting for a peer above which a writer is asked to hold back, and those at which it may go on. */
export const PEER_HTTP_HIGH_WATER = 256 * 1024;
export const PEER_HTTP_LOW_WATER = 64 * 1024;
/** Bytes gathered for one write; a larger piece gets a buffer of its own. Each connection keeps one such buffer. */
export const PEER_HTTP_SEGMENT_SIZE = 64 * 1024;
/** Bytes of a request's body that are read at once; two such blocks take turns. */
export const PEER_HTTP_BLOCK_SIZE = 512 * 1024;
/** Body bytes read on, for the connection's next request, of a request that was answered early; beyond, the connection ends. */
export const PEER_HTTP_DISCARD_SIZE_MAX = 256 * 1024;
/** How long a connection that a server ended waits for the client to end it too, so that it can read the last answer. */
export const PEER_HTTP_LINGER_MS = 1000;
/** Unused connections to one address that a client keeps, and for how long; others are closed. */
export const PEER_HTTP_IDLE_CONNECTIONS_MAX = 4;
export const PEER_HTTP_IDLE_CONNECTION_MS = 60_000;

// io: sockets

/**
 * Milliseconds without traffic after which the system asks the other end whether it is still there. A machine that has
 * lost its power closes no connection, so its peers would wait for their whole timeouts. This is a third of etcd's
 * figure, because a leader sends a member nothing else while it believes a snapshot to be on its way there.
 */
export const TCP_KEEP_ALIVE_MS = 10_000;

// peer: messages on their way to other members, and memory that other members can make this one use

/** Bytes of messages that wait for a peer that is slow to read a stream; more messages are dropped and reported. */
export const PEER_STREAM_PENDING_SIZE_MAX = 64 * 1024 * 1024;
/** Bytes of the buffer in which messages are encoded that are kept; after a larger message it is let go. */
export const PEER_WRITER_SIZE_MAX = 4 * 1024 * 1024;
/** Messages that wait to be posted to a peer that has no stream open (etcd's figure); more are dropped and reported. */
export const PEER_PIPELINE_QUEUE_MAX = 64;
/** ... and those being posted at once. */
export const PEER_PIPELINE_POSTS_MAX = 4;
/** Milliseconds from one try to open a stream to the next (etcd's figure). */
export const PEER_DIAL_RETRY_MS = 100;
/** Body of an answer to a raft message, a snapshot or a probe; a larger one counts as a failure. */
export const PEER_REPLY_SIZE_MAX = 64 * 1024;
/** Body of a question (etcd's figure); a larger one is answered 413. */
export const PEER_QUESTION_SIZE_MAX = 64 * 1024;
/** Body of an answer to one; a larger one counts as none. */
export const PEER_ANSWER_SIZE_MAX = 64 * 1024 * 1024;
/** Unknown members that are answered although they are not part of the cluster yet; further ones get no answer. */
export const PEER_REMOTES_MAX = 64;
/** Addresses that such a member may name; with more it is not answered. */
export const PEER_REMOTE_URLS_MAX = 16;
/** Milliseconds in which a peer takes nothing of a snapshot; then it has failed. */
export const PEER_SNAPSHOT_STALL_MS = 30_000;
/** Milliseconds for a peer to bring the last of a snapshot to its disk and answer; then it has failed. */
export const PEER_SNAPSHOT_ANSWER_MS = 2 * 60_000;
/** Bytes of a snapshot that were received and wait for the disk, above which no more is read, and at which it goes on. */
export const PEER_SNAPSHOT_HELD_HIGH = 4 * 1024 * 1024;
export const PEER_SNAPSHOT_HELD_LOW = 1024 * 1024;
/**
 * Milliseconds for which the same complaint is not logged again, and the number of complaints remembered; beyond it,
 * all are forgotten.
 */
export const PEER_COMPLAINT_MS = 60_000;
export const PEER_COMPLAINTS_MAX = 256;
/** Bytes of posted messages and questions that are not complete yet, of all requests together; one more is answered 503. */
export const PEER_BODIES_SIZE_MAX = 256 * 1024 * 1024;
/** Peers that have metrics of their own; all others are counted together, without a name. */
export const PEER_FIGURES_MAX = 1024;
/** Characters of a text from another member that go into a log line. */
export const PEER_LOGGED_TEXT_MAX = 64;
/** Milliseconds that connections have for their last answers when the transport stops. */
export const PEER_STOP_MS = 300;

// access control: what callers that prove who they are may make this process hold or do

/** Passwords that wait to be hashed; one more is answered "too many requests". Each takes about 60 ms of a processor. */
export const PASSWORDS_WAITING_MAX = 256;
/** Milliseconds after which a thread that hashes passwords ends, if there was nothing to hash. */
export const PASSWORD_IDLE_MS = 60_000;
/** Simple tokens that a member knows; the one that was used least recently is forgotten for one more, and its client logs in again. */
export const SIMPLE_TOKENS_MAX = 1_000_000;
/** Milliseconds that may pass between two uses of a token that prolong its life. */
export const TOKEN_RENEWAL_MS = 1000;
/** Signed tokens that were verified and are remembered, and their length; of more, and of longer ones, each use is verified anew. */
export const JWT_KNOWN_MAX = 10_000;
export const JWT_KNOWN_SIZE_MAX = 4096;
/** Milliseconds after which changed files of keys for them count. */
export const JWT_KEYS_LOOK_MS = 1000;
/** Characters of an identity provider's token; longer ones are refused. */
export const PROVIDER_TOKEN_SIZE_MAX = 16 * 1024;
/** Milliseconds by which the clocks of the provider and of this machine may differ. */
export const PROVIDER_LEEWAY_MS = 30_000;
/** Bytes of a document of the provider's, milliseconds that it may take to arrive, and the keys that it may hold. */
export const PROVIDER_DOCUMENT_SIZE_MAX = 1024 * 1024;
export const PROVIDER_TIMEOUT_MS = 5000;
export const PROVIDER_KEYS_MAX = 32;
/** Milliseconds after which the provider's keys are read again, and the least between two attempts. */
export const PROVIDER_KEYS_AGE_MS = 300_000;
export const PROVIDER_PAUSE_MS = 5000;
/** Milliseconds for which a password that was right needs not be hashed again, and the number of users of whom that is known. */
export const VERIFIED_PASSWORD_MS = 60_000;
export const VERIFIED_PASSWORDS_MAX = 10_000;
/** Users whose name in an entry of the log is decoded once, and the largest such name with what stands beside it, in bytes. */
export const REQUESTERS_KNOWN_MAX = 1024;
export const REQUESTER_KNOWN_SIZE_MAX = 64;

// metrics: what one scrape may cost, and how much is told apart by labels.

/** Milliseconds of a turn that writing the page may take; then others get theirs. */
export const SCRAPE_TURN_MS_MAX = 0.5;
/** Milliseconds between the end of one page of metrics and the beginning of the next. */
export const SCRAPE_PAUSE_MS = 50;
/** Versions that clients say they have, and the length of one, that are counted by name; all others are counted together. */
export const CLIENT_VERSIONS_MAX = 32;
export const CLIENT_VERSION_SIZE_MAX = 64;
/** Clients that are named with what the server holds for them: those with the most, and only from this size on. */
export const CLIENT_METRICS_MAX = 10;
export const CLIENT_METRICS_SIZE_MIN = 1024 * 1024;
/** The longest recording of a processor profile, in seconds. */
export const PROFILE_SECONDS_MAX = 300;
/** Connections to `--listen-metrics-urls`; one more is closed as it comes. */
export const METRICS_CONNECTIONS_MAX = 32;

// client: what a client holds and how long it tries.

/** Bytes that a server may send ahead on a connection, and on one call, before they are taken. */
export const CLIENT_WINDOW_SIZE = 4 * 1024 * 1024;
/** Size of a header block that a server may send; a larger one ends the connection. */
export const CLIENT_HEADERS_SIZE_MAX = 64 * 1024;
/** Methods whose encoded headers a connection keeps (etcd has 50). */
export const CLIENT_PATHS_MAX = 100;
/** Attempts of a call that may be repeated (etcd's figure). */
export const CLIENT_ATTEMPTS_MAX = 100;
/** Milliseconds before the next attempt once every endpoint of a quorum was asked (etcd's figure), give or take a tenth. */
export const CLIENT_RETRY_MS = 25;
/** Milliseconds for which a server that cannot be reached is tried again, unless the caller says otherwise. */
export const CLIENT_CONNECT_MS = 5000;
/** Milliseconds between looks whether a silent connection is alive (grpc-go asks no more often), and for the answer. */
export const CLIENT_PING_MS = 10_000;
export const CLIENT_PING_TIMEOUT_MS = 6000;
/** Answers of one call that wait to be taken; with more the server is asked to hold back. */
export const CLIENT_QUEUE_LENGTH_MAX = 64;
/** Bytes of a watch that wait to be taken; with more it leaves its stream, and later goes on from the server's history. */
export const CLIENT_WATCH_QUEUE_SIZE = 4 * 1024 * 1024;
/** Milliseconds of silence after which a browser's stream of watches counts as lost. (The server breaks it every 15 s.) */
export const CLIENT_SILENCE_MS = 20_000;
/** Milliseconds before a lease whose renewal has failed is renewed again (etcd's figure). */
export const CLIENT_LEASE_RETRY_MS = 500;
/** Milliseconds in which `del` of a range can still be interrupted (etcdctl's figure). */
export const DELETE_GRACE_MS = 2000;

// cli: what the tools do by themselves.

/** Candidates that a shell is offered, keys read at once for them, and milliseconds after which it gets none. */
export const COMPLETIONS_MAX = 200;
export const COMPLETION_PAGE = 50;
export const COMPLETION_MS_MAX = 1000;
/** Calls of a load that share a connection, as those of a busy client do. */
export const LOAD_CALLS_PER_CONNECTION = 10;
/** Bytes that `make-mirror` asks for at once, more or less, and puts into one transaction. */
export const MIRROR_PAGE_SIZE = 4 * 1024 * 1024;
export const MIRROR_TXN_SIZE = 512 * 1024;
/** Milliseconds before `make-mirror` tries again where the destination does not answer. */
export const MIRROR_RETRY_MS = 1000;
/** Milliseconds and characters that a page of a member may take. */
export const MEMBER_PAGE_MS_MAX = 3000;
export const MEMBER_PAGE_SIZE_MAX = 16 * 1024 * 1024;
/** Bytes of a value that is no text of which a terminal shows a dump. */
export const VALUE_SHOWN_SIZE_MAX = 512;
/** Milliseconds in which members are asked why a call got no answer. */
export const DIAGNOSIS_MS_MAX = 700;
/** Milliseconds in which a member says how it is, and between two screens of `status --watch`. */
export const SURVEY_MS_MAX = 1500;
export const STATUS_INTERVAL_MS = 1000;
/** Syncs by which `doctor` measures a disk, and the milliseconds that they may take together. */
export const DISK_PROBE_COUNT = 100;
export const DISK_PROBE_MS_MAX = 1000;
/** Milliseconds in which a member has to show its certificate. */
export const CERTIFICATE_PROBE_MS_MAX = 2000;
/** Milliseconds that a member of `dev` or `demo` may take to start, and between two writes of the demo's client. */
export const LOCAL_START_MS_MAX = 20_000;
export const DEMO_WRITE_INTERVAL_MS = 50;
/** Clients that `bench` plays at once. */
export const BENCH_CLIENTS_MAX = 10_000;
/** Milliseconds in which a command waits for a new leader, and in which `keelson` tries several endpoints. */
export const ELECTION_MS_MAX = 3000;
export const FAILOVER_MS_MAX = 300;

/** Milliseconds in which a member that joins a cluster has to reach it, and in which a call to it must be answered. */
export const JOIN_CONNECT_MS = 10_000;
export const JOIN_CALL_MS_MAX = 10_000;
/** Milliseconds between two tries to join, or to be promoted; and for which a cluster may refuse for the moment. */
export const JOIN_RETRY_MS = 500;
export const JOIN_PATIENCE_MS = 30_000;
/** Milliseconds in which a member has to take a connection, or `recover` counts it as lost. */
export const RECOVER_ANSWER_MS_MAX = 3000;

// proxy: what the gateway and the gRPC proxy hold for their clients.

/** Milliseconds in which an endpoint of the gateway must take a connection, or it gets none for a while. */
export const GATEWAY_CONNECT_MS = 5000;
/** Milliseconds that one side has to read what the other one sent before it was gone. */
export const GATEWAY_LINGER_MS = 10_000;
/** Share of the connections that goes to endpoints without weight where others have one (etcd's figure). */
export const GATEWAY_UNWEIGHTED_SHARE = 0.01;
/** Milliseconds in which a member that DNS has named must show its certificate (etcd's figure). */
export const DISCOVERY_DIAL_MS = 5000;
/** What a call counts in the share of its client while the cluster answers it, beside its request. */
export const PROXY_CALL_COST = 2 * 1024;
/** A larger answer, or event, is not copied for its client but read out of the one message that has come. */
export const PROXY_COPIED_SIZE_MAX = 16 * 1024;
/** What a watcher counts there, beside its range, and a keep-alive that waits for its answer. */
export const PROXY_WATCHER_COST = 1024;
export const PROXY_RENEWAL_COST = 512;
/** Milliseconds for which a member that did not answer is asked only if no other one is left. */
export const PROXY_MEMBER_REST_MS = 1000;
/** Times that each member is asked for an answer that is not older than the last one (etcd's figure). */
export const PROXY_OLD_ANSWERS_MAX = 5;
/** Size of a message that is written to the log in full. */
export const PROXY_LOGGED_SIZE_MAX = 4096;
/** Milliseconds between two questions whether all watches have been sent everything. */
export const PROXY_PROGRESS_MS = 100;
/** Answers that are kept for clients that accept old ones (etcd's figure), their size together, and that of one. */
export const PROXY_CACHED_RANGES_MAX = 2048;
export const PROXY_CACHE_SIZE_MAX = 64 * 1024 * 1024;
export const PROXY_CACHED_RANGE_SIZE_MAX = 1024 * 1024;
/** Keys that a proxy with --experimental-leasing-prefix answers reads of by itself. */
export const PROXY_LEASED_KEYS_MAX = 16 * 1024;
/** Seconds for which these stay its own after its end (etcd's figure). */
export const PROXY_LEASING_TTL = 60;
/** Milliseconds for which it leaves a key to others after somebody has written it (etcd's figure). */
export const PROXY_LEASING_PAUSE_MS = 2000;
/** Milliseconds after which a writer looks again whether a key is free, if it has not heard of it. */
export const PROXY_REVOKE_WAIT_MS = 500;
/** Milliseconds before a proxy that could not register itself tries again (etcd's figure). */
export const PROXY_REGISTRATION_RETRY_MS = 1000;
/** Size of a request that the proxy takes (grpc-go's default, as etcd's proxy has it). */
export const PROXY_REQUEST_SIZE_MAX = 4 * 1024 * 1024;
/** Milliseconds that a read, and then a watch, may take for /health (etcd's figures). */
export const PROXY_HEALTH_MS = 1000;
export const PROXY_WATCH_HEALTH_MS = 3000;
/** Milliseconds in which the cluster must name its members (etcd's figure). */
export const PROXY_SYNC_TIMEOUT_MS = 5000;

// discovery: how long a member waits for a registry that does not answer.

/** The pause between two attempts doubles so often, from 2 s on (etcd's figure). */
export const DISCOVERY_RETRY_EXPONENT_MAX = 8;

// backup: what the archiver and a restore hold, and how long they wait.

/** Milliseconds for one request to an object store, the largest piece included. */
export const OBJECTS_REQUEST_MS_MAX = 300_000;
/** Bytes of log entries in one chunk of an archive; a chunk ends with the entry that reaches it. */
export const BACKUP_CHUNK_SIZE = 8 * 1024 * 1024;
/** Entries in one chunk: so far before an entry the chunk that holds it may begin. */
export const BACKUP_CHUNK_ENTRIES_MAX = 100_000;
/** What a chunk may hold once it is unpacked: the last entry may be as large as any request. */
export const BACKUP_CHUNK_SIZE_MAX = 1024 * 1024 * 1024;
/** Notes of when entries were applied, in the head of one chunk, and bytes of that head. */
export const BACKUP_NOTES_MAX = 200;
export const BACKUP_HEAD_SIZE_MAX = 32 * 1024;
/** Bytes of the database in one object. */
export const BACKUP_PIECE_SIZE = 16 * 1024 * 1024;
/** Bytes of a manifest. */
export const BACKUP_MANIFEST_SIZE_MAX = 64 * 1024 * 1024;
/** Objects that a restore asks for ahead of what it works on. */
export const BACKUP_READS_AHEAD = 6;
/** Milliseconds between two looks at the member's status and its log. */
export const BACKUP_POLL_MS = 1000;
/** Milliseconds between two tries after a failure, at first and at most. */
export const BACKUP_RETRY_MS = 1000;
export const BACKUP_RETRY_MS_MAX = 60_000;
/** Milliseconds after which an archiver beside a follower does the work that no leader's does. */
export const BACKUP_LONE_MS = 60_000;
/** Milliseconds for which the archive may be behind before that is worth a warning, and between two warnings. */
export const BACKUP_LAG_WARNING_MS = 300_000;
/** Milliseconds between two bases, the first of which failed or was not followed by the log. */
export const BACKUP_BASE_PAUSE_MS = 600_000;
/** Bytes of log behind a base that a new one is always allowed to wait for. */
export const BACKUP_BASE_LOG_SIZE = 1024 * 1024 * 1024;
/** Milliseconds in which an archiver that is asked to end stores what it has. */
export const BACKUP_LAST_ROUND_MS = 10_000;
/** The same where the member that keeps it is being stopped. */
export const BACKUP_STOP_MS = 1000;
/** Milliseconds between two looks whether the archive has been verified. */
export const BACKUP_VERIFIED_MS = 600_000;

// fronts: threads that own the clients' sockets, and the rings between each of them and the core thread.

/** Most of `--front-threads`. The core thread is busy long before so many are. */
export const FRONT_THREADS_MAX = 64;
/** File descriptors that a front takes for its event loop and its listening sockets. */
export const FRONT_DESCRIPTORS = 8;
/** Bytes of a ring, a power of two. Each front has one in either direction. */
export const RELAY_RING_SIZE = 1024 * 1024;
/** Bytes that a thread gathers before it hands them over without waiting for the end of its turn. */
export const RELAY_BATCH_SIZE = 64 * 1024;
/** Bytes that one connection puts into a full ring before the next one has its turn. */
export const RELAY_SLICE_SIZE = 16 * 1024;
/** Connections that wait for a full ring, each with a copy of a message, before the watches of others are held back. */
export const RELAY_WAITING_LANES_MAX = 4;
/** Bytes of a connection's requests that may wait for the core thread. Beyond them its front stops reading the socket. */
export const RELAY_REQUESTS_SIZE_MAX = 64 * 1024;
/** Bytes of a connection's answers that may wait for the ring. Beyond them the core thread takes none of its requests. */
export const RELAY_ANSWERS_SIZE_MAX = 64 * 1024;
/** Bytes of a stream's messages that may be on their way to its handler, and to its client. */
export const RELAY_REQUEST_WINDOW_SIZE = 16 * 1024;
export const RELAY_ANSWER_WINDOW_SIZE = 256 * 1024;
/** What a message counts in those windows beside its bytes. */
export const RELAY_MESSAGE_COST = 64;
/** Metadata up to this size belongs to what any connection and any call costs. */
export const RELAY_METADATA_FREE_SIZE = 512;
/** Bytes of large answers that a front fetches at once for one connection, and the least for one answer. */
export const RELAY_PIECES_SIZE = 256 * 1024;
export const RELAY_PIECE_SIZE_MIN = 512;
/** Log lines of one front that may wait for the core thread. Further ones are dropped, and counted. */
export const FRONT_REPORTS_MAX = 256;
/** Bytes that a thread may hold for one client before the other threads learn of it. */
export const TALLY_UNIT_SIZE = 16 * 1024;
/** Cells in either row of a tally. A client shares both of its cells with others only once thousands hold something. */
export const TALLY_ROW_CELLS = 65_536;
