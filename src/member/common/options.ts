import type { MessageInitShape } from "@bufbuild/protobuf";
import type { MemberClients, MemberClientsSchema, MemberSecretUseSchema } from "../../gen/keelson/v1/inspect_pb.ts";
import { type Condition } from "../../base/conditions/condition.ts";
import type { Clock } from "../../io/clock.ts";
import type { Crypto } from "../../io/crypto.ts";
import type { Disk } from "../../io/disk.ts";
import type { Entropy } from "../../io/entropy.ts";
import type { Stage } from "../../io/stages/mod.ts";
import type { Logger } from "../../io/log.ts";
import type { PasswordHasher } from "../../io/passwords.ts";
import type { ProviderTokens, SignedTokens } from "../../io/tokens.ts";
import type { ClusterMember, OpenedData } from "../../cluster/membership/mod.ts";
import type { ValueDamage } from "../../state/mvcc/mod.ts";
import type { Transport } from "../../cluster/peer/mod.ts";
import type { ProcessStatistics } from "./process_statistics.ts";

/** A member's connections and recent refusals. */
export type ClientsReport = Exclude<MessageInitShape<typeof MemberClientsSchema>, MemberClients>;

/** A member's secrets and recent TLS clients. */
export type SecretUseReport = MessageInitShape<typeof MemberSecretUseSchema>;

/** How much history is kept. */
export type CompactionRetention =
  | { readonly mode: "periodic"; readonly periodMs: number }
  | { readonly mode: "revision"; readonly revisions: number };

export interface CorruptionOptions {
  /** Whether the member compares its hash with its peers' before it serves clients. */
  readonly checksAtStart: boolean;
  /** Milliseconds between comparisons of the members' hashes of all their revisions; 0: never. */
  readonly intervalMs: number;
  /** Milliseconds between comparisons of compaction hashes; 0: never. */
  readonly compactionIntervalMs: number;
  /**
   * Whether differing compaction hashes raise CORRUPT, stopping all writes, if no member self-repairs. Default: true.
   */
  readonly alarmsAtCompactions?: boolean;
  /** A member in quarantine rebuilds its data from the others. Default: true. */
  readonly repairsItself?: boolean;
}

/** One of the members that a new cluster begins with. */
export interface InitialMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** An existing cluster that includes this member, as reported by its peers. */
export interface ExistingCluster {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly members: readonly ClusterMember[];
}

/** Whether a member without a WAL bootstraps a new cluster or joins an existing one. */
export type ClusterOrigin =
  /** `isRunning` is set if a peer already runs the cluster, so that this member does not found it. */
  | { readonly initial: readonly InitialMember[]; readonly isRunning?: true }
  | { readonly existing: ExistingCluster };

/** Options for authentication. */
export interface AccessOptions {
  /** The password hasher and its bcrypt cost. The default cost is 10, as in etcd. */
  readonly passwords: PasswordHasher;
  readonly bcryptCost?: number;
  /** How long an unused simple token lives. Default: etcd's 300 s. */
  readonly tokenTtlMs?: number;
  /** Issues JWTs to users. Default: simple tokens, which all members store. */
  readonly signedTokens?: SignedTokens;
  /** Verifies the tokens of an OIDC provider. Default: such tokens are not accepted. */
  readonly providerTokens?: ProviderTokens;
  /**
   * Returns the user name in a DER-encoded client certificate, or undefined if it has none. Default: no certificate
   * names a user.
   */
  readonly certificateUser?: (certificate: Uint8Array) => string | undefined;
  /** Whether watchers continue after losing their permission, as in etcd. Default: they are canceled. */
  readonly keepsWatches?: boolean;
  /** Callers without a credential may read and watch what this role may read. Default: none may. */
  readonly guestRole?: string;
  /** Default: none, so every caller may do everything while authentication is disabled, as in etcd. */
  readonly protection?: Protection | undefined;
  /** Whether the member could not start again at its address without authentication. Default: it could. */
  readonly isAddressExposed?: boolean;
}

/**
 * The operator has named a protection. While authentication is disabled, every caller is then a guest unless it has
 * root's certificate, and authentication cannot be disabled through this member.
 */
export interface Protection {
  /** The flags and variables, for messages. */
  readonly settings: readonly string[];
  /**
   * Set if a secret is the only setting. If authentication was never enabled, callers then keep full access while this
   * member serves clients from before the secret, or any member advertises http. Default: they are guests at once.
   */
  readonly adoption?: { readonly servesEarlierClients: boolean } | undefined;
  /** While root has no password of its own, this one yields a setup token. Default: none. */
  readonly rootPassword?: string | undefined;
  /** A client can show root's certificate. If not, nothing can write while authentication is disabled. Default: false. */
  readonly admitsRootCertificate?: boolean;
}

