/**
 * Constants shared by PeerClient and PeerService: endpoints, types and the texts of errors (frozen: the asking member tells
 * some errors apart by their texts). All but the paths under /keelson and their queries are those of etcd 3.7.1.
 */
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import type { PeerRequest, PeerResponse } from "../../cluster/peer/mod.ts";

export const PROTOBUF_TYPE = "application/protobuf";
export const BYTES_TYPE = "application/octet-stream";
export const JSON_TYPE = "application/json";

export type Endpoint = Pick<PeerRequest, "method" | "path" | "contentType">;

/** The requests that members send to each other. The content type is that of the request's body. */
export const ENDPOINTS = {
  renewLease: post("/leases", PROTOBUF_TYPE),
  timeToLive: post("/leases/internal", PROTOBUF_TYPE),
  /** This path is followed by the member's id in decimal. */
  promote: post("/members/promote/"),
  hashKv: get("/members/hashkv", JSON_TYPE),
  renewal: post("/keelson/v1/renewals", BYTES_TYPE),
  query: post("/keelson/v1/lease-times", BYTES_TYPE),
  state: get("/keelson/state"),
  series: get("/keelson/series"),
  /** Responds with a keelson.v1.TopResponse once the member has measured its load. */
  load: get("/keelson/v1/load"),
  /** It is a path of its own, since 0.11.0 would ignore a query. */
  loadByAddress: get("/keelson/v1/load-by-address"),
  /** Responds to a keelson.v1.ClientsRequest with this member's MemberClients. */
  clients: post("/keelson/v1/clients", PROTOBUF_TYPE),
  /** Responds to a keelson.v1.LastRenewalsRequest with the renewals by this member's own clients. */
  lastRenewals: post("/keelson/v1/last-renewals", PROTOBUF_TYPE),
  /** Responds to a keelson.v1.SecretUseRequest with this member's MemberSecretUse. */
  secretUse: post("/keelson/v1/secret-use", PROTOBUF_TYPE),
  /** Looks up the revision at a given time. The request body is a RevisionAtRequest. */
  revisionAt: post("/keelson/v1/revision-at", PROTOBUF_TYPE),
  /** Two members exchange their CapacityReports, in the request and in the response. */
  capacity: post("/keelson/v1/capacity", JSON_TYPE),
  /** Returns the changes to a member's table of auth tokens (member/tokens/exchange.ts). */
  tokens: post("/keelson/v1/tokens", JSON_TYPE),
  /** Applies a client's WatchChangeRequest on the member that holds the watch stream. */
  changeWatch: post("/keelson/v1/watch-change", PROTOBUF_TYPE),
  /** Claims the idempotency key in the body, on the member whose process it names. */
  claim: post("/keelson/v1/claim", "text/plain"),
  /** Lists the items of its users file that the member has applied (ledger_exchange.ts). */
  ledger: get("/keelson/v1/users-applied"),
  /** Hashes the current rows. It takes the same body as `hashKv`. */
  hashRows: get("/keelson/v1/hash", JSON_TYPE),
  /** Tells a member that its data differs. */
  repair: post("/keelson/v1/repair"),
  /** Requests a whole database. The body is the sender's member ID. */
  database: post("/keelson/v1/database", "text/plain"),
  /** The response is the member's `StatePosition`. */
  position: get("/keelson/v1/position"),
  /**
   * The response is the member's `OriginReport`. The request body is empty, or holds the sender's member ID, which asks
   * the receiver to fetch the sender's report too.
   */
  origin: post("/keelson/v1/origin", "text/plain"),
} as const;

/** The endpoints that take a batch of leases. */
export type BatchKind = "renewal" | "query";

export const DAY_QUERY = "?day";

export const PROMOTION_TEXTS = {
  member_not_found: "membership: ID not found",
  member_not_learner: "membership: can only promote a learner member",
  learner_not_ready: "etcdserver: can only promote a learner member which is in sync with leader",
} as const;

export const LEASE_TEXTS = {
  NOT_FOUND: "lease not found",
  NOT_PRIMARY: "not a primary lessor",
  TIMEOUT: "waiting for node to catch up its applied index has timed out",
} as const;

/** Builds a plain-text response as Go's http.Error does. */
export function textResponse(status: number, text: string): PeerResponse {
  return { status, contentType: "text/plain; charset=utf-8", body: text === "" ? EMPTY_BYTES : utf8(`${text}\n`) };
}

export function get(path: string, contentType: string = ""): Endpoint {
  return { method: "GET", path, contentType };
}

function post(path: string, contentType: string = ""): Endpoint {
  return { method: "POST", path, contentType };
}
