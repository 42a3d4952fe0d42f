/** Decides how a member with a `Protection` treats callers while authentication is disabled. */

import { isLoopbackEndpoint } from "../../base/addresses.ts";
import { hasCleartextClients, type Membership } from "../../cluster/membership/mod.ts";
import { type Call, PROXY_METADATA } from "../../transport/rpc/call/mod.ts";
import type { AccessOptions } from "../common/mod.ts";

/** A proxy that sets one of these has a client that may be anywhere. */
const SIGNS_OF_A_PROXY: readonly string[] = [PROXY_METADATA, "forwarded", "x-forwarded-for", "x-real-ip"];

/** Whether only root gets more than a guest while authentication is disabled. */
export function confinesCallers({ protection }: AccessOptions, membership: Membership): boolean {
  return protection !== undefined && !(protection.mayAdoptSecret && hasCleartextClients(membership.list()));
}

/** Whether the call comes from a program on this machine, over loopback or a Unix socket. */
export function isFromThisMachine({ peer, metadata }: Pick<Call, "metadata"> & { readonly peer?: string }): boolean {
  if (peer === undefined || SIGNS_OF_A_PROXY.some((name) => metadata.get(name) !== undefined)) return false;
  return peer === "@" || isLoopbackEndpoint(peer);
}
