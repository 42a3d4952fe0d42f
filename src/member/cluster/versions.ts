/**
 * Manages the cluster version and downgrades. Both depend on the versions that the members report, and change through
 * the Raft log.
 *
 * The leader raises the cluster version to that of the oldest member. A downgrade that was asked for lowers it by one
 * minor version, so that members of that version may join; it is over once all members are of that version.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { ETCD_VERSION } from "../../base/version.ts";
import { ClusterVersionSetRequestSchema, DowngradeInfoSetRequestSchema } from "../../gen/membershippb/membership_pb.ts";
import {
  compareVersions,
  idText,
  type Membership,
  parseVersion,
  type Version,
  versionText,
} from "../../cluster/membership/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { Common, MemberError } from "../common/mod.ts";

export interface VersionsParts extends
  Pick<
    Common,
    "tasks" | "log" | "membership" | "clusterId" | "memberId" | "isLeader" | "linearizableRead" | "propose"
  > {
  /** The versions that all members report, such as "3.7.1"; undefined for a member that cannot be asked now. */
  readonly memberVersions: () => readonly (string | undefined)[];
  /** Writes the current state, including its storage version, to the database file. */
  readonly saveState: () => Promise<void>;
  /** The interval between checks of a running downgrade. With 0, a downgrade never ends by itself. */
  readonly downgradeCheckMs: number;
}

/** The errors that are specific to downgrades. */
export type DowngradeError =
  | "cluster_version_unavailable"
  | "wrong_downgrade_version_format"
  | "invalid_downgrade_target_version"
  | "downgrade_in_process";

export type DowngradeSettle = (error: DowngradeError | MemberError | undefined) => void;

/** The version of a new cluster until all of its members can be asked (etcd's). */
const OLDEST_VERSION = "3.0.0";
/** The interval between checks of the cluster version. As in etcd, it is a second less than the peer write timeout. */
const CHECK_INTERVAL_MS = 4000;

export class Versions {
  readonly #parts: VersionsParts;
  #isStarted = false;
  #isChanging = false;
  /** The cluster version that has yet to be saved to the database file; empty if there is none. */
  #unsaved = "";
  /** The cluster version that `onApplied` saw last, to detect a change. */
  #known = "";

  constructor(parts: VersionsParts) {
    this.#parts = parts;
  }

  /** "3.7.0"; empty as long as the members have not agreed on one. */
  get clusterVersion(): string {
    return this.#parts.membership.clusterVersion;
  }

  /** The downgrade that was asked for last. */
  get downgrade(): Membership["downgrade"] {
    return this.#parts.membership.downgrade;
  }

  /** Starts the periodic checks. Calls back after the first check of the cluster version. */
  start(onSettled: () => void): void {
    const { tasks, downgradeCheckMs, membership } = this.#parts;
    this.#known = membership.clusterVersion;
    this.#isStarted = true;
    tasks.every(CHECK_INTERVAL_MS, () => this.#update(() => {}));
    if (downgradeCheckMs > 0) tasks.every(downgradeCheckMs, () => this.#endDowngrade());
    this.#update(onSettled);
  }

  /** Checks the cluster version at once. Call it when this member has become the leader. */
  consider(): void {
    if (this.#isStarted && !this.#parts.tasks.isStopped) this.#update(() => {});
  }

  /** Saves the database after the cluster version has changed, so that a program of that version can open the file. */
  onApplied(): void {
    const { membership: { clusterVersion }, log } = this.#parts;
    const previous = this.#known;
    this.#known = clusterVersion;
    if (previous === "" || previous === clusterVersion) return;
    if (compareVersions(parseVersion(clusterVersion)!, parseVersion(previous)!) < 0) {
      log.info("Cluster version downgrade detected, forcing snapshot", {
        "prev-cluster-version": previous,
        "new-cluster-version": clusterVersion,
      });
    }
    this.#save(clusterVersion);
  }

  /** Checks that a downgrade to `target` ("3.6" or "3.6.0") could begin now. `settle` gets the error, if any. */
  validateDowngrade(target: string, settle: DowngradeSettle): void {
    const { membership, linearizableRead } = this.#parts;
    const version = parseTarget(target);
    if (version === undefined) return settle("wrong_downgrade_version_format");
    if (membership.clusterVersion === "") return settle("cluster_version_unavailable");
    linearizableRead((error) => {
      if (error !== undefined) settle(error);
      else if (!isPrevious(version, membership.clusterVersion)) settle("invalid_downgrade_target_version");
      else settle(membership.downgrade?.isEnabled === true ? "downgrade_in_process" : undefined);
    });
  }

  enableDowngrade(target: string, settle: DowngradeSettle): void {
    this.validateDowngrade(target, (error) => {
      if (error !== undefined) {
        this.#parts.log.warn("reject downgrade request", { error });
        return settle(error);
      }
      this.#setDowngrade(true, versionText(parseTarget(target)!), settle);
    });
  }

  /** Cancels a running downgrade. A failure is only logged, as in etcd. */
  cancelDowngrade(settle: () => void): void {
    const { membership, linearizableRead, log } = this.#parts;
    const finish = (error: string | undefined): void => {
      if (error !== undefined) log.warn("failed to cancel downgrade", { error });
      settle();
    };
    linearizableRead((error) => {
      if (error !== undefined) finish(error);
      else if (membership.downgrade?.isEnabled !== true) finish("etcdserver: no inflight downgrade job");
      else this.#setDowngrade(false, "", finish);
    });
  }

  #setDowngrade(enabled: boolean, ver: string, settle: (error: MemberError | undefined) => void): void {
    const body = toBinary(DowngradeInfoSetRequestSchema, create(DowngradeInfoSetRequestSchema, { enabled, ver }));
    this.#parts.propose(RaftOperation.DOWNGRADE_INFO_SET, body, (_outcome, error) => settle(error));
  }

  #update(onSettled: () => void): void {
    if (this.#unsaved !== "" && !this.#isChanging) this.#save(this.#unsaved);
    const version = this.#isChanging || !this.#parts.isLeader() ? undefined : this.#decide();
    if (version === undefined) return onSettled();
    this.#isChanging = true;
    this.#setClusterVersion(version, () => {
      this.#isChanging = false;
      onSettled();
    });
  }

