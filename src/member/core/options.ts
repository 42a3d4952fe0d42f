import { type Condition } from "../../base/conditions/condition.ts";
import type { Clock } from "../../io/clock.ts";
import type { Crypto } from "../../io/crypto.ts";
import type { Disk } from "../../io/disk.ts";
import type { Entropy } from "../../io/entropy.ts";
import type { Logger } from "../../io/log.ts";
import type { PasswordHasher } from "../../io/passwords.ts";
import type { ProviderTokens, SignedTokens } from "../../io/tokens.ts";
import type { ClusterMember, OpenedData } from "../../cluster/membership/mod.ts";
import type { ValueDamage } from "../../state/mvcc/mod.ts";
import type { Transport } from "../../cluster/peer/mod.ts";
import type { ProcessStatistics } from "./process_statistics.ts";

/** How much history is kept. */
export type CompactionRetention =
  | { readonly mode: "periodic"; readonly periodMs: number }
  | { readonly mode: "revision"; readonly revisions: number };

export interface CorruptionOptions {
  /** Compare before anything is served. */
  readonly checksAtStart: boolean;
  /** Milliseconds between comparisons of everything; 0: never. */
  readonly intervalMs: number;
  /** Milliseconds between comparisons of compaction hashes; 0: never. */
  readonly compactionIntervalMs: number;
  /** Compactions that differ raise CORRUPT where no member repairs itself: all writes stop then. Default: true. */
  readonly alarmsAtCompactions?: boolean;
  /** A member in quarantine rebuilds its data from the others. Default: true. */
  readonly repairsItself?: boolean;
}

/** One of the members that a new cluster begins with. */
export interface InitialMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** A cluster that is there already, as its members told: this member is one of them. */
export interface ExistingCluster {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly members: readonly ClusterMember[];
}

/** How a member without a log comes to its cluster: it begins with it, or joins it. */
export type ClusterOrigin = { readonly initial: readonly InitialMember[] } | { readonly existing: ExistingCluster };

/** How users prove who they are. */
export interface AccessOptions {
  /** Hashes their passwords, at a cost: 10 by default, as etcd's. */
  readonly passwords: PasswordHasher;
  readonly bcryptCost?: number;
  /** How long an unused simple token lives. Default: etcd's 300 s. */
  readonly tokenTtlMs?: number;
  /** Users get tokens that are signed. Default: simple ones, which all members remember. */
  readonly signedTokens?: SignedTokens;
  /** Tokens of an identity provider count as well. Default: there is none. */
  readonly providerTokens?: ProviderTokens;
  /** The user that a client's certificate, in DER, names; undefined: none. Default: no certificate names a user. */
  readonly certificateUser?: (certificate: Uint8Array) => string | undefined;
  /** Watchers continue without the right to them, as etcd's do. Default: they end with it. */
  readonly keepsWatches?: boolean;
  /** Callers without a credential may read and watch what this role may read. Default: none may. */
  readonly guestRole?: string;
  /** While authentication is disabled, only a certificate that names a user gives more than `guestRole`. Default: false. */
  readonly confinesGuests?: boolean;
}

/** The machine and the settings of a member. Durations are in milliseconds. */
export interface MemberOptions extends AccessOptions {
  readonly disk: Disk;
  /** The disk skips its syncs, so there is no fsync latency to report. Default: false. */
  readonly unsafeNoFsync?: boolean;
  readonly clock: Clock;
  readonly crypto: Crypto;
  readonly entropy: Entropy;
  readonly log: Logger;

  readonly name: string;
  readonly dataDirectory: string;
  /** Empty: inside the data directory. */
  readonly walDirectory: string;
  /** Bytes preallocated per segment of the log. Default: etcd's 64,000,000. */
  readonly walSegmentSize?: number;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly clusterToken: string;

