/** Limits shared by several files of this folder. */

import { REQUEST_SIZE_MAX } from "../../base/limits.ts";

/**
 * The maximum size of a message from a peer, as in etcd. A message that has or declares a larger size ends its
 * connection. Memory is allocated only as bytes arrive.
 */
export const PEER_MESSAGE_SIZE_MAX = REQUEST_SIZE_MAX + 1024 * 1024;
/** The maximum size of the message that precedes a snapshot's database (etcd's value). */
export const PEER_SNAPSHOT_HEAD_SIZE_MAX = 64 * 1024 * 1024;
/** The maximum size of the response to a Raft message, a snapshot or a probe. A larger one counts as a failure. */
export const PEER_REPLY_SIZE_MAX = 64 * 1024;
/** Text from another member is truncated to this many characters in the server log. */
export const PEER_LOGGED_TEXT_MAX = 64;
