/** Limits shared by several files of this folder. */

import { REQUEST_SIZE_MAX } from "../../base/limits.ts";

/**
 * Bytes of one message from another member, as in etcd. One that is larger, or says so, ends its connection. Memory is taken
 * only as bytes arrive.
 */
export const PEER_MESSAGE_SIZE_MAX = REQUEST_SIZE_MAX + 1024 * 1024;
/** The same for the message ahead of a snapshot's database (etcd's value). */
export const PEER_SNAPSHOT_HEAD_SIZE_MAX = 64 * 1024 * 1024;
/** Body of a response to a raft message, a snapshot or a probe; a larger one counts as a failure. */
export const PEER_REPLY_SIZE_MAX = 64 * 1024;
/** Characters of a text from another member that go into a log line. */
export const PEER_LOGGED_TEXT_MAX = 64;
