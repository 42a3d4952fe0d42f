import { assert } from "../../base/assert.ts";
import { latin1, type Pair, utf8, utf8Text } from "../../base/bytes.ts";
import { jsonString } from "../../base/text/go_syntax.ts";
import { CLUSTER_VERSION } from "../../base/version.ts";
import { type ChangeError, ChangeType, judgeChange, type MembershipChange } from "./change.ts";
import { MembershipError } from "./error.ts";
import { type ClusterMember, idFromText, idText, memberFromJson, memberJson } from "./member.ts";
import { compareVersions, parseVersion, type Version, versionText } from "./version.ts";

/** The cluster's downgrade state: the target version (empty if none), and whether the downgrade is enabled. */
export interface DowngradeInfo {
  readonly targetVersion: string;
  readonly isEnabled: boolean;
}

/** The pairs of etcd's buckets members, members_removed and cluster, each in the order of its keys. */
export interface MembershipRecords {
  readonly members: readonly Pair[];
  readonly membersRemoved: readonly Pair[];
  readonly cluster: readonly Pair[];
}

export interface MembershipOptions {
  /** The value of `--max-learners`, which must be the same on all members. */
  readonly learnersMax?: number;
}

/** etcd's default. */
const LEARNERS_MAX_DEFAULT = 1;

const OWN_VERSION = parseVersion(CLUSTER_VERSION)!;

/** The members of one cluster, as of the last applied entry. */
export class Membership {
  readonly #learnersMax: number;
  #version: Version | undefined;
  #downgrade: DowngradeInfo | undefined;
  readonly #members = new Map<bigint, ClusterMember>();
  readonly #removed = new Set<bigint>();

  constructor(options: MembershipOptions = {}) {
    this.#learnersMax = options.learnersMax ?? LEARNERS_MAX_DEFAULT;
  }

  // --- the version

  /** The version that the members agreed on, for example "3.7.0". Empty until they have agreed. */
  get clusterVersion(): string {
    return this.#version === undefined ? "" : versionText(this.#version);
  }

  /** Whether the members agreed on this version or a later one. */
  hasVersion(major: number, minor: number): boolean {
    const atLeast = { major, minor, patch: 0, suffix: "" };
    return this.#version !== undefined && compareVersions(this.#version, atLeast) >= 0;
  }

  /** Throws MembershipError if `text` is not a version, or is newer than this program supports. */
  setClusterVersion(text: string): void {
    const version = parseVersion(text);
    if (version === undefined) throw new MembershipError(`${JSON.stringify(text)} is no version of a cluster`);
    if (compareVersions(version, OWN_VERSION) > 0) {
      throw new MembershipError(
        `invalid downgrade; server version is lower than determined cluster version: this program is ` +
          `${CLUSTER_VERSION}, the cluster ${text}; start a version of the program that is as new`,
      );
    }
    this.#version = version;
  }

  /** Undefined if no downgrade was ever requested. */
  get downgrade(): DowngradeInfo | undefined {
    return this.#downgrade;
  }

  /** Throws MembershipError if an enabled downgrade has an invalid target, which the next start could not read. */
  setDowngrade(downgrade: DowngradeInfo): void {
    const { isEnabled, targetVersion } = downgrade;
    if (isEnabled && parseVersion(targetVersion) === undefined) {
      throw new MembershipError(`${JSON.stringify(targetVersion)} is no version`);
    }
    this.#downgrade = downgrade;
  }

  // --- the members

