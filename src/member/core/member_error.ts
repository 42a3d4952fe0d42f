import { REASONS } from "../../base/errors/reasons.ts";

/** Why a proposal or a read got no response from the state machine. */
export type MemberError =
  | "no_leader"
  | "leader_changed"
  | "timeout"
  /** The request came during an election and may have been lost with the previous leader. */
  | "timeout_leader_failure"
  /** This member has not been in touch with the leader, or with a quorum, all the time. */
  | "timeout_connection_lost"
  /** There was no leader all the time that would have taken it. */
  | "not_taken"
  | "stopped"
  | "too_many_requests"
  /** A put, while the disk has no space for its checkpoint. */
  | "disk_full"
  | "memory_full"
  /** This member has space, but too many others do not. */
  | "no_quorum_space"
  | "revisions_exhausted"
  | "request_too_large";

/** How etcd puts these errors where they reach people (clients get them with a code). */
export const MEMBER_ERROR_TEXTS: Readonly<Record<MemberError, string>> = {
  no_leader: "etcdserver: no leader",
  leader_changed: "etcdserver: leader changed",
  timeout: "etcdserver: request timed out",
  timeout_leader_failure: "etcdserver: request timed out, possibly due to previous leader failure",
  timeout_connection_lost: "etcdserver: request timed out, possibly due to connection lost",
  // For a proposal that waits for a leader etcd responds only with Go's own error.
  not_taken: "context deadline exceeded",
  stopped: "etcdserver: server stopped",
  too_many_requests: "etcdserver: too many requests",
  disk_full: REASONS.DISK_FULL.text,
  memory_full: REASONS.MEMORY_FULL.text,
  no_quorum_space: REASONS.NO_QUORUM_SPACE.text,
  revisions_exhausted: REASONS.REVISIONS_EXHAUSTED.text,
  request_too_large: "etcdserver: request is too large",
};
