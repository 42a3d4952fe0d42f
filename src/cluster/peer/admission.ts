import { isMemberId } from "../membership/mod.ts";
import { type Message, MessageType } from "../raft/mod.ts";

/**
 * Whether `sender` may send this member `message`. A follower passes requests on in the name of the member that made
 * them, which may be a third one. Every other message must bear the sender's own name.
 */
export function isCredible({ type, to, from }: Message, memberId: bigint, sender: bigint): boolean {
  if (to !== memberId || from === memberId || !isMemberId(from)) return false;
  return from === sender || isPassedOn(type);
}

function isPassedOn(type: MessageType): boolean {
  return type === MessageType.PROPOSAL || type === MessageType.READ_INDEX || type === MessageType.TRANSFER_LEADER;
}
