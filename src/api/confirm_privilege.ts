/** No member checks the permission for most administrative entries when it applies them, so their proposer must. */

import type { Privilege } from "../base/privileges.ts";
import type { Caller, Member } from "../member/mod.ts";
import type { Call } from "../transport/rpc/call/mod.ts";
import { fromRead } from "./errors.ts";

/**
 * Whether a privileged write needs `confirmPrivilege`. Without authentication only a follower does, which may have
 * missed `auth enable`. A leader then keeps the order of its clients' writes, and a member without a leader gives etcd's
 * reason for refusing a change of the membership, instead of a timeout.
 */
export function mayLagInAccess({ id, facade, raftStatus: { leader } }: Member): boolean {
  return facade.access.isEnabled || (leader !== 0n && leader !== id);
}

/** Rejects with an RpcError unless the caller has the privilege in the cluster's current state. */
export async function confirmPrivilege(
  { facade }: Member,
  caller: Caller,
  privilege: Privilege,
  call: Call,
): Promise<void> {
  const denied = await facade.access.confirmPrivilege(caller, privilege, call);
  if (denied !== undefined) throw fromRead(denied);
}
