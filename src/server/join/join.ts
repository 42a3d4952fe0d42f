import { isLoopbackEndpoint } from "../../base/addresses.ts";
import { JOIN_PATIENCE_MS, JOIN_RETRY_MS } from "./limits.ts";
import { EtcdError } from "../../client/mod.ts";
import { type Clock, sleep } from "../../io/clock.ts";
import { askForVersion, type AskingParts, type ClusterOrigin, JoiningError } from "../../member/mod.ts";
import { type ClusterMember, idText, type MemberUrl } from "../../cluster/membership/mod.ts";
import type { RunningCluster } from "./cluster.ts";

export interface JoinParts extends AskingParts {
  readonly clock: Clock;
  readonly cluster: RunningCluster;
  readonly name: string;
  /** The peer URLs that this member advertises, and those on which it listens. */
  readonly peerUrls: readonly MemberUrl[];
  readonly listenPeerUrls: readonly MemberUrl[];
  readonly learnersMax: number;
  /** The address by which other machines know this one, if it can be determined. */
  readonly ownHost: () => Promise<string | undefined>;
}

/** Whether an error is likely to be transient, as when the cluster has just started or is electing a leader. */
function isMomentary({ status, reason }: EtcdError): boolean {
  return status === "UNAVAILABLE" || status === "DEADLINE_EXCEEDED" || reason === "TOO_MANY_REQUESTS";
}

/**
 * Adds this member to the cluster as a learner, unless the cluster knows its peer URLs already: then an earlier start
 * has done so. Waits for as long as another learner is in the way. Rejects with a JoiningError.
 */
export async function joinCluster(parts: JoinParts): Promise<ClusterOrigin> {
  const { clock, cluster, log, learnersMax } = parts;
  const peerUrls = parts.peerUrls.map(({ text }) => text);
  let isChecked = false;
  let said = "";
  for (let endMs = clock.monotonicMs() + JOIN_PATIENCE_MS;;) {
    let obstacle: string;
    try {
      const { clusterId, members } = await cluster.members();
      const own = members.find((member) => sameTexts(member.peerUrls, peerUrls));
      if (own !== undefined) {
        refuseStarted(own, parts.name);
        log.info("joining the cluster", { "cluster-id": idText(clusterId), "local-member-id": idText(own.id) });
        return { existing: { clusterId, memberId: own.id, members } };
      }
      if (!isChecked) await check(parts, members);
      isChecked = true;
      const learners = members.filter(({ isLearner }) => isLearner);
      if (learners.length < learnersMax) {
        // If the response is lost, the next attempt finds this member in the member list.
        await cluster.addLearner(peerUrls);
        continue;
      }
      obstacle = `${learners.map(describe).join(" and ")} is still a learner: promote it, or remove it`;
      endMs = clock.monotonicMs() + JOIN_PATIENCE_MS;
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      obstacle = await cluster.explain(error);
      if (error.reason === "TOO_MANY_LEARNER_MEMBERS_IN_CLUSTER") endMs = clock.monotonicMs() + JOIN_PATIENCE_MS;
      else if (!isMomentary(error) || clock.monotonicMs() >= endMs) {
        throw new JoiningError(`cannot join the cluster at ${cluster.endpoints.join(", ")}: ${obstacle}`);
      }
    }
    if (obstacle !== said) log.warn("waiting to join the cluster", { "reason": obstacle });
    said = obstacle;
    await sleep(clock, JOIN_RETRY_MS);
  }
}

/**
 * Throws if the listed member with these peer URLs has run before, which its published name shows. It is then either a
 * different member, or this one after losing its WAL with its votes and acknowledgements.
 */
function refuseStarted({ id, name, peerUrls, clientUrls }: ClusterMember, ownName: string): void {
  if (name === "" && clientUrls.length === 0) return;
  if (name !== ownName) {
    throw new JoiningError(
      `member ${name} of the cluster has the peer URL ${peerUrls.join(",")}: give this one a different address ` +
        "(--initial-advertise-peer-urls, --listen-peer-urls)",
    );
  }
  throw new JoiningError(
    `member ${idText(id)} of the cluster has run before under this name and peer URL, but its data directory has no ` +
      `WAL: restore the directory, or run "keelson member remove ${idText(id)}" and start this member again`,
  );
}

/** Checks the name, reachability and version first, so that the cluster does not add a member that cannot work. */
async function check(parts: JoinParts, members: readonly ClusterMember[]): Promise<void> {
  const { name, peerUrls, cluster } = parts;
  if (members.some((member) => member.name === name)) {
    throw new JoiningError(`the cluster has a member ${JSON.stringify(name)}: give this one another name with --name`);
  }
  const started = members.filter((member) => member.name !== "");
  const urls = started.flatMap((member) => member.peerUrls);
  if (peerUrls.every(({ text }) => isLoopbackEndpoint(text)) && !urls.every(isLoopbackEndpoint)) {
    throw new JoiningError(
      `the other members cannot reach this one at ${peerUrls.map(({ text }) => text).join(",")}, a loopback ` +
        `address: start it with ${await suggestedFlags(parts)}`,
    );
  }
  const version = await askForVersion(parts, started);
  if (version === "differs") {
    throw new JoiningError(
      "this version is incompatible with the cluster: the log lines above show the cluster's version",
    );
  }
  if (version === "fits") return;
  const local = started.find((member) => member.peerUrls.every(isLoopbackEndpoint));
  if (local !== undefined && !cluster.endpoints.some(isLoopbackEndpoint)) {
    throw new JoiningError(
      `member ${local.name} advertises ${local.peerUrls.join(",")}, a loopback address: ` +
        `start it with --listen-peer-urls=http://ADDRESS:2380, and run ` +
        `"keelson member update ${idText(local.id)} --peer-urls=http://ADDRESS:2380"`,
    );
  }
  throw new JoiningError(
    `no member responds at its peer URL (${
      urls.join(", ")
    }): check the network path, and that this member has the same ` +
      "--peer-... flags for TLS as the others",
  );
}

/** Suggests the flags that would make this member reachable from other machines. */
async function suggestedFlags({ peerUrls, listenPeerUrls, ownHost }: JoinParts): Promise<string> {
  const [{ scheme, port }] = peerUrls;
  const url = `${scheme}://${await ownHost() ?? "ADDRESS"}:${port}`;
  const listens = listenPeerUrls.every(({ text }) => isLoopbackEndpoint(text)) ? ` --listen-peer-urls=${url}` : "";
  return `--initial-advertise-peer-urls=${url}${listens}`;
}

function sameTexts(a: readonly string[], b: readonly string[]): boolean {
  return [...a].sort().join() === [...b].sort().join();
}

function describe({ id, name }: ClusterMember): string {
  return `member ${name === "" ? "" : `${name} `}(${idText(id)})`;
}
