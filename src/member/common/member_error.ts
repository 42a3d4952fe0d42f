import { REASONS } from "../../base/errors/reasons.ts";

/** Why a proposal or a read got no response from the state machine. */
export type MemberError =
  | "no_leader"
  | "leader_changed"
  | "timeout"
  /** The request came during an election and may have been lost with the previous leader. */
  | "timeout_leader_failure"
  /** This member lost contact with the leader, or with a quorum, at some time during the request. */
  | "timeout_connection_lost"
  /** No leader accepted the proposal before the timeout. */
  | "not_taken"
  | "stopped"
  | "too_many_requests"
  /** A put was refused because the disk has no space for its checkpoint. */
  | "disk_full"
  | "memory_full"
  /** This member has free disk space and memory, but too many others are full or down for a quorum to have space. */
  | "no_quorum_space"
  | "revisions_exhausted"
  | "request_too_large";

/** The error messages, in etcd's wording where etcd has the error. Clients also get a status code. */
export const MEMBER_ERROR_TEXTS: Readonly<Record<MemberError, string>> = {
  no_leader: "etcdserver: no leader",
  leader_changed: "etcdserver: leader changed",
  timeout: "etcdserver: request timed out",
  timeout_leader_failure: "etcdserver: request timed out, possibly due to previous leader failure",
  timeout_connection_lost: "etcdserver: request timed out, possibly due to connection lost",
  // When a proposal times out while it waits for a leader, etcd returns Go's context error, so we use that text.
  not_taken: "context deadline exceeded",
  stopped: "etcdserver: server stopped",
  too_many_requests: "etcdserver: too many requests",
  disk_full: REASONS.DISK_FULL.text,
  memory_full: REASONS.MEMORY_FULL.text,
  no_quorum_space: REASONS.NO_QUORUM_SPACE.text,
  revisions_exhausted: REASONS.REVISIONS_EXHAUSTED.text,
  request_too_large: "etcdserver: request is too large",
};
