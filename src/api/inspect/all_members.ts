/** Collects a report from every member, and names those that give none. */

import { nameOf } from "../../cluster/membership/mod.ts";
import type { Member } from "../../member/mod.ts";

/** Both lists are sorted by name. */
export interface Reports<Report> {
  readonly heard: { readonly name: string; readonly report: Report }[];
  readonly unheardMembers: string[];
}

export async function askAll<Report>(
  members: Member["members"],
  ask: (id: bigint) => Promise<Report | undefined>,
): Promise<Reports<Report>> {
  const all = await Promise.all(members.map(async (one) => ({ name: nameOf(one), report: await ask(one.id) })));
  const reports: Reports<Report> = { heard: [], unheardMembers: [] };
  for (const { name, report } of all.sort((a, b) => a.name < b.name ? -1 : 1)) {
    if (report === undefined) reports.unheardMembers.push(name);
    else reports.heard.push({ name, report });
  }
  return reports;
}
