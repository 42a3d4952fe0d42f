/** Decides how a member with a `Protection` treats callers while authentication is disabled. */

import { hasCleartextClients, type Membership } from "../../cluster/membership/mod.ts";
import type { AuthStore } from "../../state/auth/mod.ts";
import type { AccessOptions, Protection } from "../common/mod.ts";

/** Whether only root gets more than a guest while authentication is disabled. */
export function confinesCallers({ protection }: AccessOptions, auth: AuthStore, membership: Membership): boolean {
  return protection !== undefined && !isAdoptingSecret(protection, auth, membership);
}

/** Whether the cluster's clients may still lack credentials. Enabling authentication ends that for good. */
function isAdoptingSecret({ adoption }: Protection, auth: AuthStore, membership: Membership): boolean {
  if (adoption === undefined || auth.wasEverEnabled) return false;
  return adoption.servesEarlierClients || hasCleartextClients(membership.list());
}
