/**
 * Constants shared by PeerClient and PeerService: paths, types and the texts of errors (frozen: the asking member tells
 * some errors apart by their texts). All but the paths under /keelson and their queries are those of etcd 3.7.1.
 */
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import type { PeerResponse } from "../../cluster/peer/mod.ts";

export const LEASES_PATH = "/leases";
export const LEASES_INTERNAL_PATH = "/leases/internal";
/** This path is followed by the member's id in decimal. */
export const PROMOTE_PATH = "/members/promote/";

/** The following paths are Keelson's own. etcd does not serve them. */
export const LEASE_BATCH_PATHS = { renewal: "/keelson/v1/renewals", query: "/keelson/v1/lease-times" } as const;
export const STATE_PATH = "/keelson/state";
export const SERIES_PATH = "/keelson/series";
/** The peer endpoint that looks up the revision at a given time. The request body is a RevisionAtRequest. */
export const REVISION_AT_PATH = "/keelson/v1/revision-at";
/** The peer endpoint at which two members exchange their CapacityReports, in the request and in the response. */
export const CAPACITY_PATH = "/keelson/v1/capacity";
/** The peer endpoint that returns the changes to a member's table of auth tokens (member/tokens/exchange.ts). */
export const TOKENS_PATH = "/keelson/v1/tokens";
/** The peer endpoint that applies a client's WatchChangeRequest on the member that holds the watch stream. */
export const WATCH_CHANGE_PATH = "/keelson/v1/watch-change";
export const DAY_QUERY = "?day";
/** Asks for a state with the private facts of its conditions. Release 0.7.0 would show those to every user. */
export const PRIVATE_QUERY = "?private";
/** The paths to hash the current rows, to tell a member that its data differs, and to request a whole database. */
export const ROWS_HASH_PATH = "/keelson/v1/hash";
export const REPAIR_PATH = "/keelson/v1/repair";
export const DATABASE_PATH = "/keelson/v1/database";
/** The response is the member's `StatePosition`. */
export const POSITION_PATH = "/keelson/v1/position";
/**
 * The response is the member's `OriginReport`. The request body is empty, or holds the sender's member ID, which asks
 * the receiver to fetch the sender's report too.
 */
export const ORIGIN_PATH = "/keelson/v1/origin";

export const PROTOBUF_TYPE = "application/protobuf";
export const BYTES_TYPE = "application/octet-stream";
export const JSON_TYPE = "application/json";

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
