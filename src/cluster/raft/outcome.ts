/**
 * Whether Raft accepted a message or proposal, or why not. Of the valid messages that it drops, only proposals are
 * reported: the others may get lost anyway, so their senders do not rely on a response.
 */
export type StepOutcome =
  | "accepted"
  /** No leader is known, leadership is being handed over, or too much is uncommitted: propose again later. */
  | "proposal dropped"
  /** A type of message that never travels between members. */
  | "local message"
  /** A response from an unknown member, which may have been removed a moment ago. */
  | "unknown member";
