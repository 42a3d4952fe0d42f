/**
 * Loads the state from the data directory: creates the WAL of a new member, or replays that of an existing one.
 *
 * A new cluster's log begins as etcd's does: one conf change per member at term 1, already committed. A member that
 * joins a cluster begins with an empty log. A first start that was interrupted before anything was known to be durable
 * is repeated.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { type Applier, readEntry, refuseOldRequest } from "../../state/apply/mod.ts";
import {
  type ClusterOrigin,
  confStateOf,
  type InitialMember,
  logMemorySizeMax,
  type MemberOptions,
  PROGRESS_INTERVAL_MS,
  ReplayedState,
} from "../common/mod.ts";
import { utf8 } from "../../base/bytes.ts";
import type { Entropy } from "../../io/entropy.ts";
import { ConfChangeSchema, ConfChangeType as ConfChangeTypeProto } from "../../gen/raftpb/raft_pb.ts";
import {
  bootstrapClusterId,
  bootstrapMemberId,
  type ClusterMember,
  FIRST_TERM,
  idText,
  memberJson,
  type Membership,
  type OpenedData,
} from "../../cluster/membership/mod.ts";
import {
  type ConfState,
  EMPTY_CONF_STATE,
  type Entry,
  EntryType,
  type HardState,
  Raft,
  RaftLog,
} from "../../cluster/raft/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import type { CompactionJob } from "../../state/mvcc/mod.ts";
import { RAFT_EXTENSIONS, restartCommit, supersedeUncommitted } from "../../replication/mod.ts";
import { DataDirectory, DataDirectoryError } from "../../storage/data_directory.ts";
import { DamagedValueError } from "../../storage/error.ts";
import {
  findSnapshot,
  type OpenedWal,
  Wal,
  type WalMetadata,
  type WalObserver,
  type WalSnapshot,
} from "../../storage/wal/mod.ts";
import { type CheckpointState, createDatabase, loadDatabase, type LoadedDatabase } from "../database/mod.ts";
import { FailoverFile } from "./failover_file.ts";
import { entriesOfLoneMember, refuseQuarantined } from "./force_new_cluster.ts";
import { openData } from "./opened_data.ts";
import { learnersProblem } from "../cluster/mod.ts";

/** Bytes of committed entries that raft hands out at once. */
const COMMITTED_SIZE_MAX = 16 * 1024 * 1024;

export interface Bootstrapped extends Started {
  readonly data: OpenedData;
}

interface Started {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly raft: Raft;
  readonly wal: Wal;
  readonly directory: DataDirectory;
  /** The state that the database holds. */
  readonly checkpoint: CheckpointState;
  /** A compaction that was scheduled and is still to be executed. */
  readonly compaction: CompactionJob | undefined;
  /** The damaged value that prevented an entry from being replayed. See Replica.isBroken. */
  readonly breakage?: DamagedValueError | undefined;
  /** Whether the member has resumed from an existing WAL. */
  readonly isRestart: boolean;
  /** The members of the cluster being joined. They are needed until this member's own log lists them. */
  readonly others: readonly ClusterMember[];
}

/** The member's in-memory state, into which `bootstrap` loads the data directory. */
export interface BootstrapTarget {
  readonly applier: Applier;
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  /** Observes every write to the WAL. Default: none. */
  readonly walObserver?: WalObserver;
}

/** The files of the data directory, and the state after reading them. */
interface Opened {
  readonly directory: DataDirectory;
  readonly checkpoint: CheckpointState;
  readonly compaction: CompactionJob | undefined;
}

/** Opens the data directory and brings the state to the end of its log. */
export async function bootstrap(options: MemberOptions, target: BootstrapTarget): Promise<Bootstrapped> {
  const directory = await DataDirectory.open(options.disk, {
    path: options.dataDirectory,
    walPath: options.walDirectory,
    log: options.log,
    stage: options.databaseStage,
  });
  let started: Started | undefined;
  try {
    const hadWal = directory.hasWal;
    const failover = await FailoverFile.open(options.disk, directory.path);
    started = hadWal
      ? await restart(options, directory, target, failover)
      : await initialize(options, directory, target);
    if (!started.isRestart) failover.follow(started.raft.log, started);
    const data = await openData(options, { ...started, ...target, failover, hadWal, dataDirectory: directory.path });
    await options.admit?.(data);
    return { ...started, data };
  } catch (error) {
    // The first error is the reason of the failure. A second one while closing would only hide it.
    await started?.wal.close().catch(() => {});
    await directory.close();
    throw error;
  }
}

