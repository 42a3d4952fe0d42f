/** What a service declares about each of its methods. The interceptors act on it, and know no method by name. */
import type { RpcError } from "../transport/rpc/call/mod.ts";

/** The permission that a method requires while authentication is enabled. */
export type Access =
  /** None. The caller's credentials are not even looked at. */
  | "open"
  /** It depends on the request. The handler passes the caller to the facade, which decides. */
  | "request"
  /** Any authenticated user. */
  | "user"
  /** A user with the root role. */
  | "admin";

/** What a call does. That decides when it is audited, and whether a read-only console may make it. */
export type Effect =
  /** It neither reads nor changes data, and is never audited. */
  | "none"
  /** It is audited only if it is refused. */
  | "read"
  /** It keeps keys alive, so a read-only console refuses it. It is too frequent to be audited unless it is refused. */
  | "renewal"
  /** It is always audited, and a read-only console refuses it. */
  | "write";

export interface AuditedKey {
  readonly use: "put" | "delete" | "read" | "compare" | "watch" | "lock" | "unlock" | "elect" | "grant" | "revoke";
  readonly key: Uint8Array;
  readonly rangeEnd?: Uint8Array;
}

/** What the audit log records of a message. It must never contain a value, a password or a token. */
export interface AuditSubject {
  readonly about?: Readonly<Record<string, string | number | readonly string[] | undefined>>;
  readonly keys?: Iterable<AuditedKey>;
}

export interface Declaration<Request, Response> {
  readonly access: Access;
  /** A guest may use it to read the keys that `--auth-guest-role` makes public. In other methods a guest has no permission. */
  readonly servesGuests?: true;
  /** A trusted certificate is enough even if it names no user, as that of a gRPC proxy or of a health check. */
  readonly servesProxies?: true;
  /** It serves callers without a credential, who learn from it that they must log in. */
  readonly needsNoUser?: true;
  readonly effect: Effect | ((request: Request) => "read" | "write");
  /** Default: the audit log records only the method, the caller and the result. */
  readonly audit?: (request: Request) => AuditSubject;
  /** Replaces `audit` for a successful write, to record what the server has chosen. */
  readonly auditResponse?: (response: Response) => AuditSubject;
  /** Neither the limits on connections, calls and requests per second nor a blocked audit log refuse it. */
  readonly isExemptFromLimits?: true;
  /** A call may wait for other clients without a time limit. Its handler must count the memory of the request itself. */
  readonly mayBlock?: true;
  /**
   * Over Connect and gRPC-Web it bypasses Connect's router, which would triple its cost. Every `encoded` method does, and so
   * may a frequent one that only forwards to such a method.
   */
  readonly isDirect?: true;
  /** A learner serves it. */
  readonly onLearner?: true | ((request: Request) => boolean);
  /** A member in quarantine serves it. It must not disclose that member's data. */
  readonly inQuarantine?: true;
  /** A member that has fallen behind for lack of space serves it. For methods that diagnose that, or remedy it. */
  readonly whileBehind?: true;
  /** For a stream whose statuses are not etcd's. It replaces the error with which an interceptor refuses a call. */
  readonly restate?: (refusal: RpcError) => RpcError;
  /** The gRPC proxy does not serve it, although it runs the rest of its service. */
  readonly needsMember?: true;
  /** Every call requires a leader, as if it had the metadata `hasleader`. */
  readonly needsLeader?: true;
  /**
   * For clients that require a leader (the metadata `hasleader`). By default, their calls are refused while there is none,
   * and their streams end if no election succeeds in time.
   */
  readonly withoutLeader?: "waits_for_election" | "stream_continues";
}
