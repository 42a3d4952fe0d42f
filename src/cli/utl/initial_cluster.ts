/** The cluster that a restored member is to belong to, from flags, checked as etcdutl does. */

import { silentLogger } from "../../io/log.ts";
import { systemClock, systemNetwork } from "../../io/system/mod.ts";
import { type InitialMember, PeerUrlComparison } from "../../member/mod.ts";
import { parseUrls } from "../../cluster/membership/mod.ts";
import { failed, readInput } from "../../terminal/command_line/mod.ts";
import { advertisedProblem, duplicateProblem, nameProblem, readInitialMembers } from "../../config/mod.ts";

/** Rejects with a CommandError with etcdutl's text. Failed DNS lookups are not retried. */
export async function readInitialCluster(
  name: string,
  initialCluster: string,
  advertisedUrls: string,
): Promise<readonly InitialMember[]> {
  const advertised = readInput(() => parseUrls(advertisedUrls.split(","))).map((url) => url.text);
  const members = readInput(() => readInitialMembers(initialCluster));
  const comparison = new PeerUrlComparison({ clock: systemClock, log: silentLogger, network: systemNetwork }, 0);
  const problem = nameProblem(name, members) ?? await advertisedProblem(name, advertised, members, comparison) ??
    duplicateProblem(members);
  if (problem !== undefined) throw failed(problem);
  return members;
}
