/** No member checks the permission for most administrative entries when it applies them, so their proposer must. */

import type { Caller, Member } from "../member/mod.ts";
import type { Call } from "../transport/rpc/call/mod.ts";
import { fromRead } from "./errors.ts";

/**
 * Whether an administrator's write needs `confirmAdmin`. Without authentication only a follower does, which may have
 * missed `auth enable`. A leader then keeps the order of its clients' writes, and a member without a leader gives etcd's
 * reason for refusing a change of the membership, instead of a timeout.
 */
export function mayLagInAccess({ id, facade, raftStatus: { leader } }: Member): boolean {
  return facade.access.isEnabled || (leader !== 0n && leader !== id);
}

/** Rejects with an RpcError unless the caller is an administrator in the cluster's current state. */
export async function confirmAdmin({ facade }: Member, caller: Caller, call: Call): Promise<void> {
  const denied = await facade.access.confirmAdmin(caller, call);
  if (denied !== undefined) throw fromRead(denied);
}
