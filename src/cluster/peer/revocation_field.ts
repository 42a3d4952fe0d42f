/** How a member tells its peers that it refuses the client certificates that the cluster has revoked. */

import type { HttpField } from "../../io/net.ts";
import { fieldValue } from "./http/mod.ts";

/** This header is in each stream's request and response (frozen). */
export const REVOCATION_FIELD: HttpField = ["x-keelson-revocations", "1"];

export function announcesRevocations(fields: readonly HttpField[]): boolean {
  return fieldValue(fields, REVOCATION_FIELD[0]) === REVOCATION_FIELD[1];
}