  /** All members by ascending id. */
  list(): ClusterMember[] {
    return [...this.#members.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  get(id: bigint): ClusterMember | undefined {
    return this.#members.get(id);
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  /** Ids that belonged to the cluster once and never will again. */
  removedIds(): bigint[] {
    return [...this.#removed];
  }

  /** Adds a member without validation, as for the initial members of a cluster. */
  add(member: ClusterMember): void {
    this.#members.set(member.id, member);
  }

  /** Forgets a member that never belonged to the cluster. Unlike a removal, this does not ban its ID. */
  discard(id: bigint): void {
    this.#members.delete(id);
  }

  /** Applies a committed change. Returns why it was refused, or undefined if it has taken effect. */
  change(change: MembershipChange): ChangeError | undefined {
    const current = { members: this.#members, removed: this.#removed, learnersMax: this.#learnersMax };
    const error = judgeChange(current, change);
    if (error === undefined) this.#carryOut(change);
    return error;
  }

  /** Records the name and client URLs that a member publishes. Throws MembershipError if `id` was never a member. */
  updateAttributes(id: bigint, name: string, clientUrls: readonly string[]): void {
    const member = this.#members.get(id);
    if (member !== undefined) this.#members.set(id, { ...member, name, clientUrls });
    else if (!this.#removed.has(id)) {
      throw new MembershipError(`the WAL holds the name and addresses of member ${idText(id)}, which is unknown`);
    }
  }

  #carryOut({ type, id, context }: MembershipChange): void {
    if (context === undefined) {
      this.#members.delete(id);
      this.#removed.add(id);
      return;
    }
    assert(!this.#removed.has(id), "a removed ID never comes back");
    const member = this.#members.get(id);
    // Raft decides by the change's type. If the context's `isLearner` counted here, a restart could change who votes.
    const isLearner = type === ChangeType.ADD_LEARNER_NODE;
    if (member === undefined) this.#members.set(id, { ...context.member, isLearner });
    else if (type === ChangeType.UPDATE_NODE) this.#members.set(id, { ...member, peerUrls: context.member.peerUrls });
    else this.#members.set(id, { ...member, isLearner });
  }

  // --- on disk

  records(): MembershipRecords {
    const cluster: Pair[] = [];
    if (this.#version !== undefined) cluster.push([utf8("clusterVersion"), utf8(this.clusterVersion)]);
    if (this.#downgrade !== undefined) cluster.push([utf8("downgrade"), utf8(downgradeJson(this.#downgrade))]);
    const members = [...this.#members.values()].map((member) => [idText(member.id), memberJson(member)]);
    const removed = [...this.#removed].map((id) => [idText(id), "removed"]);
    return { members: textPairs(members), membersRemoved: textPairs(removed), cluster };
  }

  /** Replaces the state with a database's records. If it throws MembershipError, this object must not be used. */
  restore({ members, membersRemoved, cluster }: MembershipRecords): void {
    this.#members.clear();
    this.#removed.clear();
    this.#version = this.#downgrade = undefined;
    for (const [key, value] of members) {
      const id = idOf("members", key);
      const member = read("members", key, () => memberFromJson(utf8Text(value)));
      this.#members.set(id, { ...member, id });
    }
    for (const [key] of membersRemoved) this.#removed.add(idOf("members_removed", key));
    for (const [key, value] of cluster) {
      const name = latin1(key);
      if (name === "clusterVersion") this.setClusterVersion(utf8Text(value));
      else if (name === "downgrade") read("cluster", key, () => this.setDowngrade(downgradeFrom(utf8Text(value))));
    }
  }
}

/** Encodes the downgrade state as etcd does (frozen). */
function downgradeJson({ isEnabled, targetVersion }: DowngradeInfo): string {
  return `{"target-version":${jsonString(targetVersion)},"enabled":${isEnabled}}`;
}

function downgradeFrom(json: string): DowngradeInfo {
  const value = JSON.parse(json) as { "target-version"?: string; enabled?: boolean };
  return { isEnabled: value.enabled ?? false, targetVersion: value["target-version"] ?? "" };
}

function textPairs(texts: string[][]): Pair[] {
  return texts.sort((a, b) => (a[0] < b[0] ? -1 : 1)).map(([key, value]) => [utf8(key), utf8(value)]);
}

function idOf(bucket: string, key: Uint8Array): bigint {
  const id = idFromText(latin1(key));
  if (id === undefined) throw unreadable(bucket, key, "the key is no member's id");
  return id;
}

function read<T>(bucket: string, key: Uint8Array, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw unreadable(bucket, key, (error as Error).message);
  }
}

function unreadable(bucket: string, key: Uint8Array, reason: string): MembershipError {
  const name = JSON.stringify(latin1(key));
  return new MembershipError(
    `bucket ${bucket} of the database holds an unreadable entry under the key ${name}: ${reason}`,
  );
}

/** Whether one of the members advertises a client URL without TLS. */
export function hasCleartextClients(members: readonly ClusterMember[]): boolean {
  return members.some(({ clientUrls }) => clientUrls.some((url) => url.startsWith("http:")));
}
