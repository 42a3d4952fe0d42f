/** Determines a new member's cluster. It validates the flags as etcd does, and then asks the other members. */

import {
  beginNewCluster,
  type ClusterOrigin,
  type InitialMember,
  joinExistingCluster,
  type JoiningParts,
  PeerUrlComparison,
} from "../member/mod.ts";
import { bootstrapMemberId, idText } from "../cluster/membership/mod.ts";
import {
  advertisedProblem,
  type Config,
  ConfigError,
  duplicateProblem,
  findDefaultHost,
  nameProblem,
  readInitialMembers,
} from "../config/mod.ts";
import { type FoundingParts, foundUnlessBackedUp } from "./backup/mod.ts";
import { joinCluster } from "./join/mod.ts";

export interface ClusterParts extends Omit<JoiningParts, "name" | "initial" | "clusterToken" | "learnersMax"> {
  /** Set if the member has `--backup-to`. */
  readonly founding?: FoundingParts | undefined;
}

/**
 * Returns the cluster that a member without a WAL founds or joins. As in etcd, a restart does not call this, and so
 * ignores the `--initial-*` flags. Rejects with a ConfigError or a JoiningError.
 */
export async function clusterOrigin(config: Config, parts: ClusterParts): Promise<ClusterOrigin> {
  const { name, initialClusterToken: clusterToken, maxLearners: learnersMax } = config;
  if (config.join !== undefined) {
    const { initialAdvertisePeerUrls: peerUrls, listenPeerUrls } = config;
    return await joinCluster(config.join, {
      ...parts,
      name,
      peerUrls,
      listenPeerUrls,
      learnersMax,
      ownHost: findDefaultHost,
    });
  }
  const isNew = config.initialClusterState === "new";
  const initial = await membersOf(config, parts);
  checkName(name, initial);
  if (isNew) await checkAdvertised(config, initial, new PeerUrlComparison(parts));
  const problem = duplicateProblem(initial);
  if (problem !== undefined) throw new ConfigError(problem);
  const joining = { ...parts, name, initial, clusterToken, learnersMax };
  if (!isNew) return await joinExistingCluster(joining);
  const askPeers = () => beginNewCluster(joining);
  return await (parts.founding === undefined ? askPeers() : foundUnlessBackedUp(parts.founding, askPeers));
}

async function membersOf(config: Config, parts: ClusterParts): Promise<InitialMember[]> {
  try {
    return readInitialMembers(await listingOf(config, parts));
  } catch (error) {
    throw new ConfigError(`error setting up initial cluster: ${(error as Error).message}`);
  }
}

/** Returns the initial members in the format of `--initial-cluster`, from that flag or from discovery. */
async function listingOf(config: Config, parts: ClusterParts): Promise<string> {
  const { discovery, initialCluster, name, initialAdvertisePeerUrls: peerUrls } = config;
  if (discovery === undefined) return initialCluster;
  const { clusterFromRecords, joinRegistry, registryClient } = await import("../config/discovery/mod.ts");
  if (discovery.kind === "records") return await clusterFromRecords({ ...parts, ...discovery, name, peerUrls });
  const { registry } = discovery;
  if (config.initialClusterState === "existing") {
    throw new Error("discovery URL should not be set when joining existing initial cluster");
  }
  const urls = peerUrls.map(({ text }) => text);
  const id = idText(bootstrapMemberId(urls, registry.token, (data) => parts.crypto.sha1(data)));
  const client = registryClient(registry, parts.log);
  try {
    return await joinRegistry({ ...parts, ...registry, client }, {
      id,
      listing: urls.map((url) => `${name}=${url}`).join(","),
    });
  } finally {
    client.close();
  }
}

function checkName(name: string, initial: readonly InitialMember[]): void {
  const problem = nameProblem(name, initial);
  if (problem === undefined) return;
  const names = initial.length === 0 ? "no member" : initial.map((member) => member.name).join(",");
  throw new ConfigError(
    `${problem}: --initial-cluster names ${names}; name this member there, or give it one of these names with --name`,
  );
}

async function checkAdvertised(
  { name, initialAdvertisePeerUrls }: Config,
  initial: readonly InitialMember[],
  comparison: PeerUrlComparison,
): Promise<void> {
  const advertised = initialAdvertisePeerUrls.map((url) => url.text);
  const problem = await advertisedProblem(name, advertised, initial, comparison);
  if (problem === undefined) return;
  const isTwice = initial.find((member) => member.name === name)!.peerUrls.length > advertised.length;
  throw new ConfigError(problem + (isTwice ? `; does --initial-cluster give the name ${name} to two members?` : ""));
}
