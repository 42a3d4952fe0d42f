/** keelson.v1.Inspect/LastRenewals: each member knows only its own clients, so the youngest report of a lease wins. */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { INSPECT_PAGE_MAX } from "../../base/limits.ts";
import type { LastRenewal, LastRenewalsRequest, LastRenewalsResponseSchema } from "../../gen/keelson/v1/inspect_pb.ts";
import type { Member } from "../../member/mod.ts";
import { ownError } from "../../transport/rpc/call/mod.ts";
import { askAll } from "./all_members.ts";

export async function lastRenewals(
  { ids }: LastRenewalsRequest,
  { member }: { readonly member: Member },
): Promise<MessageInitShape<typeof LastRenewalsResponseSchema>> {
  if (ids.length > INSPECT_PAGE_MAX) {
    throw ownError("INVALID_REQUEST", { detail: `name at most ${INSPECT_PAGE_MAX} leases in one request` });
  }
  const { heard, unheardMembers } = await askAll(member.members, (id) => member.lastRenewalsAt(id, ids));
  const latest = new Map<bigint, LastRenewal>();
  for (const { name, report } of heard) {
    for (const renewal of report.renewals) {
      if (renewal.ageMs < (latest.get(renewal.id)?.ageMs ?? Infinity)) {
        latest.set(renewal.id, { ...renewal, member: name });
      }
    }
  }
  return { renewals: [...latest.values()], unheardMembers };
}
