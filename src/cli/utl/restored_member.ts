/** Creates the data directory of a founding member of a new cluster, from restored data. */

import { dirname, join } from "node:path";
import { EMPTY_BYTES, uint64Bytes, utf8, utf8Text } from "../../base/bytes.ts";
import { REVISION_MAX } from "../../base/limits.ts";
import { RECOVERY_REVISION_BUMP } from "../../base/history/raised_revisions.ts";
import { AlarmMember } from "../../client/messages/mod.ts";
import { DiskError, isDiskFull } from "../../io/disk.ts";
import { silentLogger } from "../../io/log.ts";
import {
  canonicalPath,
  danglingLinkOn,
  pathWithin,
  systemClock,
  systemCrypto,
  systemDisk,
} from "../../io/system/mod.ts";
import {
  Bucket,
  encodeAddMember,
  encodeV2Store,
  IncarnationFile,
  type InitialMember,
  MetaKey,
} from "../../member/mod.ts";
import {
  type Ancestor,
  ancestorsAfter,
  bootstrapClusterId,
  bootstrapMemberId,
  type ClusterMember,
  FIRST_TERM,
  idText,
  memberJson,
  Membership,
  type Parent,
} from "../../cluster/membership/mod.ts";
import { EMPTY_CONF_STATE, EntryType } from "../../cluster/raft/mod.ts";
import { AlarmType } from "../../state/keyspace/mod.ts";
import { encodeSnapshotFile, snapshotFileName } from "../../storage/snapshot_file.ts";
import { Wal, WalError } from "../../storage/wal/mod.ts";
import {
  type CommandLog,
  type Console,
  failed,
  type FlagValues,
  Interruption,
} from "../../terminal/command_line/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { randomSuffix } from "./data_directory.ts";
import { recordedAncestors } from "./file_ancestors.ts";
import { readInitialCluster } from "./initial_cluster.ts";
import { hasSameFounders, KEPT_ID_WARNING } from "./kept_id.ts";
import { ETCD_TOKEN, raisedToken } from "./new_history.ts";
import type { Buckets } from "./rewrite.ts";
import { mainRevision, revisionKey } from "./schema.ts";
import { StagedDirectory } from "./staging.ts";
import { holdsNoMember, isVacant } from "./vacancy.ts";

const AUTH_REVISION_KEY = "authRevision";
const UNKNOWN_PARENT: Parent = { history: { clusterId: "", marks: {}, ancestors: [] }, ranges: [] };

export interface MemberPlan {
  readonly dataDirectory: string;
  /** Empty if the WAL is in its default location inside the data directory. */
  readonly walDirectory: string;
  readonly self: ClusterMember;
  readonly clusterId: bigint;
  /** The cluster token, from which the member IDs and the cluster ID are derived. */
  readonly token: string;
  /** The members, sorted by ascending ID. */
  readonly members: readonly ClusterMember[];
  /** How far the revision is raised; 0n: not at all. */
  readonly bump: bigint;
  /**
   * Selects the default raise instead of `bump`, which also changes the IDs and the auth revision. It returns the revision
   * at which data that ends at `latest` continues.
   */
  readonly continuesAt?: ((latest: bigint) => bigint) | undefined;
  /** Describes the cluster that the restored data comes from. Default: unknown, as for a snapshot file. */
  readonly parent?: Parent;
}

/**
 * Plans the member that the flags of `snapshot restore` describe. A single member without a token gets a random one.
 * Throws a CommandError if the flags are invalid.
 */
export async function planMember(flags: FlagValues, bump: bigint): Promise<MemberPlan> {
  const name = flags.string("name");
  const cluster = await readInitialCluster(
    name,
    flags.string("initial-cluster"),
    flags.string("initial-advertise-peer-urls"),
  );
  const hasToken = flags.isSet("initial-cluster-token") || flags.string("initial-cluster-token") !== "";
  const defaultToken = cluster.length === 1 ? randomSuffix() : ETCD_TOKEN;
  return {
    dataDirectory: flags.string("data-dir") || `${name}.etcd`,
    walDirectory: flags.string("wal-dir"),
    ...identify(cluster, name, hasToken ? flags.string("initial-cluster-token") : defaultToken),
    bump,
  };
}