/** A member's settings and its I/O interfaces, such as the disk and the clock. Durations are in milliseconds. */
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
  /** The WAL's directory. If it is empty, the WAL is inside the data directory. */
  readonly walDirectory: string;
  /** Bytes preallocated per segment of the log. Default: etcd's 64,000,000. */
  readonly walSegmentSize?: number;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly clusterToken: string;

  /** The transport to peers. Default: none, so the member can never have peers. */
  readonly transport?: Transport;
  /**
   * Called once if the WAL is empty. In a new cluster, this member is identified by its name. A rejection ends the
   * start. Default: this member begins a cluster of its own.
   */
  readonly origin?: () => Promise<ClusterOrigin>;
  /**
   * Awaited once the data is open, before any peer is contacted and any election is held. A rejection ends the start.
   */
  readonly admit?: (data: OpenedData) => Promise<void>;
  /** Whether this member gives up uncommitted entries and all other members, and continues alone. */
  readonly forcesNewCluster?: boolean;
  /** Enables Raft's PreVote phase. Default: true, as in etcd. */
  readonly preVote?: boolean;
  /**
   * Whether a starting member that reaches its peers shortens its first election timeout. Default: true, as in etcd.
   */
  readonly advancesInitialElection?: boolean;
  /** Changes of the membership that would lose the quorum are refused. Default: true, as etcd's. */
  readonly strictReconfigCheck?: boolean;
  /** How many learners there may be. Default: 1. */
  readonly learnersMax?: number;

  readonly tickMs: number;
  readonly electionTicks: number;
  /** Applied entries that stay in memory for followers to catch up from. */
  readonly snapshotCatchUpEntries: number;
  /** The number of applied entries after which a checkpoint is considered. See checkpoint/schedule.ts. */
  readonly snapshotCount: number;
  /** The WAL growth, in bytes, at which `snapshotCount` entries trigger a checkpoint. Default: 16 MiB. */
  readonly checkpointLogSize?: number;
  /** The database gets an index file only if its revisions take at least this many bytes. Default: INDEXED_SIZE_MIN. */
  readonly indexedSizeMin?: number;
  /** Bytes of memory that the MVCC store allocates at a time. Default: SLAB_SIZE. */
  readonly slabSize?: number;
  /** How many WAL segments and snapshot files are kept; 0 keeps all. */
  readonly walsMax: number;
  readonly snapshotsMax: number;
  /** Largest encoded request that may enter the log, in bytes. */
  readonly requestSizeMax: number;
  /** Returns the apply duration above which an entry is logged as slow. 0 disables the warning. */
  readonly warningApplyMs: () => number;
  /** Revisions removed in one step of a compaction (0: as many as it has time for), and the pause after it. */
  readonly compactionBatchLimit: number;
  readonly compactionSleepMs: number;

  /** The interval at which long leases' remaining TTLs are checkpointed; the same on all members. Default: never. */
  readonly leaseCheckpointIntervalMs?: number;
  /** How the members are compared with one another. Default: they are not. */
  readonly corruptionChecks?: CorruptionOptions;
  /** How often the database file is read to find damage (0: never), and how fast. Default: never. */
  readonly scrub?: { readonly intervalMs: number; readonly bytesPerSecond: number };

  /** Bytes that may be stored: 0, the default, for 2 GiB, negative for no limit. */
  readonly quotaBackendBytes?: number;
  /**
   * This member's NOSPACE alarm is cleared once there is space again. Default: false, as only an operator clears
   * etcd's.
   */
  readonly quotaAlarmAutoDisarm?: boolean;
  /** The oldest history is compacted before it fills the quota, the disk or the memory. Default: false. */
  readonly quotaAutoCompaction?: boolean;
  /** History that automatic compaction keeps. Default: it is off. */
  readonly compactionRetention?: CompactionRetention;
  /** The database is defragmented at startup if that frees this many bytes. With 0, the default, it never is. */
  readonly bootstrapDefragThresholdSize?: number;
  /** The interval between checks of a running downgrade; 0 disables them. Default: 5 s, as in etcd. */
  readonly downgradeCheckMs?: number;

  /** Supplies the process's statistics and conditions for status reports. Default: none are reported. */
  readonly processStatistics?: () => ProcessStatistics;
  readonly processConditions?: () => readonly Condition[];
  /** Lists the process's client connections for Inspect.Clients. Default: there are none. */
  readonly clients?: (filter: string) => Promise<ClientsReport>;
  /** Responds to Inspect.SecretUse for this process. Default: it has no secret. */
  readonly secretUse?: (ca: string) => Promise<SecretUseReport>;
  /** The `keelson recover` command line for this member's directories and backup, shown in advice to operators. */
  readonly recoverCommand?: string;

  /** The member cannot continue (a failed append, a broken invariant): nothing more may be acknowledged. */
  readonly onFatal: (reason: Error) => void;
  /**
   * Called when the read of a value fails. `Member.start` sets it, since files are opened before the handler exists.
   */
  readonly onValueDamage?: (damage: ValueDamage) => void;
  /** All values stay in memory, so that no read ever waits for the disk. Default: false. */
  readonly keepsOldValues?: boolean;
  /** Bytes that the process may use: see memory_limits.ts. It may change, and is called often. Default: no limit. */
  readonly memoryLimit?: () => number;
  /** The thread that encodes and writes large appends to the WAL. Default: the member's own thread does. */
  readonly logStage?: Stage;
  /** Prepares the store's next slab on another thread. It never rejects. Default: slabs are not prepared. */
  readonly prefault?: (slab: Uint8Array) => Promise<void>;
  /** The thread that writes the pages of large checkpoints, and sums large hashes. Default: the member's own thread does. */
  readonly databaseStage?: Stage;
  /** Bytes that the process's other threads may take. They come out of the value cache. Default: 0. */
  readonly threadsSize?: () => number;
  /** The size of the value cache, in bytes. Default: no limit, and only large outdated values are evicted. */
  readonly valueCacheSize?: number;
  /**
   * The memory limit, in bytes, for unapplied entries, and separately for values that await a checkpoint. The function
   * `backlogSizeMax` computes the default.
   */
  readonly backlogSizeMax?: number;
}

/** How long etcd waits for a proposal or a leader: 5 s plus two election timeouts. */
export function requestTimeoutMs(options: MemberOptions): number {
  return 5000 + 2 * options.electionTicks * options.tickMs;
}