  #setClusterVersion(version: string, onSettled: () => void): void {
    const { clusterId, memberId, membership, propose, log } = this.#parts;
    const change = membership.clusterVersion === ""
      ? { "cluster-version": shortVersion(version) }
      : { from: shortVersion(membership.clusterVersion), to: shortVersion(version) };
    const isFirst = membership.clusterVersion === "";
    log.info(`${isFirst ? "setting up initial" : "updating"} cluster version using v3 API`, change);
    const body = toBinary(ClusterVersionSetRequestSchema, create(ClusterVersionSetRequestSchema, { ver: version }));
    propose(RaftOperation.CLUSTER_VERSION_SET, body, (_outcome, error) => {
      if (error === undefined) {
        const ids = { "cluster-id": idText(clusterId), "local-member-id": idText(memberId) };
        log.info(`${isFirst ? "set initial" : "updated"} cluster version`, { ...ids, ...change });
        log.info("cluster version is updated", { "cluster-version": shortVersion(version) });
      } else log.warn("failed to update cluster version", { error });
      onSettled();
    });
  }

  #save(version: string): void {
    const { saveState, membership, log } = this.#parts;
    this.#unsaved = "";
    saveState().then(
      () => {
        log.info("updated storage version", { "new-storage-version": version });
        if (membership.downgrade?.isEnabled === true) {
          log.info("The server is ready to downgrade", {
            "target-version": membership.downgrade.targetVersion,
            "server-version": ETCD_VERSION,
          });
        }
      },
      (error: Error) => {
        log.error("failed to update storage version", { "cluster-version": version, error: error.message });
        this.#unsaved = version;
      },
    );
  }

  /** Returns the cluster version to propose, or undefined if it should not change. */
  #decide(): string | undefined {
    const { membership, log } = this.#parts;
    const { clusterVersion, downgrade } = membership;
    const oldest = this.#oldestMember();
    // A new cluster gets a version even if some of its members are unreachable.
    if (clusterVersion === "") return oldest === undefined ? OLDEST_VERSION : versionText(oldest);
    if (oldest === undefined) return undefined;
    if (downgrade?.isEnabled !== true) {
      return compareVersions(minorVersion(clusterVersion)!, oldest) < 0 ? versionText(oldest) : undefined;
    }
    const target = parseTarget(downgrade.targetVersion);
    if (target === undefined || versionText(target) === clusterVersion) return undefined;
    if (isPrevious(target, clusterVersion) && isPrevious(target, versionText(oldest))) return versionText(target);
    log.error("Failed to monitor cluster version", { error: "invalid downgrade target" });
    return undefined;
  }

  /** Returns the lowest minor version that any member runs, or undefined while some member's version is unknown. */
  #oldestMember(): Version | undefined {
    let oldest: Version | undefined;
    for (const text of this.#parts.memberVersions()) {
      const version = text === undefined ? undefined : minorVersion(text);
      if (version === undefined) return undefined;
      if (oldest === undefined || compareVersions(version, oldest) < 0) oldest = version;
    }
    return oldest;
  }

  #endDowngrade(): void {
    const { isLeader, membership, memberVersions, log } = this.#parts;
    if (!isLeader() || membership.downgrade?.isEnabled !== true) return;
    const { targetVersion } = membership.downgrade;
    const target = parseTarget(targetVersion);
    for (const text of memberVersions()) {
      const version = text === undefined ? undefined : minorVersion(text);
      if (target === undefined || version === undefined || compareVersions(version, target) !== 0) return;
    }
    log.info("the cluster has been downgraded", { "cluster-version": targetVersion });
    this.cancelDowngrade(() => {});
  }
}

/** Parses a version and drops its patch number. Returns undefined if the text is not a version. */
function minorVersion(text: string): Version | undefined {
  const version = parseVersion(text);
  return version === undefined ? undefined : { ...version, patch: 0, suffix: "" };
}

/** Like `minorVersion`, but also accepts a version without a patch number. */
function parseTarget(text: string): Version | undefined {
  return minorVersion(text) ?? minorVersion(`${text}.0`);
}

/** Shortens a version to the form "3.7", which etcd uses in messages. */
export function shortVersion(version: string): string {
  return version.split(".").slice(0, 2).join(".");
}

/** Whether `version` is the one minor version that a cluster of `from` may go back to. */
function isPrevious(version: Version, from: string): boolean {
  const current = parseVersion(from)!;
  return version.major === current.major && version.minor === current.minor - 1;
}