async function initialize(
  options: MemberOptions,
  directory: DataDirectory,
  target: BootstrapTarget,
): Promise<Started> {
  // Ask the peers before writing anything, so that a member that is refused leaves an empty directory.
  const origin = await originOf(options);
  const metadata = metadataOf(options, origin);
  const checkpoint = await createDatabase(options, directory, target);
  const wal = await Wal.create(options.disk, {
    directory: directory.walPath,
    snapDirectory: directory.snapshots.path,
    segmentSize: options.walSegmentSize,
    metadata,
    clock: options.clock,
    log: options.log,
    observer: target.walObserver,
    stage: options.logStage,
  });
  return await begin(options, { directory, checkpoint, compaction: undefined }, wal, metadata, origin);
}

function originOf({ name, peerUrls, origin }: MemberOptions): Promise<ClusterOrigin> {
  return origin === undefined ? Promise.resolve({ initial: [{ name, peerUrls }] }) : origin();
}

/** The members that a new cluster begins with, in the order of their ids. */
function initialMembers({ clusterToken, crypto }: MemberOptions, initial: readonly InitialMember[]): ClusterMember[] {
  const sha1 = (data: Uint8Array) => crypto.sha1(data);
  const members = initial.map(({ name, peerUrls }) => ({
    id: bootstrapMemberId(peerUrls, clusterToken, sha1),
    name,
    peerUrls,
    clientUrls: [],
    isLearner: false,
  }));
  return members.sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** The identity of this member and its cluster. */
function metadataOf(options: MemberOptions, origin: ClusterOrigin): WalMetadata {
  if ("existing" in origin) {
    const { memberId, clusterId } = origin.existing;
    return { memberId, clusterId };
  }
  const members = initialMembers(options, origin.initial);
  const own = members.find(({ name }) => name === options.name);
  if (own === undefined) {
    throw new DataDirectoryError(`the new cluster has no member of the name ${JSON.stringify(options.name)}`);
  }
  return {
    memberId: own.id,
    clusterId: bootstrapClusterId(members.map(({ id }) => id), (data) => options.crypto.sha1(data)),
  };
}

/** Starts a member whose WAL has only its header, or only part of what `beginCluster` writes. */
async function begin(
  options: MemberOptions,
  opened: Opened,
  wal: Wal,
  { memberId, clusterId }: WalMetadata,
  origin: ClusterOrigin,
): Promise<Started> {
  options.log.info("starting local member", {
    "local-member-id": idText(memberId),
    "cluster-id": idText(clusterId),
  });
  const identity = { memberId, clusterId, wal, isRestart: false };
  if ("initial" in origin) {
    const raft = await beginCluster(options, wal, memberId, initialMembers(options, origin.initial));
    return { ...opened, ...identity, raft, others: [] };
  }
  // A joining member gets everything from the leader, including the membership.
  const raft = makeRaft(options, memberId, new RaftLog(), NO_HARD_STATE, EMPTY_CONF_STATE, 0);
  return { ...opened, ...identity, raft, others: origin.existing.members };
}

/**
 * Writes the entries that every log of a new cluster begins with: its members, each by a conf change. They are
 * committed by being durable, since every member begins with the same ones.
 */
async function beginCluster(
  options: MemberOptions,
  wal: Wal,
  memberId: bigint,
  members: readonly ClusterMember[],
): Promise<Raft> {
  const log = new RaftLog();
  const entries = members.map((member, i): Entry => ({
    term: FIRST_TERM,
    index: i + 1,
    type: EntryType.CONF_CHANGE,
    data: encodeAddMember(member),
  }));
  const hardState: HardState = { term: FIRST_TERM, vote: 0n, commit: entries.length };
  await wal.append(hardState, entries, true);
  for (const entry of entries) log.append(entry);
  return makeRaft(options, memberId, log, hardState, EMPTY_CONF_STATE, 0);
}

async function restart(
  options: MemberOptions,
  directory: DataDirectory,
  target: BootstrapTarget,
  failover: FailoverFile,
): Promise<Started> {
  const { disk, log, clock } = options;
  if (options.forcesNewCluster) await refuseQuarantined(disk, directory);
  const snapshot = await findSnapshot(disk, directory.walPath) ?? NO_SNAPSHOT;
  const loaded = await loadDatabase(options, directory, target, snapshot);
  const { checkpoint } = loaded;
  const replay = new Replay(options, target, snapshot, loaded);
  const opened = await Wal.open(disk, {
    directory: directory.walPath,
    snapDirectory: directory.snapshots.path,
    lacksDatabase: directory.database.state === undefined,
    segmentSize: options.walSegmentSize,
    from: snapshot,
    clock,
    log,
    observer: target.walObserver,
    stage: options.logStage,
  }, { metadata: (metadata) => failover.follow(replay.log, metadata), entry: (entry) => replay.entry(entry) });
  try {
    await supersedeUncommitted(opened, snapshot);
    const state = { directory, checkpoint, compaction: replay.compaction };
    // Repeat the first start only if the database is empty too. It may already include the initial entries while the
    // WAL still lacks their commit index.
    if (checkpoint.index === 0 && isUnbegun(opened)) return await beginAgain(options, state, opened);
    const fault = faultOf(directory, checkpoint.index, opened.lastIndex) ??
      learnersProblem(target.membership.list(), options.learnersMax ?? Infinity);
    if (fault !== undefined) throw new DataDirectoryError(fault);
    return await resume(options, state, opened, replay, target);
  } catch (error) {
    // The first error is the reason of the failure. A second one while closing would only hide it.
    await opened.wal.close().catch(() => {});
    throw error;
  }
}

/**
 * Whether the first start ended before the initial entries were known to be durable, or before a leader reached this
 * member. Then nothing was acknowledged and no vote was cast, since a cluster's first election is in term 2.
 */
function isUnbegun({ hardState, tail }: OpenedWal): boolean {
  return hardState.commit === 0 && hardState.term <= FIRST_TERM && tail.every(isInitial);
}

async function beginAgain(options: MemberOptions, state: Opened, { wal, metadata }: OpenedWal): Promise<Started> {
  const origin = await originOf(options);
  const { memberId, clusterId } = metadataOf(options, origin);
  if (memberId === metadata.memberId && clusterId === metadata.clusterId) {
    return await begin(options, state, wal, metadata, origin);
  }
  throw new DataDirectoryError(
    `the WAL in ${state.directory.walPath} was created for member ${idText(metadata.memberId)} of cluster ` +
      `${idText(metadata.clusterId)}, and this start is that of member ${idText(memberId)} of cluster ` +
      `${idText(clusterId)}: start as before, or with an empty data directory (the WAL holds no entries yet)`,
  );
}

/** Resumes at the end of the WAL. With `--force-new-cluster`, it resumes alone, at the last committed entry. */
async function resume(
  options: MemberOptions,
  state: Opened,
  { metadata, hardState, tail, wal }: OpenedWal,
  replay: Replay,
  { membership }: BootstrapTarget,
): Promise<Started> {
  const { memberId, clusterId } = metadata;
  const { forcesNewCluster = false, log } = options;
  const { breakage } = replay;
  if (breakage !== undefined && forcesNewCluster) throw breakage;
  const applied = restartCommit(hardState, state.checkpoint.index);
  const kept = forcesNewCluster ? tail.filter(({ index }) => index <= applied) : tail;
  for (const entry of kept) {
    if (entry.type === EntryType.NORMAL) refuseOldRequest(membership, readEntry(entry.data));
    replay.log.append(entry);
  }
  let commit = applied;
  if (forcesNewCluster) {
    logDiscarded(options, tail.length - kept.length, applied);
    const entries = entriesOfLoneMember(memberId, membership, options.peerUrls, {
      term: hardState.term,
      index: applied,
    });
    for (const entry of entries) replay.log.append(entry);
    commit += entries.length;
    // A crash must not leave the removals uncommitted: a start without the flag could carry them into the old cluster.
    if (entries.length > 0) await wal.appendAtomically({ ...hardState, commit }, entries);
    else await wal.append({ ...hardState, commit }, [], true);
  }
  const raft = makeRaft(options, memberId, replay.log, { ...hardState, commit }, confStateOf(membership), applied);
  log.info(forcesNewCluster ? "forcing restart member" : "restarting local member", {
    "cluster-id": idText(clusterId),
    "local-member-id": idText(memberId),
    ...(forcesNewCluster && { "wal-commit-index": hardState.commit }),
    "commit-index": commit,
  });
  return { memberId, clusterId, raft, wal, ...state, breakage, isRestart: true, others: [] };
}

function logDiscarded({ log }: MemberOptions, count: number, commit: number): void {
  if (count === 0) return;
  log.info("discarding uncommitted WAL entries", {
    "entry-index": commit + 1,
    "commit-index-from-wal": commit,
    "number-of-discarded-entries": count,
  });
}

/** Returns an error message if the WAL ends before the database's last entry, and otherwise undefined. */
function faultOf(
  { walPath, database }: DataDirectory,
  databaseIndex: number,
  lastIndex: number,
): string | undefined {
  if (lastIndex < databaseIndex) {
    return `the WAL in ${walPath} ends with entry ${lastIndex}, but ${database.path} holds the state after entry ` +
      `${databaseIndex}: they do not belong together; restore both from the same backup. ` +
      "If `keelson recover` was interrupted, run it again instead";
  }
  return undefined;
}

/** Whether a new cluster's log may begin with this entry. */
function isInitial({ term, type }: Entry): boolean {
  return term === FIRST_TERM && type === EntryType.CONF_CHANGE;
}

const NO_HARD_STATE: HardState = { term: 0, vote: 0n, commit: 0 };

/** The starting position for reading a WAL that has no snapshot. */
const NO_SNAPSHOT: WalSnapshot = { index: 0, term: 0, confState: undefined };

/** Applies committed entries as the log hands them out, and keeps the last ones for followers. */
class Replay {
  readonly log: RaftLog;
  count = 0;
  /** Set when an entry needs a damaged value. After that, only membership changes are applied. */
  breakage: DamagedValueError | undefined;
  readonly #options: MemberOptions;
  readonly #state: ReplayedState;
  /** The log index of the loaded checkpoint. Entries up to this index are not applied again. */
  readonly #appliedIndex: number;
  #loggedMs: number;

  constructor(
    options: MemberOptions,
    { applier, keyspace, membership }: BootstrapTarget,
    snapshot: WalSnapshot,
    { checkpoint, compaction }: LoadedDatabase,
  ) {
    this.log = new RaftLog(snapshot.index, snapshot.term);
    this.#options = options;
    const { log, clock } = options;
    const parts = { applier, keyspace, membership, log, nowMs: () => clock.monotonicMs() };
    this.#state = new ReplayedState(parts, compaction);
    this.#appliedIndex = checkpoint.index;
    this.#loggedMs = clock.monotonicMs();
  }

  /** The unfinished compaction, which the member continues after its start. See ReplayedState. */
  get compaction(): CompactionJob | undefined {
    return this.#state.compaction;
  }

  entry(entry: Entry): void {
    const { clock, log } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#loggedMs >= PROGRESS_INTERVAL_MS) {
      this.#loggedMs = nowMs;
      log.info("replaying the WAL", { "index": entry.index, "applied-entries": this.count }, "notable");
    }
    this.log.append(entry);
    // The current entry is applied before the next one arrives, so it may already be dropped from the log.
    if (this.log.size > logMemorySizeMax(this.#options)) this.log.compact(entry.index);
    else if (entry.index % 1024 === 0) this.log.compact(entry.index - this.#options.snapshotCatchUpEntries);
    if (entry.index <= this.#appliedIndex) return;
    if (this.breakage !== undefined && entry.type === EntryType.NORMAL) return;
    this.count++;
    try {
      this.#state.apply(entry);
    } catch (error) {
      if (!(error instanceof DamagedValueError)) throw error;
      this.breakage = error;
    }
  }
}

/** Encodes the data of the conf change entry that adds one of a new cluster's initial members. */
export function encodeAddMember(member: ClusterMember): Uint8Array {
  return toBinary(
    ConfChangeSchema,
    create(ConfChangeSchema, {
      type: ConfChangeTypeProto.ConfChangeAddNode,
      nodeId: member.id,
      context: utf8(memberJson(member)),
    }),
  );
}

function makeRaft(
  options: MemberOptions,
  id: bigint,
  log: RaftLog,
  hardState: HardState,
  confState: ConfState,
  applied: number,
): Raft {
  return new Raft({
    id,
    log,
    hardState,
    confState,
    applied,
    random: randomSource(options.entropy),
    electionTicks: options.electionTicks,
    // Without a transport there is no peer to ask, and no quorum to lose.
    preVote: options.transport !== undefined && (options.preVote ?? true),
    checkQuorum: options.transport !== undefined,
    ...RAFT_EXTENSIONS,
    committedSizeMax: COMMITTED_SIZE_MAX,
  });
}

/** Random integers from 0 to `limit` - 1, where `limit` is small beside 2^32. */
function randomSource(entropy: Entropy): (limit: number) => number {
  const bytes = new Uint8Array(4);
  return (limit) => new DataView(entropy.fill(bytes).buffer).getUint32(0) % limit;
}
