/** Finds the certificates that can outlast a revocation of their user, in the members' record of recent clients. */

import type { SecretUseResponse } from "../../client/messages/mod.ts";
import { type Described, nameText } from "./revoke_text.ts";

/** A member may wait this long for peers that do not respond. */
export const PEERS_MS_MAX = 8000;

/** Returns the user's certificates of a generation above 0 that any member has seen, also if they have left. */
export function seenCertificates({ members }: SecretUseResponse, user: string): Described[] {
  return members.flatMap(({ clients }) => clients).flatMap(({ name, user: caller, certificate }) =>
    certificate && [name, caller].includes(user) ? certificate : []
  );
}

/** Returns a warning if a member has not listed all the clients that it knows. */
export function unseenText({ members, unheard_members }: SecretUseResponse): string {
  const names = [...unheard_members, ...members.filter((one) => one.is_partial).map((one) => one.member)];
  if (names.length === 0) return "";
  return `Warning: not all clients of ${names.map(nameText).join(", ")} were checked for a higher generation.\n`;
}