/** An interruption for a restore, which checks for it between steps. */
export class RestoreInterruption extends Interruption {
  /** A progress display whose reads and writes throw after an interrupt. */
  readonly progress: FileProgress;

  constructor(console: Console) {
    super(console);
    this.progress = new FileProgress(console, () => this.check());
  }

  /**
   * Abandons `work` at an interrupt, even while it waits for an object store. So `work` must leave nothing on the disk.
   */
  async race<T>(work: Promise<T>): Promise<T> {
    await Promise.race([work, this.happened]);
    this.check();
    return await work;
  }
}

/** Throws a CommandError if either directory holds a member's data, or is in use. */
export async function requireVacant(dataDirectory: string, walDirectory: string): Promise<void> {
  const dangling = await danglingLinkOn(dataDirectory) ?? await danglingLinkOn(walDirectory);
  if (dangling !== undefined) throw failed(dangling);
  if (!await holdsNoMember(dataDirectory)) {
    throw failed(`data-dir ${JSON.stringify(dataDirectory)} not empty or could not be read`);
  }
  if (walDirectory === "") return;
  if (!await isVacant(walDirectory)) throw failed(`wal-dir ${JSON.stringify(walDirectory)} exists`);
  const snapDirectory = await canonicalPath(join(dataDirectory, "member", "snap"));
  if (pathWithin(await canonicalPath(walDirectory), snapDirectory) !== undefined) {
    throw failed(
      `wal-dir ${JSON.stringify(walDirectory)} would contain the database; the WAL needs a directory of its own`,
    );
  }
}

/** The path of the WAL relative to the data directory; undefined if it is outside. */
async function walNameOf({ dataDirectory, walDirectory }: MemberPlan): Promise<string | undefined> {
  if (walDirectory === "") return join("member", "wal");
  return pathWithin(await canonicalPath(dataDirectory), await canonicalPath(walDirectory));
}

export function identify(
  cluster: readonly InitialMember[],
  name: string,
  token: string,
): Pick<MemberPlan, "self" | "clusterId" | "token" | "members"> {
  const sha1 = (data: Uint8Array) => systemCrypto.sha1(data);
  const membership = new Membership();
  let self: ClusterMember | undefined;
  for (const { name: memberName, peerUrls } of cluster) {
    const id = bootstrapMemberId(peerUrls, token, sha1);
    const member: ClusterMember = { id, name: memberName, peerUrls, clientUrls: [], isLearner: false };
    membership.add(member);
    if (memberName === name) self = member;
  }
  const members = membership.list();
  return { self: self!, members, token, clusterId: bootstrapClusterId(members.map((member) => member.id), sha1) };
}

/**
 * Writes the member's directories under temporary names and then renames them, so each appears complete or not at all.
 */
export async function writeMember(
  given: MemberPlan,
  buckets: Buckets,
  console: Console,
  interruption: RestoreInterruption,
): Promise<void> {
  const plan = await withDefaultBump(given, buckets);
  if (plan.continuesAt !== undefined) bumpAuthRevision(buckets);
  const ancestors = await ancestorsOf(buckets, plan.parent);
  if (keepsClusterId(buckets, plan)) {
    (await console.log()).warn(KEPT_ID_WARNING, { "cluster-id": idText(plan.clusterId) });
  }
  await changeBuckets(buckets, plan, await console.log());
  const staged: StagedDirectory[] = [];
  try {
    const data = await StagedDirectory.create(plan.dataDirectory);
    staged.push(data);
    const snapDirectory = join(data.path, "member", "snap");
    await systemDisk.makeDirectory(snapDirectory);
    await buckets.write(join(snapDirectory, "db"), interruption.progress);
    const file = await IncarnationFile.open(systemDisk, data.path, idText(plan.clusterId));
    await file.update(({ history }) => ({ history: { ...history, ancestors } }));
    interruption.check();
    const walName = await walNameOf(plan);
    if (walName === undefined) {
      const wal = await StagedDirectory.create(plan.walDirectory);
      // The WAL is published first, because a data directory without a WAL looks like that of a new member.
      staged.unshift(wal);
      await writeLog(plan, wal.path, snapDirectory);
    } else {
      await systemDisk.makeDirectory(join(data.path, walName));
      await writeLog(plan, join(data.path, walName), snapDirectory);
      for (let at = dirname(walName); at !== "."; at = dirname(at)) await systemDisk.syncDirectory(join(data.path, at));
    }
    await systemDisk.syncDirectory(snapDirectory);
    await systemDisk.syncDirectory(join(data.path, "member"));
    interruption.check();
    for (const directory of staged) await directory.publish();
  } catch (error) {
    for (const directory of staged) await directory.discard();
    throw error;
  }
}

