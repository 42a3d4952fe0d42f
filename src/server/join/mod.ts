/**
 * `--join`: a new member that asks a running cluster, of Keelson or of etcd, to take it in. It talks to the cluster as
 * any client does; from then on it is a member like one that an operator has added.
 *
 * Invariants
 * 1. The member asks to be added only once it is known that it can take part: its name is free, the others can reach it
 *    and it can reach them, and it knows their version.
 * 2. The progress of a join is recorded only in the cluster's member list. So a start that was interrupted continues
 *    where it ended, and never adds a second member.
 * 3. A member whose data belongs to another cluster than the one at `--join` does not start.
 *
 * Read in this order: limits, cluster, join, promotion, cluster_check.
 */

import type { ClusterOrigin } from "../../member/mod.ts";
import type { ClusterCheck, ClusterCheckParts } from "./cluster_check.ts";
import type { JoinParts } from "./join.ts";
import type { Promotion, PromotionParts } from "./promotion.ts";
import type { JoinSettings } from "../../config/mod.ts";

/** Joins the cluster that the settings name. Rejects with a JoiningError that says what to do. */
export async function joinCluster(
  settings: JoinSettings,
  parts: Omit<JoinParts, "cluster">,
): Promise<ClusterOrigin> {
  const cluster = (await (await import("./cluster.ts")).prepareReach(settings, parts.log))(settings.endpoints);
  try {
    return await (await import("./join.ts")).joinCluster({ ...parts, cluster });
  } finally {
    cluster.close();
  }
}

/** Compares the cluster of a member that has started with the one that the settings name. */
export async function startClusterCheck(
  settings: JoinSettings,
  parts: Omit<ClusterCheckParts, "endpoints" | "reach">,
): Promise<ClusterCheck> {
  const reachCluster = await (await import("./cluster.ts")).prepareReach(settings, parts.log);
  const reach = (endpoint: string) => reachCluster([endpoint]);
  return new (await import("./cluster_check.ts")).ClusterCheck({ ...parts, endpoints: settings.endpoints, reach });
}

/** Requests this learner's promotion until it is a voter. */
export async function startPromotion(
  settings: JoinSettings,
  parts: Omit<PromotionParts, "reach">,
): Promise<Promotion> {
  const { leaderEndpoints, prepareReach } = await import("./cluster.ts");
  const reachCluster = await prepareReach(settings, parts.log);
  const reach = (clientUrls: readonly string[] = []) =>
    reachCluster(leaderEndpoints(clientUrls, settings) ?? settings.endpoints);
  return new (await import("./promotion.ts")).Promotion({ ...parts, reach });
}
