/** The settings that a server starts with, by the names that etcd logs them under: tools search for them. */
import { arch, availableParallelism, platform } from "node:os";
import { formatDuration } from "../base/text/duration.ts";
import { ETCD_VERSION, KEELSON_VERSION } from "../base/version.ts";
import type { LogFields } from "../io/log.ts";
import { QUOTA_SIZE_DEFAULT } from "../state/keyspace/mod.ts";
import type { MemberUrl } from "../cluster/membership/mod.ts";
import type { Configured } from "../config/mod.ts";
import { COMPILATION, gitSha, goArchitecture, runtimeName } from "./version.ts";

export function startFields({ settings, config }: Configured, isInitialized: boolean): LogFields {
  const text = (name: string) => settings.string(name);
  const duration = (name: string) => formatDuration(settings.number(name));
  const retention = config.autoCompactionRetention;
  // etcd logs a retention of N revisions as a duration of N nanoseconds.
  const retentionMs = retention === undefined
    ? 0
    : retention.mode === "periodic"
    ? retention.periodMs
    : retention.revisions / 1e6;
  return {
    "etcd-version": ETCD_VERSION,
    "keelson-version": KEELSON_VERSION,
    "git-sha": gitSha(),
    runtime: runtimeName(),
    compilation: COMPILATION,
    "go-os": platform().replace("win32", "windows"),
    "go-arch": goArchitecture(arch()),
    "max-cpu-available": availableParallelism(),
    "member-initialized": isInitialized,
    name: config.name,
    "data-dir": config.dataDir,
    "wal-dir": text("wal-dir"),
    "wal-dir-dedicated": text("wal-dir"),
    "member-dir": config.memberDir,
    "force-new-cluster": config.forceNewCluster,
    "heartbeat-interval": formatDuration(config.heartbeatIntervalMs),
    "election-timeout": formatDuration(config.electionTimeoutMs),
    "initial-election-tick-advance": config.initialElectionTickAdvance,
    "snapshot-count": config.snapshotCount,
    "max-wals": config.maxWals,
    "max-snapshots": config.maxSnapshots,
    "snapshot-catchup-entries": config.snapshotCatchupEntries,
    "initial-advertise-peer-urls": textsOf(config.initialAdvertisePeerUrls),
    "listen-peer-urls": textsOf(config.listenPeerUrls),
    "advertise-client-urls": textsOf(config.advertiseClientUrls),
    "listen-client-urls": textsOf(config.listenClientUrls),
    "listen-metrics-urls": settings.list("listen-metrics-urls"),
    "local-address": config.peerLocalAddress ?? "",
    cors: config.cors,
    "host-whitelist": config.hostWhitelist,
    "initial-cluster": isInitialized ? "" : config.initialCluster,
    "initial-cluster-state": config.initialClusterState,
    "initial-cluster-token": isInitialized ? "" : config.initialClusterToken,
    "quota-backend-bytes": config.quotaBackendBytes || QUOTA_SIZE_DEFAULT,
    "max-request-bytes": config.maxRequestBytes,
    "max-concurrent-streams": config.maxConcurrentStreams,
    "pre-vote": config.preVote,
    "feature-gates": [...settings.gates()].map(([name, isOn]) => `${name}=${isOn}`).sort().join(","),
    "initial-corrupt-check": config.hasInitialCorruptCheck,
    "corrupt-check-time-interval": formatDuration(config.corruptCheckTimeMs),
    "compact-check-time-interval": formatDuration(config.compactHashCheckTimeMs),
    "auto-compaction-mode": text("auto-compaction-mode"),
    "auto-compaction-retention": formatDuration(retentionMs),
    "auto-compaction-interval": formatDuration(retentionMs),
    "discovery-token": text("discovery-token"),
    "discovery-endpoints": settings.list("discovery-endpoints").join(","),
    "discovery-dial-timeout": duration("discovery-dial-timeout"),
    "discovery-request-timeout": duration("discovery-request-timeout"),
    "discovery-keepalive-time": duration("discovery-keepalive-time"),
    "discovery-keepalive-timeout": duration("discovery-keepalive-timeout"),
    "discovery-insecure-transport": settings.boolean("discovery-insecure-transport"),
    "discovery-insecure-skip-tls-verify": settings.boolean("discovery-insecure-skip-tls-verify"),
    "discovery-cert": text("discovery-cert"),
    "discovery-key": text("discovery-key"),
    "discovery-cacert": text("discovery-cacert"),
    // The flag may be USER:PASSWORD, and only the user is logged, as in etcd.
    "discovery-user": text("discovery-user").split(":", 1)[0],
    "downgrade-check-interval": formatDuration(config.downgradeCheckTimeMs),
    "max-learners": config.maxLearners,
    "v2-deprecation": "write-only",
  };
}

function textsOf(urls: readonly MemberUrl[]): string[] {
  return urls.map(({ text }) => text);
}