/** Settles how far the default raise goes, if the plan has one, and derives the IDs from the result. */
async function withDefaultBump(plan: MemberPlan, buckets: Buckets): Promise<MemberPlan> {
  const { members, self, token, continuesAt } = plan;
  if (continuesAt === undefined) return plan;
  const latest = await latestRevision(buckets);
  const raised = continuesAt(latest);
  return { ...plan, ...identify(members, self.name, raisedToken(token, latest, raised)), bump: raised - latest };
}

/**
 * A JWT is valid at one auth revision, and etcd's JWTs name no cluster. Without this raise, the restored cluster would
 * reach the auth revisions of the lost changes again, and accept the JWTs that were issued at them.
 */
function bumpAuthRevision(buckets: Buckets): void {
  const raised = numberIn(buckets, Bucket.AUTH, AUTH_REVISION_KEY) + RECOVERY_REVISION_BUMP;
  buckets.change(Bucket.AUTH, [[AUTH_REVISION_KEY, uint64Bytes(BigInt(raised))]]);
}

/** Returns the integer in a row of a small bucket, or 0 if there is none. */
function numberIn(buckets: Buckets, bucket: string, name: string): number {
  const value = buckets.rows(bucket).find(({ key }) => utf8Text(key) === name)?.value;
  return value?.length === 8 ? Number(new DataView(value.buffer, value.byteOffset).getBigUint64(0)) : 0;
}

/** Returns the revision of the last row, or 0n if there is none. */
async function latestRevision(buckets: Buckets): Promise<bigint> {
  const last = await buckets.lastRevisionKey();
  return last === undefined ? 0n : mainRevision(last, 0, last.length) ?? 0n;
}

export function asRestoreError(reason: unknown): unknown {
  // A WalError's text is written for a member that starts, and would mislead here.
  const error = reason instanceof WalError && reason.cause instanceof DiskError ? reason.cause : reason;
  if (isDiskFull(error)) {
    return failed(
      `${error.message}; nothing was restored: free some space, or choose another directory\n` +
        "A run that was killed leaves a copy named *.restore-* or *.part-*, which you can remove.",
    );
  }
  return error;
}

/** Whether the new cluster gets the old cluster's ID. Call it before `changeBuckets` replaces the member list. */
function keepsClusterId(buckets: Buckets, { parent, clusterId, members, token }: MemberPlan): boolean {
  if (parent?.history.clusterId) return parent.history.clusterId === idText(clusterId);
  return hasSameFounders(buckets, members.map(({ id }) => id), token);
}

/**
 * Returns the clusters from which the restored one descends. Call it before `changeBuckets`, which overwrites the old
 * cluster's members, term and index.
 */
export async function ancestorsOf(buckets: Buckets, parent: Parent | undefined): Promise<readonly Ancestor[]> {
  const ancestors = ancestorsAfter(parent ?? UNKNOWN_PARENT, {
    memberIds: buckets.rows(Bucket.MEMBERS).map(({ key }) => utf8Text(key)),
    term: numberIn(buckets, Bucket.META, MetaKey.TERM),
    index: numberIn(buckets, Bucket.META, MetaKey.CONSISTENT_INDEX),
    revision: Number(await latestRevision(buckets) || 1n),
    ms: systemClock.wallMs(),
  });
  return parent === undefined ? recordedAncestors(buckets, ancestors[0]) ?? ancestors : ancestors;
}

