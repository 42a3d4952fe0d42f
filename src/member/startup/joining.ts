/**
 * A member without a WAL first asks its peers for the membership, as etcd does. That keeps it from bootstrapping a
 * cluster that already exists, and from joining the wrong cluster.
 */
import { EMPTY_BYTES, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { CLUSTER_VERSION } from "../../base/version.ts";
import type { Crypto } from "../../io/crypto.ts";
import type { Network } from "../../io/net.ts";
import { type Clock, sleep } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import {
  bootstrapMemberId,
  type ClusterMember,
  compareVersions,
  idText,
  membersFromJson,
  parseVersion,
  type Version,
} from "../../cluster/membership/mod.ts";
import type { AskUrl, PeerResponse } from "../../cluster/peer/mod.ts";
import { learnersProblem } from "../cluster/mod.ts";
import type { ClusterOrigin, ExistingCluster, InitialMember } from "../common/mod.ts";
import { PeerUrlComparison } from "./peer_urls.ts";

export interface JoiningParts {
  readonly clock: Clock;
  readonly crypto: Crypto;
  readonly log: Logger;
  readonly network: Pick<Network, "resolve">;
  readonly ask: AskUrl;

  /** This member's name, which must appear in `initial`. */
  readonly name: string;
  /** The members of the cluster, as the operator lists them. */
  readonly initial: readonly InitialMember[];
  readonly clusterToken: string;
  readonly learnersMax: number;
  /** The timeout for asking a peer for its version. */
  readonly requestTimeoutMs: number;
}

/** The member must not start as configured. The message gives the reason, in etcd's words if it has any, and advice. */
export class JoiningError extends Error {
  override name = "JoiningError";
}

/** How long to wait for a peer, and which responses cause a retry. */
interface RetryPolicy {
  readonly timeoutMs: number;
  readonly asksAgain: (response: PeerResponse | undefined) => boolean;
}

/**
 * When bootstrapping, the peers may just be starting too, and nothing can be done without them. So the member retries
 * until they respond, for as long as etcd waits.
 */
const BEGINNING: RetryPolicy = {
  timeoutMs: 1000,
  asksAgain: (response) => response === undefined || isStarting(response),
};
/** When joining, the member does not retry an address at which nothing listens. */
const JOINING: RetryPolicy = {
  timeoutMs: 10_000,
  asksAgain: (response) => response !== undefined && isStarting(response),
};
const RETRY_MS = 100;

/** The oldest cluster version that a member can join (etcd's). */
const CLUSTER_VERSION_MIN: Version = { major: 3, minor: 0, patch: 0, suffix: "" };

const REPLACE =
  "remove it from the cluster (etcdctl member remove), add it again (etcdctl member add), which gives it a new identity, " +
  "and start it with an empty data directory and --initial-cluster-state=existing";

/**
 * Returns the initial members of a new cluster. Rejects with JoiningError if a peer knows that this member has run
 * before: without its WAL, the member has forgotten its votes and the entries that it acknowledged.
 */
export async function beginNewCluster(parts: JoiningParts): Promise<ClusterOrigin> {
  const { initial, name, clusterToken, crypto } = parts;
  const own = initial.find((member) => member.name === name)!;
  const id = bootstrapMemberId(own.peerUrls, clusterToken, (data) => crypto.sha1(data));
  // Ask every peer: one whose disk was wiped too would not know that this member has run before.
  const isListedBy = await Promise.all(
    otherUrls(parts).map(async (url) => {
      const told = await askForCluster(parts, url, BEGINNING);
      if (typeof told === "string") return false;
      checkNotStarted(told.members, id);
      return told.members.some((member) => member.id === id);
    }),
  );
  return isListedBy.includes(true) ? { initial, isRunning: true } : { initial };
}

/** Returns the existing cluster to which this member was added. Rejects with JoiningError. */
export async function joinExistingCluster(parts: JoiningParts): Promise<ClusterOrigin> {
  const { clusterId, members } = await fetchCluster(parts);
  const memberId = await findOwnId(parts, clusterId, members);
  checkNotStarted(members, memberId);
  if (await askForVersion(parts, parts.initial.filter(({ name }) => name !== parts.name)) !== "fits") {
    throw new JoiningError(
      "incompatible with current running cluster: see the preceding log lines for the versions that its members report",
    );
  }
  const problem = learnersProblem(members, parts.learnersMax);
  if (problem !== undefined) throw new JoiningError(problem);
  return { existing: { clusterId, memberId, members } };
}

/** Throws if the member has run before, which its published client URLs show. */
function checkNotStarted(members: readonly ClusterMember[], id: bigint): void {
  const known = members.find((member) => member.id === id);
  if (known === undefined || known.clientUrls.length === 0) return;
  throw new JoiningError(
    `member ${
      idText(id)
    } has already been bootstrapped, but its data directory has no WAL: it must not continue under its ` +
      `old identity; put the data directory back, or ${REPLACE}`,
  );
}

/** Peer URLs of the other members. */
function otherUrls({ initial, name }: JoiningParts): string[] {
  return initial.filter((member) => member.name !== name).flatMap(({ peerUrls }) => peerUrls).sort();
}

type ReportedCluster = Omit<ExistingCluster, "memberId">;

/** Asks all others at once who belongs to the cluster, and returns the first useful response. */
async function fetchCluster(parts: JoiningParts): Promise<ReportedCluster> {
  const failures: string[] = [];
  const { promise, resolve } = Promise.withResolvers<ReportedCluster | undefined>();
  const asked = otherUrls(parts).map(async (url) => {
    const told = await askForCluster(parts, url, JOINING);
    if (typeof told !== "string") return resolve(told);
    parts.log.warn("failed to get cluster response", { "address": `${url}/members`, "error": told });
    failures.push(`${url}: ${told}`);
  });
  Promise.all(asked).then(() => resolve(undefined));
  const cluster = await promise;
  if (cluster !== undefined) return cluster;
  const reason = failures.length === 0 ? "--initial-cluster names no other member" : failures.join("; ");
  throw new JoiningError(
    "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs " +
      `(${reason}): list running members in --initial-cluster, or start a new cluster with --initial-cluster-state=new`,
  );
}

/** Asks one peer for the cluster's ID and members. A string result is the reason for a failure. */
async function askForCluster(parts: JoiningParts, url: string, policy: RetryPolicy): Promise<ReportedCluster | string> {
  const { ask, clock } = parts;
  const request = { method: "GET", path: "/members", contentType: "", body: EMPTY_BYTES } as const;
  const endMs = clock.monotonicMs() + policy.timeoutMs;
  for (let leftMs = policy.timeoutMs;; leftMs = endMs - clock.monotonicMs()) {
    const response = await ask(url, request, leftMs);
    if (!policy.asksAgain(response) || endMs - clock.monotonicMs() <= RETRY_MS) return clusterOf(response);
    await sleep(clock, RETRY_MS);
  }
}

/** Whether the response comes from a member that has not joined its cluster yet. */
function isStarting({ status }: PeerResponse): boolean {
  return status === 503;
}

function clusterOf(response: PeerResponse | undefined): ReportedCluster | string {
  if (response === undefined) return "no response";
  const { status, clusterId, body } = response;
  if (status !== 200) return `status ${status}`;
  if (clusterId === undefined) return "the response has no cluster ID";
  try {
    const members = membersFromJson(utf8Text(body));
    return members.length === 0 ? "the peer has no member list yet" : { clusterId, members };
  } catch (error) {
    return (error as Error).message;
  }
}

/** Finds this member's ID by its peer URLs. `--initial-cluster` must list exactly the cluster's members. */
async function findOwnId(
  parts: JoiningParts,
  clusterId: bigint,
  members: readonly ClusterMember[],
): Promise<bigint> {
  const refuse = (reason: string): JoiningError =>
    new JoiningError(
      `error validating peerURLs of cluster ${idText(clusterId)} (${members.map(describe).join("; ")}): ${reason}; ` +
        "--initial-cluster must name exactly its members, this one included: add it first (etcdctl member add)",
    );
  if (members.length !== parts.initial.length) throw refuse("member count is unequal");
  const comparison = new PeerUrlComparison(parts);
  let ownId: bigint | undefined;
  for (const { id, peerUrls } of members) {
    const { name, reason } = await findName(parts.initial, peerUrls, comparison);
    if (name === undefined) {
      throw refuse(
        `PeerURLs: no match found for existing member (${idText(id)}, [${peerUrls.join(" ")}]), ` +
          `last resolver error (${reason})`,
      );
    }
    if (name === parts.name) ownId = id;
  }
  if (ownId === undefined) throw refuse(`no member has the peer URLs of ${JSON.stringify(parts.name)}`);
  return ownId;
}

async function findName(
  initial: readonly InitialMember[],
  peerUrls: readonly string[],
  comparison: PeerUrlComparison,
): Promise<{ name?: string; reason?: string }> {
  let reason: string | undefined;
  for (const member of initial) {
    reason = await comparison.difference(peerUrls, member.peerUrls);
    if (reason === undefined) return { name: member.name };
  }
  return { reason };
}

function describe({ id, name, peerUrls }: ClusterMember): string {
  return `${idText(id)} ${name === "" ? "unstarted" : name} ${peerUrls.join(",")}`;
}

/** The dependencies for sending requests to peer URLs. */
export type AskingParts = Pick<JoiningParts, "ask" | "log" | "requestTimeoutMs">;

/**
 * Asks these members for the cluster version, and checks that this program supports it. Returns "silent" if no member
 * reports a version.
 */
export async function askForVersion(
  parts: AskingParts,
  others: readonly InitialMember[],
): Promise<"fits" | "differs" | "silent"> {
  const { log } = parts;
  const [versions, isDowngrading] = await Promise.all([
    Promise.all(others.map((member) => clusterVersionOf(parts, member))),
    isDowngradeEnabled(parts, others),
  ]);
  const own = parseVersion(CLUSTER_VERSION)!;
  // A member that takes part in a downgrade joins a cluster that is still one version ahead.
  const max = isDowngrading ? { ...own, minor: own.minor + 1 } : own;
  const min = isDowngrading ? max : CLUSTER_VERSION_MIN;
  let isKnown = false;
  for (const [i, text] of versions.entries()) {
    if (text === undefined) continue;
    const remote = { "remote-member-name": others[i].name, "remote-member-cluster-version": text };
    const version = parseVersion(text);
    if (version === undefined) {
      log.warn("failed to parse cluster version of remote member", remote);
    } else if (compareVersions(version, min) < 0) {
      log.warn("cluster version of remote member is not compatible; too low", {
        ...remote,
        "minimum-cluster-version-supported": `${min.major}.${min.minor}.0`,
      });
      return "differs";
    } else if (compareVersions(version, max) > 0) {
      log.warn("cluster version of remote member is not compatible; too high", {
        ...remote,
        "maximum-cluster-version-supported": `${max.major}.${max.minor}.0`,
      });
      return "differs";
    } else isKnown = true;
  }
  return isKnown ? "fits" : "silent";
}

/** The version that the cluster has agreed on, as a member says. */
async function clusterVersionOf(parts: AskingParts, { name, peerUrls }: InitialMember): Promise<string | undefined> {
  for (const url of peerUrls) {
    const text = await get(parts, url, "/version");
    const version = parseObject(text ?? "")?.etcdcluster;
    if (typeof version === "string") return version;
  }
  parts.log.warn("failed to get version", { "remote-member-name": name });
  return undefined;
}

async function isDowngradeEnabled(parts: AskingParts, others: readonly InitialMember[]): Promise<boolean> {
  for (const { name, peerUrls } of others) {
    for (const url of peerUrls) {
      const text = await get(parts, url, "/downgrade/enabled");
      if (text === "true" || text === "false") return text === "true";
    }
    parts.log.warn("failed to get downgrade enabled status", { "remote-member-name": name });
  }
  return false;
}

async function get(
  { ask, log, requestTimeoutMs }: AskingParts,
  url: string,
  path: string,
): Promise<string | undefined> {
  const response = await ask(url, { method: "GET", path, contentType: "", body: EMPTY_BYTES }, requestTimeoutMs);
  if (response?.status === 200) return utf8Text(response.body);
  log.warn("failed to reach the peer URL", { "address": url + path, ...(response && { "status": response.status }) });
  return undefined;
}
