/**
 * What a service declares about each of its methods. The interceptors act on most fields, and the transports and the
 * gRPC proxy on the others. Only heartbeats and the log of slow calls select their methods by name instead.
 */
import type { Privilege } from "../base/privileges.ts";
import type { AuditedKey } from "../io/audit.ts";
import type { RpcError } from "../transport/rpc/call/mod.ts";

/** The permission that a method requires while authentication is enabled. */
export type Access =
  /** No permission is required, and the caller's credentials are not checked. */
  | "open"
  /** The permission depends on the request. The handler passes the caller to `StateFacade`, which checks it. */
  | "request"
  /** Any authenticated user. */
  | "user"
  /**
   * A user with the root role, or with the role of that privilege. A method for "monitor" must return no value, and
   * change nothing.
   */
  | Privilege;

/** What a call does. That decides when it is audited, and whether a read-only console may make it. */
export type Effect =
  /** The call neither reads nor changes data, and is never audited. */
  | "none"
  /** The call reads data. It is audited if it is refused, or if its keys are in `--audit-read-prefixes`. */
  | "read"
  /**
   * The call renews a lease, so a read-only console refuses it. Renewals are frequent, so only refusals are audited.
   */
  | "renewal"
  /** The call is always audited, and a read-only console refuses it. */
  | "write";

/** What the audit log records of a message. It must never contain a value, a password or a token. */
export interface AuditSubject {
  readonly about?: Readonly<Record<string, string | number | readonly string[] | undefined>>;
  readonly keys?: Iterable<AuditedKey>;
}

export interface Declaration<Request, Response> {
  readonly access: Access;
  /**
   * A guest may use the method to read the keys that `--auth-guest-role` makes public. In other methods a guest has no
   * permission.
   */
  readonly servesGuests?: true;
  /**
   * A caller with a setup token may use the method while authentication is disabled, even if the member then serves
   * only guests. The operator needs it to enable authentication.
   */
  readonly servesSetup?: true;
  /**
   * An administrator's write that must work without a quorum, so its permission is checked against this member's state.
   * For any other, the member first catches up.
   */
  readonly needsNoQuorum?: true;
  /** A trusted certificate is enough even if it names no user. gRPC proxies and health checks use such certificates. */
  readonly servesProxies?: true;
  /** The method serves callers without credentials, who learn from its response that they must log in. */
  readonly needsNoUser?: true;
  readonly effect: Effect | ((request: Request) => "read" | "write");
  /**
   * Selects what the audit log records about a request. A method that returns values must name their keys here as a
   * "read", or pass them to `Call.noteKeys`. Default: only the method, the caller and the result.
   */
  readonly audit?: (request: Request) => AuditSubject;
  /**
   * Selects what the audit log records about a successful write from its response, instead of from its request. That
   * captures values that the server has chosen, such as the ID of a new lease.
   */
  readonly auditResponse?: (response: Response) => AuditSubject;
  /**
   * The method is served despite the limits on connections, calls and request rate, and despite a blocked audit log.
   */
  readonly isExemptFromLimits?: true;
  /**
   * A call may wait for other clients without a time limit. The transport therefore releases the request's bytes from
   * the memory budget, and the handler must reserve them itself.
   */
  readonly mayBlock?: true;
  /**
   * How a lasting call ends with its credential. By default, a stream ends when its credential is revoked, and a unary
   * call is allowed to finish.
   * - "queue": the unary call waits for other clients, and a revocation ends it too.
   * - "observer": the stream sends changes without being asked, so the expiry of an OIDC token ends it too.
   * - "watch": the handler of etcd's Watch ends the stream, after it has prepared the client's resumption.
   */
  readonly lastsAs?: "queue" | "observer" | "watch";
  /**
   * Over Connect and gRPC-Web, the method bypasses Connect's router, which would triple its cost. Every `encoded`
   * method is direct. A frequently called method that only forwards to an `encoded` one may be direct too.
   */
  readonly isDirect?: true;
  /** A learner serves the method. */
  readonly onLearner?: true | ((request: Request) => boolean);
  /** A member in quarantine serves the method, which must not disclose that member's data. */
  readonly inQuarantine?: true;
  /**
   * A member that cannot follow its leader, for lack of space or because of a slow disk, still serves the method to the
   * clients that reach it. The method helps to diagnose or fix the cause.
   */
  readonly whileBehind?: true;
  /**
   * Translates the error with which an interceptor refuses a call, for a stream whose status codes differ from etcd's.
   */
  readonly restate?: (refusal: RpcError) => RpcError;
  /** The handler gives etcd's errors the code UNKNOWN (`withLocalClient`), so `Method.checkCaller` does so too. */
  readonly dropsEtcdCodes?: true;
  /** The gRPC proxy does not serve this method, although it serves the rest of the service. */
  readonly needsMember?: true;
  /** Every call requires a leader, as if it had the metadata `hasleader`. */
  readonly needsLeader?: true;
  /**
   * By default, a call that requires a leader (the metadata `hasleader`) is refused while there is none, and its stream
   * ends if no election succeeds in time. This field relaxes one of the two rules:
   * - "waits_for_election": a call is refused only once no election has succeeded in time.
   * - "stream_continues": an open stream does not end.
   */
  readonly withoutLeader?: "waits_for_election" | "stream_continues";
}