/** Replaces the old cluster's membership and Raft position with the new cluster's, and bumps the revision. */
async function changeBuckets(buckets: Buckets, { members, bump }: MemberPlan, log: CommandLog): Promise<void> {
  buckets.empty(Bucket.MEMBERS);
  buckets.empty(Bucket.MEMBERS_REMOVED);
  buckets.change(Bucket.MEMBERS, members.map((member) => [idText(member.id), utf8(memberJson(member))]));
  buckets.change(Bucket.META, [
    [MetaKey.CONSISTENT_INDEX, uint64Bytes(BigInt(members.length))],
    [MetaKey.TERM, uint64Bytes(BigInt(FIRST_TERM))],
  ]);
  if (bump > 0n) await bumpRevision(buckets, bump, log);
  dropSpaceAlarms(buckets, members.length, log);
}

/**
 * Drops NOSPACE alarms when a single member is restored: the members that raised them are gone, and a write that does
 * not fit raises a new one. With several members the alarms stay, because all must start from the same state, even if
 * etcdutl restores one of them.
 */
function dropSpaceAlarms(buckets: Buckets, memberCount: number, log: CommandLog): void {
  const all = buckets.rows(Bucket.ALARM);
  const kept = all.filter(({ key }) => AlarmMember.decode(key).alarm !== AlarmType.NOSPACE);
  if (kept.length === all.length) return;
  if (memberCount > 1) {
    return log.warn(
      "the restored cluster has a former member's NOSPACE alarm; clear it with `keelson alarm disarm`",
      {},
    );
  }
  buckets.empty(Bucket.ALARM);
  for (const row of kept) buckets.append(Bucket.ALARM, row);
  log.info("cleared a former member's NOSPACE alarm", {});
}

/** The highest revision after a bump. It is a round number that leaves room for trillions of writes. */
const BUMPED_REVISION_MAX = BigInt(REVISION_MAX - REVISION_MAX % 1e15);

const INT32_MAX = 2n ** 31n - 1n;

/** Raises the revision by appending an empty row at the new revision, and schedules a compaction there. */
export async function bumpRevision(buckets: Buckets, bump: bigint, log: CommandLog): Promise<void> {
  const latest = await latestRevision(buckets);
  const raised = latest + bump;
  if (raised > BUMPED_REVISION_MAX) {
    const text = `a raise by ${bump} exceeds the largest possible revision, ${BUMPED_REVISION_MAX}`;
    throw failed(text);
  }
  log.info("bumping latest revision", {
    "latest-revision": latest,
    "bump-amount": bump,
    "new-latest-revision": raised,
  });
  if (latest <= INT32_MAX && raised > INT32_MAX) {
    log.info(
      "the revision no longer fits in 32 bits; if a client needs that, restore with a lower --bump-revision",
      {},
    );
  }
  buckets.append(Bucket.KEY, { key: revisionKey(raised), value: EMPTY_BYTES });
  log.info("marking revision compacted", { revision: raised });
  buckets.change(Bucket.META, [[MetaKey.SCHEDULED_COMPACT_REVISION, revisionKey(raised)]]);
}

/**
 * Writes a new member's WAL: one committed entry that adds each member, and a Raft snapshot after those entries, both
 * as a WAL record and as a file.
 */
async function writeLog(plan: MemberPlan, walDirectory: string, snapDirectory: string): Promise<void> {
  const { members, self, clusterId } = plan;
  const wal = await Wal.create(systemDisk, {
    directory: walDirectory,
    metadata: { memberId: self.id, clusterId },
    clock: systemClock,
    log: silentLogger,
  });
  try {
    const commit = members.length;
    const entries = members.map((member, position) => ({
      term: FIRST_TERM,
      index: position + 1,
      type: EntryType.CONF_CHANGE,
      data: encodeAddMember(member),
    }));
    await wal.append({ term: FIRST_TERM, vote: members[0].id, commit }, entries, true);
    const confState = { ...EMPTY_CONF_STATE, voters: members.map((member) => member.id) };
    const membership = new Membership();
    for (const member of members) membership.add(member);
    const snapshot = { index: commit, term: FIRST_TERM, confState, data: encodeV2Store(membership) };
    const path = join(snapDirectory, snapshotFileName(FIRST_TERM, commit));
    const file = await systemDisk.open(path, { write: true, create: true, exclusive: true });
    await file.writeDurable(encodeSnapshotFile(snapshot), 0).finally(() => file.close());
    await wal.saveSnapshot({ index: commit, term: FIRST_TERM, confState });
  } finally {
    await wal.close();
  }
}
