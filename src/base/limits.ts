/**
 * Limits shared by modules that do not import one another. Every other limit is declared beside the code that enforces
 * it.
 */

/**
 * Work done in one step of a resumable job, in the MVCC store's units of work (about 0.2 us each, so a step takes about
 * a millisecond). Raft ticks, appends and other requests run between steps.
 */
export const JOB_STEP_BUDGET = 4096;
/** The largest `--max-request-bytes`: a Keelson or etcd member reads at most 512 MiB in one message from a peer. */
export const REQUEST_SIZE_MAX = 511 * 1024 * 1024;
/**
 * etcd's allowance beyond `--max-request-bytes` for a watch response before it is fragmented, and for a received
 * message.
 */
export const WATCH_FRAGMENT_OVERHEAD = 512 * 1024;
/** Milliseconds a connection may take to send a request's header block, as in etcd; then it is closed. */
export const HTTP_HEADER_TIMEOUT_MS = 5 * 60 * 1000;
/** Bytes of a database snapshot that are read, hashed and queued at once. */
export const SNAPSHOT_BLOCK_SIZE = 256 * 1024;
/** Bytes per read in tools that work on files. */
export const FILE_READ_SIZE = 1024 * 1024;
/** Maximum size of a key in the database file. Frozen: it is bbolt's limit. */
export const BOLT_KEY_SIZE_MAX = 32768;
/** Maximum size of the user name in a console login; the server log truncates longer names of other logins. */
export const LOGIN_NAME_SIZE_MAX = 1024;
/** bcrypt ignores a password's bytes beyond this size. The limit is frozen, because etcd refuses longer ones. */
export const PASSWORD_SIZE_MAX = 72;
/** The most attempts of a call that is safe to retry (etcd's value). */
export const CLIENT_ATTEMPTS_MAX = 100;
/** The pause after a quorum of endpoints has been tried, in milliseconds (etcd's value). It gets 10% jitter. */
export const CLIENT_RETRY_MS = 25;
/** Milliseconds for which a server that cannot be reached is tried again, unless the caller says otherwise. */
export const CLIENT_CONNECT_MS = 5000;
/** Milliseconds between two polls of a member's status and WAL by the backup. */
export const BACKUP_POLL_MS = 1000;
/** The first and the longest delay before the backup retries after a failure, in milliseconds. */
export const BACKUP_RETRY_MS = 1000;
export const BACKUP_RETRY_MS_MAX = 60_000;
/** Milliseconds for which the archive may be behind before that is worth a warning, and between two warnings. */
export const BACKUP_LAG_WARNING_MS = 300_000;
/** Milliseconds that a stopping archiver has to store its pending data. */
export const BACKUP_LAST_ROUND_MS = 10_000;

/**
 * The last revision at which a write is admitted. Numbers are inexact from 2^53 on, and the margin is for writes in
 * flight and for leases.
 */
export const REVISION_MAX = 2 ** 53 - 2 ** 32;

/** The bytes of memory that a front thread, which serves client connections, takes under load. */
export const FRONT_THREAD_SIZE = 128e6;
/** The bytes of memory that the thread of a stage takes under load, with its rings and buffers. */
export const STAGE_THREAD_SIZE = 48e6;

/** The most rows that a call of Inspect returns, and the most leases that it may name. */
export const INSPECT_PAGE_MAX = 1000;

/** How long a front thread may take to list its connections. */
export const CENSUS_MS_MAX = 2000;
/** The timeout for asking a peer for its state, metrics or tokens. */
export const PEER_STATE_MS_MAX = 1000;
/** The timeout for asking a peer for its clients. */
export const PEER_CLIENTS_MS_MAX = CENSUS_MS_MAX + PEER_STATE_MS_MAX;
