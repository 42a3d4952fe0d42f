/** Warns if a member restarts with other peer URLs than its cluster has recorded. etcd ignores this silently. */

import type { Config } from "../config/mod.ts";
import { type Member, PeerUrlComparison, type PeerUrlParts } from "../member/mod.ts";
import { idText } from "../cluster/membership/mod.ts";

/** Only warns. If it updated the recorded URLs, a mistyped flag would cut the member off. Never rejects. */
export async function warnIfMoved(
  config: Pick<Config, "initialAdvertisePeerUrls" | "advertisesPeerUrls">,
  member: Pick<Member, "id" | "members">,
  parts: PeerUrlParts,
): Promise<void> {
  const recorded = member.members.find(({ id }) => id === member.id)?.peerUrls;
  // Do not warn if no peer URLs are configured: operators may drop the --initial-* flags after the first start.
  if (recorded === undefined || !config.advertisesPeerUrls) return;
  const configured = config.initialAdvertisePeerUrls.map(({ text }) => text);
  if (await new PeerUrlComparison(parts, 0).difference(recorded, configured) === undefined) return;
  parts.log.warn("--initial-advertise-peer-urls differs from the peer URLs at which other members call this one", {
    "recorded-peer-urls": recorded,
    "initial-advertise-peer-urls": configured,
    "advice": `if the member has moved, run: keelson member update ${idText(member.id)} --peer-urls=${
      configured.join(",")
    }`,
  });
}
