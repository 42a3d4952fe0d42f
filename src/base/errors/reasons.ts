/**
 * Keelson's own errors. Each travels with its reason in a `google.rpc.ErrorInfo`, and docs/reference/errors.md is
 * generated from this table. Reasons and statuses are frozen once released. Programs decide by the reason, so a text
 * may be reworded, except for what `texts.ts` reads: the starts of the texts that cancel a watcher, a namespace's
 * "is limited to", and a closing advice to retry. etcd's errors are in `api/errors`, and carry no details.
 */

import type { Applied } from "./details.ts";

export interface ReasonEntry {
  /** The name of the gRPC status. */
  readonly status: string;
  /** Whether the failed request has changed anything. A particular error may narrow "maybe" to "no". */
  readonly applied: Applied;
  /** The error message. A `#` in it is replaced by details of the particular error. */
  readonly text: string;
  readonly cause: string;
  /**
   * The command line prints it below the error. Absent where the text says what to do. Any client may read it, so it
   * names who can take a step that needs root's role or a member's flags.
   */
  readonly remedy?: string;
}

export const REASONS = {
  // Capacity and integrity
  DISK_FULL: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: this member's disk is nearly full; delete keys and compact, or enlarge its volume",
    cause: "The member's database has used all of its disk but the reserve.",
    remedy:
      "Puts are accepted again once the operator has enlarged the volume, or keys are deleted and root has run `compaction`.",
  },
  MEMORY_FULL: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text:
      "keelson: keys and history have filled this member's memory; compact the history, delete keys, or raise its memory limit",
    cause: "Keys and revisions cannot leave memory, and have reached their share of the member's memory limit.",
    remedy:
      "Puts are accepted again once the operator has raised the limit, or root has run `compaction`. Deleting keys first frees more.",
  },
  REVISIONS_EXHAUSTED: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text:
      "keelson: the revision is too close to 2^53 for further writes; export the keys, and import them into a new cluster",
    cause: "A restore has raised the revision almost to 2^53. Reads still work.",
    remedy:
      "The operator must restore again with a smaller `--bump-revision`, or move the keys with `export` and `import`.",
  },
  NO_QUORUM_SPACE: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: no quorum of members has space; `keelson status` names their full disks or memory",
    cause: "This member has space, but too many of the others have a full disk or full memory, or are down.",
    remedy: "Puts are accepted again once the operator has followed the advice of `status` for those members.",
  },
  MEMBER_OUT_OF_SPACE: {
    status: "UNAVAILABLE",
    applied: "no",
    text:
      "keelson: this member is falling behind for lack of space; it serves again once it has more disk space or memory",
    cause:
      "This member is exhausted: it has no disk space or memory for the leader's writes, so its data is out of date.",
    remedy:
      "Use another member. The operator must enlarge this one's volume or raise its memory limit; `status` says which.",
  },
  MEMBER_DISK_STALLED: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: this member's disk is stalled; use another member",
    cause:
      "This member's disk has kept it from applying committed writes for three election timeouts. The gRPC health service also reports a WAL that only lags.",
    remedy: "Connect again, as clients do automatically. The operator should check the member's disk.",
  },
  MEMBER_IN_QUARANTINE: {
    status: "UNAVAILABLE",
    applied: "maybe",
    text: "keelson: this member's data differs from that of the majority; it serves again after it is repaired",
    cause:
      "This member is in quarantine: its data is damaged or differs from its peers', most likely through a memory or disk fault.",
    remedy: "Use another member, as clients do automatically. `/readyz?verbose` shows the state of the repair.",
  },
  INVALID_WAL_ENTRY: {
    status: "INVALID_ARGUMENT",
    applied: "no",
    text: "keelson: this request is in the WAL, but it is invalid",
    cause: "A member running another program committed an invalid request.",
    remedy: "Nothing was changed; please report it.",
  },
  PASSWORD_NOT_HASHED: {
    status: "INVALID_ARGUMENT",
    applied: "no",
    text: "keelson: this password is in the WAL in plain text",
    cause: "A member running another program committed an unhashed password.",
    remedy: "Nothing was changed; please report it.",
  },
  AUDIT_LOG_UNAVAILABLE: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: refused, because the audit log cannot be written",
    cause: "With --audit-strict, requests are rejected while they cannot be recorded.",
    remedy: "Use another member, or have the operator check the disk of this one's --audit-log.",
  },

  // Limits of a client
  TOO_MANY_CONNECTIONS: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: too many connections (#); retry later, or use another member",
    cause: "The member has as many connections as it may have, or leaves the last ones to other addresses or to users.",
    remedy:
      "Close unused connections, or use another member. The operator can raise the member's --max-connections and its limit on file descriptors.",
  },
  CONNECTION_LIMIT_EXCEEDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: connection limit exceeded (#); close some connections",
    cause: "The client has too many connections.",
    remedy: "Share one client in each process.",
  },
  CALL_LIMIT_EXCEEDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: open call limit exceeded (#); retry when some calls have ended",
    cause: "The client has too many open calls.",
    remedy: "Share watches, and wait for responses before sending more requests.",
  },
  RATE_LIMIT_EXCEEDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: rate limit exceeded (#); retry later",
    cause: "The client sends too many requests per second.",
    remedy: "Retry after the delay given in the error's details.",
  },
  GUEST_LIMIT_EXCEEDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: the limit for guests is reached (#); retry later, or log in",
    cause: "The request has no credential, and the rest of a limit is kept for authenticated clients.",
    remedy:
      "Log in, or use another member. The operator can raise the member's flag that the text names; connections also need file descriptors.",
  },
  BUFFER_LIMIT_EXCEEDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "maybe",
    text: "keelson: this client holds too much memory (#); read responses or end calls, then retry",
    cause: "Too many bytes are buffered for the client, or for all clients together.",
    remedy:
      "Read responses sooner, and request less data at once. Behind an HTTP proxy, the operator should set --max-buffered-bytes to 2.5 times the largest burst of requests, or let the proxy pass TCP through.",
  },
  RESPONSE_TOO_LARGE: {
    status: "RESOURCE_EXHAUSTED",
    applied: "maybe",
    text:
      "keelson: the response would need more memory than all clients may use (--max-buffered-bytes); ask for fewer keys",
    cause: "One request needs more than the memory for client buffers.",
    remedy: "Read large ranges in pages, with --limit.",
  },
  RESPONSE_DROPPED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "yes",
    text:
      "keelson: the request was applied, but its response was dropped: too much response data is waiting for slow clients",
    cause: "The write was applied; there was no buffer space for its response.",
    remedy: "Do not send it again.",
  },
  TOO_MANY_JSON_VALUES: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: a request in JSON may have # values; divide it, or send it as protobuf",
    cause: "A request in JSON would take too long to parse.",
  },
  TOO_MANY_HTTP_REQUESTS: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: too many requests at once (#); retry when some of them have ended",
    cause: "Thousands of HTTP requests are in progress, of this client or of all.",
    remedy: "Wait for responses before sending more requests, or have the operator raise the member's limits.",
  },
  TOO_MANY_LOCK_CALLS: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: too many lock and election calls of this client are waiting; retry when some have ended",
    cause: "One client has thousands of pending lock and election calls.",
    remedy: "Wait for fewer of them at once.",
  },
  TOO_MANY_STREAMS: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: no memory is left for another watch (#); retry later, or use another member",
    cause: "Watches fill the memory for clients, or this client's share of it.",
    remedy: "End unused watches, or use another member. The operator can raise the member's flag that the text names.",
  },
  TOO_MANY_WATCHERS: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: too many watchers #",
    cause: "The watchers of one client fill its share of the memory for clients.",
    remedy:
      "Watch a prefix instead of each key, use more members, or have the operator raise the member's flag that the text names.",
  },
  WATCH_NOT_RESUMED: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: no memory is left to resume a watch (--max-buffered-bytes); retry later, or use another member",
    cause: "A new stream has more watchers with a start revision than the member has memory for.",
    remedy: "Use another member, or have the operator raise this one's --max-buffered-bytes.",
  },
  WATCH_STREAM_BUSY: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: the watch stream has not finished its previous change; read its responses, then retry",
    cause: "A `Change` came while the stream's earlier requests were still waiting.",
  },
  WATCH_STREAM_NOT_FOUND: {
    status: "NOT_FOUND",
    applied: "maybe",
    text: "keelson: the watch stream has ended, or its member cannot be reached; open a new stream",
    cause: "A `Change` names a stream that this caller cannot change through this member.",
  },
  TOO_MANY_SNAPSHOTS: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: # snapshots are being sent already; retry when one of them has ended",
    cause: "Each snapshot keeps a copy of the database open.",
    remedy: "Save one at a time.",
  },
  TOO_MANY_SEARCHES: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: too many searches and space surveys are running; retry in a few seconds",
    cause: "The console's search and its view of space read every key.",
    remedy: "Search below a longer prefix.",
  },
  SNAPSHOT_ENDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: the snapshot was ended, because its file took disk space that puts need; # are missing",
    cause: "The download was so slow that the database was rewritten meanwhile, and the disk cannot hold both files.",
    remedy: "Download it over a faster link, or have the operator enlarge the member's volume.",
  },
  SNAPSHOT_STALLED: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: the client has not read from the snapshot for #; request it again",
    cause: "The client has stopped reading the snapshot.",
    remedy: "Look for a full disk on the machine that saves the snapshot.",
  },
  REQUEST_REPEATED: {
    status: "UNAVAILABLE",
    applied: "maybe",
    text: "keelson: the connection was lost and the request sent again: the first attempt may have been applied",
    cause: "The browser resent a write automatically, or the member that could rule that out has just stopped.",
    remedy: "Read what it would have changed.",
  },
  INVALID_REQUEST: {
    status: "INVALID_ARGUMENT",
    applied: "no",
    text: "keelson: #",
    cause: "A request to one of Keelson's own services is invalid. The text says why.",
  },

  // Namespaces
  NAMESPACE_QUOTA_EXCEEDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: namespace quota exceeded: #",
    cause: "The request would take a namespace over its limit of bytes, keys, history, leases or watchers.",
    remedy: "Free some (`namespace usage` shows them), or have root raise the limit with `namespace update`.",
  },
  NAMESPACE_SHARE_EXCEEDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: namespace share exceeded: the cluster is running out of space, and #",
    cause:
      "The other tenants need the rest of the cluster's quota, so those furthest beyond their share of it are refused.",
    remedy:
      "Delete keys and revoke leases, and have root compact the history. The operator can raise the members' --quota-backend-bytes.",
  },
  NAMESPACE_RATE_LIMIT_EXCEEDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: namespace rate limit exceeded: #; retry later",
    cause: "The clients of a namespace send too many requests per second to this member.",
    remedy: "Send fewer requests, or have root raise the limit with `namespace update NAME --requests-per-second N`.",
  },
  NAMESPACE_READ_ONLY: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text: "keelson: write refused: #",
    cause: "Root has made the namespace read-only.",
    remedy:
      "Have root run `namespace update NAME --read-only=false`, with `--child NAME` if it is one of its children.",
  },
  NAMESPACE_EXISTS: {
    status: "ALREADY_EXISTS",
    applied: "no",
    text: "keelson: #",
    cause: "A namespace with this name exists.",
  },
  NAMESPACE_NOT_FOUND: {
    status: "NOT_FOUND",
    applied: "no",
    text: "keelson: #",
    cause: "There is no such namespace.",
  },
  NAMESPACE_CONFLICT: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text: "keelson: #",
    cause: "The change conflicts with the existing namespaces.",
  },
  NAMESPACE_CONTENDED: {
    status: "ABORTED",
    applied: "no",
    text: "keelson: #",
    cause: "Other clients kept changing the namespaces during this change.",
  },

  // Access control
  TOO_MANY_LOGINS: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: too many logins of this client are waiting; retry when some have ended",
    cause: "Passwords are checked in turn, and one client has too many waiting.",
  },
  TOO_MANY_FAILED_LOGINS: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: too many failed logins; try again in # s",
    cause: "There were many failed logins from this address or for this user.",
    remedy: "Wait. The operator finds the attempts in the audit log, if there is one.",
  },
  LOGIN_NEEDS_LEADER: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: a login needs a leader, and the cluster has none#",
    cause: "The quorum is lost, or an election is in progress.",
  },
  LOGIN_INTERRUPTED: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: the login did not complete (#); try again",
    cause: "The member has had no leader for the request timeout, is overloaded, or is stopping.",
  },
  LOGOUT_UNSUPPORTED: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text: "keelson: only a simple token can be logged out: #",
    cause: "The caller has a JWT, an OIDC token or a certificate, of which members keep no record.",
  },
  LOGOUT_NEEDS_UPGRADE: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text:
      "keelson: the token was not ended, because member # may still accept it; upgrade and start that member, or give the user a different password",
    cause:
      "A member runs etcd. Or the token is from a time when one did, and a member's program is unknown because it is down.",
  },
  REVOCATION_INVALID: {
    status: "INVALID_ARGUMENT",
    applied: "no",
    text: "keelson: invalid revocation: #",
    cause: "The request does not name exactly one of a serial number and a user, or a field is malformed.",
  },
  REVOCATION_NEEDS_UPGRADE: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text:
      "keelson: nothing was revoked, because these members would still accept the certificate: #; upgrade or remove them",
    cause: "A member runs etcd, or a release of Keelson without `cert revoke`.",
  },
  OIDC_PROVIDER_UNAVAILABLE: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: cannot check the token, because the OIDC provider's signing keys cannot be loaded",
    cause:
      "The token fits no known key, and the provider does not respond in time, or too many such tokens wait. The token may be valid.",
    remedy: "Retry later. The server log tells the operator why the keys cannot be loaded.",
  },
  WATCH_CREDENTIALS_EXPIRED: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: the credentials of this watch are out of date; authenticate and watch again",
    cause: "The token of a watch has expired, or users or roles were changed.",
  },
  WATCH_TOKEN_ENDED: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: the token of this watch is no longer valid; watch again with a current token",
    cause: "The OIDC token of a watch has expired, or the key that signed its token was withdrawn.",
  },
  AUTHENTICATION_REQUIRED: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text: "keelson: authentication cannot be disabled until the members are restarted without #",
    cause: "Without authentication, the members would serve only guests, or refuse to start on their network address.",
  },
  NAME_TOO_LONG: {
    status: "INVALID_ARGUMENT",
    applied: "no",
    text: "keelson: the name of a user or role may have at most # bytes",
    cause: "The database file cannot store a longer name. etcd crashes on it.",
  },
  PERMISSION_NOT_REDUCED: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text:
      "keelson: the role would keep its old permission for this range, because another of its ranges starts at the same key; revoke the permission first, then grant it",
    cause: "etcd would add a second permission for the range instead of replacing the first.",
  },

  // Keys over plain HTTP
  HTTP_KEYS_DISABLED: {
    status: "PERMISSION_DENIED",
    applied: "no",
    text: "keelson: keys over plain HTTP are off here; a member serves them with --http-keys",
    cause: "The member runs without --http-keys, or the request went to the gRPC proxy.",
  },
  PRECONDITION_FAILED: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text: "keelson: the key does not meet the request's If-Match or If-None-Match; read it again",
    cause: "The key was created, changed or deleted after the client had read it.",
  },
  KEY_NOT_RENEWED: {
    status: "FAILED_PRECONDITION",
    applied: "no",
    text: "keelson: the key was not renewed: it is gone, has another ETag, or has no TTL",
    cause:
      "The key has expired, was deleted or written again, or was put without `ttl`. If it was a lock, that is lost.",
  },
  VALUE_TOO_LARGE: {
    status: "INVALID_ARGUMENT",
    applied: "no",
    text: "keelson: the value is larger than # bytes (--max-request-bytes)",
    cause: "The body of a PUT exceeds the member's limit for a request.",
  },
  METHOD_NOT_ALLOWED: {
    status: "UNIMPLEMENTED",
    applied: "no",
    text: "keelson: a key takes GET, HEAD, PUT or DELETE; to write one with curl, add -X PUT",
    cause: "The request has another HTTP method, such as POST without `renew`.",
  },
  UNKNOWN_HOST: {
    status: "PERMISSION_DENIED",
    applied: "no",
    text:
      'keelson: # is not a name of this server; use its IP address or "localhost", or add the name to --host-whitelist',
    cause: "A browser without TLS used a host name that may have been rebound to this member's address.",
    remedy:
      "The operator can start the member with `--host-whitelist own,NAME`. Without `own`, the member's addresses are refused.",
  },

  // The console
  CONSOLE_READ_ONLY: {
    status: "PERMISSION_DENIED",
    applied: "no",
    text: "keelson: the console is read-only here; --console=on lets it write",
    cause: "--console is read-only, or authentication is disabled.",
    remedy:
      "Write with the command line. The operator can start the member with --console=on; with --console=auto, enabling authentication suffices.",
  },
  CONSOLE_FOREIGN_ORIGIN: {
    status: "PERMISSION_DENIED",
    applied: "no",
    text: "keelson: only the console's own page may call here",
    cause: "A page of another origin called the console's endpoint.",
  },
  CONSOLE_SESSION_MISSING: {
    status: "PERMISSION_DENIED",
    applied: "no",
    text: "Open the latest link that `keelson console` has printed. Each link works once.",
    cause: "The browser has no session with `keelson console`.",
  },
  CONSOLE_LOGIN_REFUSED: {
    status: "UNAUTHENTICATED",
    applied: "no",
    text: "#",
    cause: "`keelson console` accepts only its latest link, and that only once.",
  },
  TIME_SERIES_UNAVAILABLE: {
    status: "UNAVAILABLE",
    applied: "no",
    text: "keelson: that member provides no time series",
    cause: "The member is down, or runs etcd.",
  },

  // The gRPC proxy
  PROXY_BUFFER_LIMIT_EXCEEDED: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: this client's buffer limit in the proxy is exceeded; read pending responses, then watch again",
    cause: "A client of the gRPC proxy reads its events too slowly.",
    remedy: "Watch again from the revision after the last event.",
  },
  TOO_MANY_KEEP_ALIVES: {
    status: "RESOURCE_EXHAUSTED",
    applied: "no",
    text: "keelson: too many keep-alives of this client wait for a response",
    cause: "A client of the gRPC proxy renews leases faster than the cluster responds.",
    remedy: "Renew a lease every third of its TTL.",
  },
  SNAPSHOT_OUTSIDE_NAMESPACE: {
    status: "PERMISSION_DENIED",
    applied: "no",
    text: "keelson: a snapshot would include keys outside this proxy's --namespace; request it from a member",
    cause: "A snapshot was requested from a proxy that runs with --namespace.",
  },

  // Faults
  INTERNAL_ERROR: {
    status: "INTERNAL",
    applied: "maybe",
    text: "#",
    cause: "A database file or a member's response is malformed. The text says which.",
  },
} as const satisfies Record<string, ReasonEntry>;

export type OwnReason = keyof typeof REASONS;

export function isOwnReason(reason: string): reason is OwnReason {
  return Object.hasOwn(REASONS, reason);
}
