/** What an operator would do next about a member that is not well. */

import { CAPACITY_TEXTS, capacityTextOf } from "../base/capacity_texts.ts";
import { formatSize } from "../base/text/size.ts";
import { capacityErrors, type Member } from "../member/mod.ts";
import { type ClusterMember, idText, lostQuorumText, quorumOf } from "../cluster/membership/mod.ts";
import type { PeerStatistics } from "../cluster/peer/mod.ts";
import type { Config } from "../config/mod.ts";

export interface HealthAdviceParts {
  readonly config: Config;
  readonly member: Member;
  readonly peers: PeerStatistics;
}

/** A follower with more entries to apply is worth a remark. */
const ENTRIES_BEHIND_MIN = 1000;

export class HealthAdvice {
  readonly #parts: HealthAdviceParts;

  constructor(parts: HealthAdviceParts) {
    this.#parts = parts;
  }

  /** About a failed check of /livez or /readyz. */
  about(check: string): string | undefined {
    const { config, member } = this.#parts;
    switch (check) {
      case "data_corruption":
        return "compare the members with `etcdctl endpoint hashkv --cluster`; remove the one that differs, and add it again " +
          "with an empty data directory; then `etcdctl alarm disarm`";
      case "linearizable_read":
        return this.#aboutQuorum();
      case "non_learner":
        return `once it has caught up, \`etcdctl member promote ${idText(member.id)}\``;
      case "disk":
        return `look after the disk below ${config.walDir}: is it full of work, failing, or a network volume that hangs?`;
      case "capacity":
        return CAPACITY_TEXTS.behind.remedy;
      case "quarantine":
        return member.quarantineAdvice ?? member.repairObstacle ??
          "it rebuilds its data from the other members, which must be running for that; see its log";
      default:
        return undefined;
    }
  }

  /** About what is no failure yet, for the full report. */
  remarks(): string[] {
    const { member } = this.#parts;
    const { commitIndex, appliedIndex } = member.raftStatus;
    const remarks: string[] = [];
    const lost = this.#lostQuorum();
    // `keelson status` looks for this line where it cannot log in.
    if (lost !== undefined) remarks.push(lost);
    if (member.facade.alarms.some(({ name }) => name === "NOSPACE")) remarks.push(this.#aboutSpace());
    else if (member.space.warningRatio > 0) {
      remarks.push(`space: more than ${member.space.warningRatio * 100} % of the quota is used; ${this.#largest()}`);
    }
    for (const error of capacityErrors(member.capacity)) {
      remarks.push(`${error.replace("keelson", "space")}; ${capacityTextOf(error)!.remedy}`);
    }
    if (commitIndex - appliedIndex > ENTRIES_BEHIND_MIN) {
      remarks.push(`entries: ${commitIndex - appliedIndex} are committed and not applied yet; reads from here wait`);
    }
    return remarks;
  }

  #aboutSpace(): string {
    return `space: writes are refused since the quota is used up; delete or compact, then \`etcdctl alarm disarm\`; ` +
      this.#largest();
  }

  #largest(): string {
    const prefixes = this.#parts.member.space.largestPrefixes.slice(0, 3);
    if (prefixes.length === 0) return "see keelson_quota_used_bytes";
    return `the most is under ${prefixes.map(({ prefix, size }) => `${prefix} (${formatSize(size)})`).join(", ")}`;
  }

  #voters(): { readonly count: number; readonly missing: readonly ClusterMember[] } {
    const { member, peers } = this.#parts;
    const voters = member.members.filter(({ isLearner }) => !isLearner);
    const active = new Set([...peers.entries()].filter(([, { isActive }]) => isActive).map(([id]) => id));
    return { count: voters.length, missing: voters.filter(({ id }) => id !== member.id && !active.has(id)) };
  }

  /** Undefined: this member reaches a quorum. */
  #lostQuorum(): string | undefined {
    const { count, missing } = this.#voters();
    const reached = count - missing.length;
    return reached < quorumOf(count) ? lostQuorumText(reached, count, missing.map(nameOf)) : undefined;
  }

  /** Who is missing for a quorum; or, if there is one, what else keeps the members from agreeing. */
  #aboutQuorum(): string {
    const { missing } = this.#voters();
    const also = missing.length > 0 ? `; unreachable: ${missing.map(nameOf).join(", ")}` : "";
    return this.#lostQuorum() ??
      `a quorum is reachable, so an election may be in progress, or the disks or the network are slow: see ` +
        `etcd_disk_wal_fsync_duration_seconds and etcd_network_peer_round_trip_time_seconds${also}`;
  }
}

function nameOf({ id, name, peerUrls }: ClusterMember): string {
  return `${name || idText(id)} (${peerUrls.join(", ")})`;
}
