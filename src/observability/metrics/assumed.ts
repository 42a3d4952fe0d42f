/** Names that etcd does not export, but that published alerting rules assume. Without them such a rule never fires. */

import { idText } from "../../cluster/membership/mod.ts";
import type { Member } from "../../member/mod.ts";
import { gauge, histogram, type Metric } from "../prometheus/mod.ts";

/**
 * A member's replication lag is the difference of the two `commits_index` gauges. A partitioned member cannot know its
 * lag, and one that hangs is not scraped. So the leader also reports both gauges for each follower, from that
 * follower's acknowledgements.
 */
export function assumedMetrics(member: Member): Metric[] {
  const { commitIndex, appliedIndex } = member.raftStatus;
  const followers = member.acknowledgedIndexes.map(({ id, index }) => ({ labels: { To: idText(id) }, index }));
  return [
    gauge("etcd_server_commits_total", "Not in etcd. Equals etcd_server_proposals_committed_total.", commitIndex),
    histogram(
      "etcd_wal_fsync_duration_seconds",
      "Not in etcd. Equals etcd_disk_wal_fsync_duration_seconds.",
      member.statistics.walSyncSeconds,
    ),
    gauge(
      "etcd_server_leader_commits_index",
      "Not in etcd. The leader's commit index, as this member last heard it. The leader repeats it for each follower (To).",
      [
        { labels: {}, value: member.leadership.leaderCommitIndex },
        ...followers.map(({ labels }) => ({ labels, value: commitIndex })),
      ],
    ),
    gauge(
      "etcd_server_apply_commits_index",
      "Not in etcd. This member's applied index. With To, on the leader: the last committed entry that the follower " +
        "has acknowledged, which it may not have applied yet.",
      [
        { labels: {}, value: appliedIndex },
        ...followers.map(({ labels, index }) => ({ labels, value: Math.min(index, commitIndex) })),
      ],
    ),
  ];
}
