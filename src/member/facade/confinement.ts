/** Decides how a member with a `Protection` treats callers while authentication is disabled. */

import { isLocalPeer } from "../../base/addresses.ts";
import { hasCleartextClients, type Membership } from "../../cluster/membership/mod.ts";
import type { AuthStore } from "../../state/auth/mod.ts";
import { type Call, PROXY_METADATA } from "../../transport/rpc/call/mod.ts";
import type { AccessOptions, Protection } from "../common/mod.ts";

/** A proxy that sets one of these has a client that may be anywhere. */
const SIGNS_OF_A_PROXY: readonly string[] = [PROXY_METADATA, "forwarded", "x-forwarded-for", "x-real-ip"];

/** Whether only root gets more than a guest while authentication is disabled. */
export function confinesCallers({ protection }: AccessOptions, auth: AuthStore, membership: Membership): boolean {
  return protection !== undefined && !isAdoptingSecret(protection, auth, membership);
}

/** Whether the cluster's clients may still lack credentials. Enabling authentication ends that for good. */
function isAdoptingSecret({ adoption }: Protection, auth: AuthStore, membership: Membership): boolean {
  if (adoption === undefined || auth.wasEverEnabled) return false;
  return adoption.servesEarlierClients || hasCleartextClients(membership.list());
}

/** Whether the call comes from a program on this machine, over loopback or a Unix socket. */
export function isFromThisMachine({ peer, metadata }: Pick<Call, "metadata"> & { readonly peer?: string }): boolean {
  if (peer === undefined || SIGNS_OF_A_PROXY.some((name) => metadata.get(name) !== undefined)) return false;
  return isLocalPeer(peer);
}