  /** The way to other members. Default: none, this member is alone for ever. */
  readonly transport?: Transport;
  /**
   * Called once where the log holds nothing yet: among the members of a new cluster, this one is found by its name. A
   * rejection ends the start. Default: this member begins a cluster of its own.
   */
  readonly origin?: () => Promise<ClusterOrigin>;
  /** Awaited once the data is open, before any peer is contacted and any election is held. A rejection ends the start. */
  readonly admit?: (data: OpenedData) => Promise<void>;
  /** Whether this member gives up uncommitted entries and all other members, and continues alone. */
  readonly forcesNewCluster?: boolean;
  /** Ask before an election whether it could be won. Default: true, as etcd's. */
  readonly preVote?: boolean;
  /** A member that finds the others at its start does not wait a whole election timeout. Default: true, as etcd's. */
  readonly advancesInitialElection?: boolean;
  /** Changes of the membership that would lose the quorum are refused. Default: true, as etcd's. */
  readonly strictReconfigCheck?: boolean;
  /** How many learners there may be. Default: 1. */
  readonly learnersMax?: number;

  readonly tickMs: number;
  readonly electionTicks: number;
  /** Applied entries that stay in memory for followers to catch up from. */
  readonly snapshotCatchUpEntries: number;
  /** Entries applied between two checkpoints, at least; how much more depends on what they wrote. */
  readonly snapshotCount: number;
  /** Bytes of log after which that many entries are worth a checkpoint. Default: 16 MiB. */
  readonly checkpointLogSize?: number;
  /** Bytes of revisions from which the database has an index file. Default: INDEXED_SIZE_MIN. */
  readonly indexedSizeMin?: number;
  /** Bytes of memory that the store takes at a time. Default: SLAB_SIZE. */
  readonly slabSize?: number;
  /** Segments of the log, and snapshot files, that are kept; 0: all. */
  readonly walsMax: number;
  readonly snapshotsMax: number;
  /** Largest encoded request that may enter the log, in bytes. */
  readonly requestSizeMax: number;
  /** Entries that take longer to apply are logged; 0 never. */
  readonly warningApplyMs: () => number;
  /** Revisions removed in one step of a compaction (0: as many as it has time for), and the pause after it. */
  readonly compactionBatchLimit: number;
  readonly compactionSleepMs: number;

  /** Milliseconds between records in the log of what is left of long leases; the same on all members. Default: never. */
  readonly leaseCheckpointIntervalMs?: number;
  /** How the members are compared with one another. Default: they are not. */
  readonly corruptionChecks?: CorruptionOptions;
  /** How often the database file is read to find damage (0: never), and how fast. Default: never. */
  readonly scrub?: { readonly intervalMs: number; readonly bytesPerSecond: number };

  /** Bytes that may be stored: 0, the default, for 2 GiB, negative for no limit. */
  readonly quotaBackendBytes?: number;
  /** This member's NOSPACE alarm is cleared once there is space again. Default: false, as only an operator clears etcd's. */
  readonly quotaAlarmAutoDisarm?: boolean;
  /** The oldest history is compacted before it fills the quota, the disk or the memory. Default: false. */
  readonly quotaAutoCompaction?: boolean;
  /** History that automatic compaction keeps. Default: it is off. */
  readonly compactionRetention?: CompactionRetention;
  /** Bytes that a start must be able to free for it to write the database file again; 0, the default: it never does. */
  readonly bootstrapDefragThresholdSize?: number;
  /** Time between looks at a running downgrade; 0: never. Default: etcd's 5 s. */
  readonly downgradeCheckMs?: number;

  /** What people are shown of the process. Default: nothing is known of it. */
  readonly processStatistics?: () => ProcessStatistics;
  readonly processConditions?: () => readonly Condition[];
  /** For advice: `keelson recover` with this member's directories and backup. */
  readonly recoverCommand?: string;

  /** The member cannot continue (a failed append, a broken invariant): nothing more may be acknowledged. */
  readonly onFatal: (reason: Error) => void;
  /** The read of a value has failed. `Member.start` sets this: its files are opened before the part that reacts exists. */
  readonly onValueDamage?: (damage: ValueDamage) => void;
  /** All values stay in memory, so that no read ever waits for the disk. Default: false. */
  readonly keepsOldValues?: boolean;
  /** Bytes that the process may use: see capacity_model.ts. It may change, and is called often. Default: no limit. */
  readonly memoryLimit?: () => number;
  /** Bytes of memory for values that the database file has. Default: no limit; only large outdated values leave. */
  readonly valueCacheSize?: number;
  /** See `backlogSizeMax`. */
  readonly backlogSizeMax?: number;
}

/** How long etcd waits for a proposal or a leader: 5 s, and two elections on top. */
export function requestTimeoutMs(options: MemberOptions): number {
  return 5000 + 2 * options.electionTicks * options.tickMs;
}
