/**
 * Compares the members' data. etcd's three comparisons of hashes keep etcd's log messages. The comparison of revisions
 * is Keelson's own.
 *
 * At the start, a member that differs from a peer gets a CorruptionError, unless a quorum agrees with it. The leader's
 * periodic comparison of all data raises CORRUPT for the first member that it finds wrong.
 *
 * The leader also compares the hashes of compactions, and the revisions after the same log entries. A member that
 * differs there is told to examine itself (quarantine.ts). These two comparisons raise CORRUPT only with
 * `alarmsAtCompactions`: for a member that refuses, or for the whole cluster if no quorum agrees on a hash.
 */
import { formatDuration } from "../../base/text/duration.ts";
import { idText, quorumOf } from "../../cluster/membership/mod.ts";
import type { KeyValueHash } from "../../state/mvcc/mod.ts";
import { groupByHash, type HashGroup } from "./majority.ts";
import type { IntegrityParts, KvHash, PeerHashError, RepairResponse } from "./parts.ts";
import { areContradictory } from "./position.ts";

/**
 * Maximum comparisons of one compaction while some members report no hash. They are limited because a restarted member
 * hashes all its data for each.
 */
export const COMPACTION_COMPARISONS_MAX = 3;

export interface CorruptionParts
  extends
    Pick<IntegrityParts, "tasks" | "log" | "keyspace" | "memberId" | "isLeader" | "linearizableRead" | "timeoutMs">,
    Pick<IntegrityParts, "settings" | "peerIds" | "ask" | "hash" | "wholeState" | "raiseAlarm"> {
  /** Tells a member, maybe this one, that its data differs from that of the majority. */
  readonly report: (id: bigint) => Promise<RepairResponse>;
}

interface PeerHash {
  readonly id: bigint;
  readonly theirs: KvHash | PeerHashError;
}

/** This member's data differs from its peers', so it must not serve. */
export class CorruptionError extends Error {
  constructor(memberId: bigint) {
    super(
      `${idText(memberId)} found data inconsistency with peers; find out which members agree (etcdctl endpoint ` +
        "hashkv --cluster), and replace the others: remove them, and add them again with empty data directories",
    );
    this.name = "CorruptionError";
  }
}

const WHOLE_CLUSTER = 0n;

export class CorruptionChecks {
  readonly #parts: CorruptionParts;
  /** The revision of the newest compaction at which all members were found equal. */
  #checkedRevision = 0;
  /** The newest compaction that was compared, and the number of its inconclusive comparisons. */
  #inconclusive = { revision: 0, count: 0 };

  constructor(parts: CorruptionParts) {
    this.#parts = parts;
  }

  start(): void {
    const { log, memberId, settings: { intervalMs, compactionIntervalMs } } = this.#parts;
    const fields = { "local-member-id": idText(memberId), "interval": formatDuration(intervalMs) };
    if (intervalMs > 0) log.info("enabled corruption checking", fields);
    this.#everyAsLeader(intervalMs, () => this.checkAll());
    this.#everyAsLeader(compactionIntervalMs, () => this.checkCompactions());
    this.#everyAsLeader(compactionIntervalMs, () => this.checkPositions());
  }

  /**
   * Rejects with CorruptionError if this member differs from a peer, unless a quorum agrees with this member. In that
   * case the peer is wrong, and needs this member running in order to detect that and repair itself.
   */
  async checkAtStart(): Promise<void> {
    const { log, memberId, timeoutMs, settings, keyspace, hash } = this.#parts;
    if (!settings.checksAtStart) return;
    const local = { "local-member-id": idText(memberId) };
    log.info("starting initial corruption check", { ...local, "timeout": formatDuration(timeoutMs) });
    const own = await hash(keyspace.store, "hashKv");
    if (own === undefined) return;
    let isDifferent = false;
    let sameCount = 1;
    const peers = await this.#peerHashes(own.hashRevision);
    for (const { id, theirs } of peers) {
      const fields = { ...local, ...hashFields("local-member", own), "remote-peer-id": idText(id) };
      if (theirs === undefined) continue;
      if (typeof theirs === "string") {
        log.warn(INITIAL_REFUSALS[theirs], fields);
      } else if (theirs.hash !== own.hash) {
        const isComparable = areComparable(own, theirs);
        log.warn(
          `found different ${isComparable ? "hash" : "compact revision"} values from remote peer`,
          { ...fields, ...hashFields("remote-peer", theirs) },
        );
        isDifferent ||= isComparable;
      } else if (areComparable(own, theirs)) sameCount++;
    }
    if (isDifferent && sameCount < quorumOf(peers.length + 1)) throw new CorruptionError(memberId);
    if (isDifferent) log.warn("another member's data differs; this member agrees with the majority", local);
    else log.info("initial corruption checking passed; no corruption", local);
  }

  /** Compares hashes of all data, on the leader. A peer may be behind, but must not have data that the leader lacks. */
  async checkAll(): Promise<void> {
    const { log, memberId, keyspace, hash, linearizableRead, raiseAlarm } = this.#parts;
    const before = await hash(keyspace.store, "hashKv");
    if (before === undefined) return;
    const peers = await this.#peerHashes(before.hashRevision);
    const isConfirmed = await new Promise((resolve) => linearizableRead((error) => resolve(error === undefined)));
    const after = isConfirmed ? await hash(keyspace.store, "hashKv") : undefined;
    if (after === undefined) return log.warn("failed to check hash KV");
    const isSame = after.hashRevision === before.hashRevision && after.compactRevision === before.compactRevision;
    let wrong: bigint | undefined;
    if (isSame && after.hash !== before.hash) {
      log.warn("found hash mismatch", { ...hashFields("first", before), ...hashFields("second", after) });
      wrong = memberId;
    }
    let checkedCount = 0;
    for (const { id, theirs } of peers) {
      if (theirs === undefined || typeof theirs === "string") continue;
      checkedCount++;
      const reason = faultOf(theirs, before, after);
      if (reason === undefined) continue;
      const fields = { ...hashFields("leader", after), ...hashFields("follower", theirs) };
      log.warn(reason, { ...fields, "follower-peer-id": idText(id) });
      wrong ??= id;
    }
    if (wrong !== undefined) void raiseAlarm(wrong);
    log.info("finished peer corruption check", { "number-of-peers-checked": checkedCount });
  }

  /**
   * On the leader, compares the hashes that the members computed during compactions, which needs no new hashing. It
   * goes from the newest compaction back to one that all members have.
   */
  async checkCompactions(): Promise<void> {
    const { tasks, log, keyspace, memberId, timeoutMs, settings } = this.#parts;
    const hashes = keyspace.store.compactionHashes.filter(({ hashRevision }) => hashRevision > this.#checkedRevision);
    // With `alarmsAtCompactions` the check runs and logs every time, as etcd's does. Otherwise repeats are limited.
    if (!settings.alarmsAtCompactions) {
      const revision = hashes.at(-1)?.hashRevision;
      if (revision === undefined) return;
      if (revision !== this.#inconclusive.revision) this.#inconclusive = { revision, count: 0 };
      if (this.#inconclusive.count++ >= COMPACTION_COMPARISONS_MAX) return;
    }
    log.info("starting compact hash check", {
      "local-member-id": idText(memberId),
      "timeout": formatDuration(timeoutMs),
    });
    let checkedCount = 0;
    for (const hash of hashes.reverse()) {
      tasks.throwIfStopped();
      const peers = await this.#peerHashes(hash.hashRevision);
      checkedCount++;
      if (peers.length > 0 && await this.#judgeCompaction(hash, peers)) break;
    }
    log.info("finished compaction hash check", { "number-of-hashes-checked": checkedCount });
  }

  /**
   * On the leader, finds members whose revisions differ after the same log entries, which needs no hashing. Comparing
   * hashes could miss such members, since their compactions may fail or leave hashes that cannot be compared.
   */
  async checkPositions(): Promise<void> {
    const { tasks, log, memberId, peerIds, wholeState, ask } = this.#parts;
    const ids = peerIds();
    const before = await wholeState().catch(() => undefined);
    const positions = await Promise.all(ids.map((id) => ask.position(id)));
    const own = [before, await wholeState().catch(() => undefined)].flatMap((state) => state?.position ?? []);
    const differing = ids.filter((_, i) => own.some((each) => positions[i] && areContradictory(each, positions[i])));
    if (differing.length === 0 || tasks.isStopped) return;
    log.error("members are at different revisions after the same log entries", {
      "leader-id": idText(memberId),
      "peer-ids": differing.map(idText).join(","),
    });
    const suspects = differing.length >= quorumOf(ids.length + 1) ? [memberId] : differing;
    await Promise.all(suspects.map((id) => this.#repair(id)));
  }

  /** Compares hashes at one compaction. Returns true if older compactions need not be compared. */
  async #judgeCompaction(own: KeyValueHash, peers: readonly PeerHash[]): Promise<boolean> {
    const { log, memberId } = this.#parts;
    const checked = peers.filter(({ id, theirs }) => {
      const reason = skipReason(own, theirs);
      const fields = { "number-of-peers": peers.length, "leader-id": idText(memberId), "peer-id": idText(id) };
      if (reason !== undefined) log.warn("Skipped peer's hash", { ...fields, reason });
      return reason === undefined;
    });
    const hashes = [{ ...own, revision: own.hashRevision }, ...checked.map(({ theirs }) => theirs)];
    const groups = groupByHash([memberId, ...checked.map(({ id }) => id)], hashes);
    if (groups.length > 1) return await this.#onDifferent(own, groups, quorumOf(peers.length + 1)).then(() => true);
    const fields = {
      "number-of-peers-checked": checked.length,
      "number-of-peers": peers.length,
      "revision": own.hashRevision,
      "compactRevision": own.compactRevision,
    };
    if (checked.length < peers.length) {
      log.warn("skipped revision in compaction hash check; was not able to check all peers", fields);
      return false;
    }
    log.info("successfully checked hash on whole cluster", fields);
    this.#checkedRevision = Math.max(this.#checkedRevision, own.hashRevision);
    return true;
  }

  /**
   * Handles a mismatch of compaction hashes: logs it, and asks each member that differs from a quorum to repair itself.
   * If no quorum agrees, the corrupt members cannot be identified, so it raises CORRUPT for the whole cluster, provided
   * that `alarmsAtCompactions` is set.
   */
  async #onDifferent(own: KeyValueHash, groups: readonly HashGroup[], quorum: number): Promise<void> {
    const { log, memberId, settings, raiseAlarm } = this.#parts;
    this.#inconclusive.count = 0;
    const leader = { "leader-id": idText(memberId), ...hashFields("leader", own) };
    const minorities = groups.filter(({ members }) => members.length < quorum);
    const hasQuorum = minorities.length < groups.length;
    if (!hasQuorum) {
      log.error(
        "Detected compaction hash mismatch but cannot identify the corrupted members, so intentionally set the memberID as 0",
        leader,
      );
      if (settings.alarmsAtCompactions) void raiseAlarm(WHOLE_CLUSTER);
    }
    for (const { hash: { hash }, members } of minorities) {
      const fields = { "peer-hash": hash, "peer-ids": members.map(idText).join(","), "quorum-exist": hasQuorum };
      log.error("Detected compaction hash mismatch", { ...leader, ...fields });
    }
    if (!hasQuorum) return;
    const responses = await Promise.all(minorities.flatMap(({ members }) => members).map((id) => this.#repair(id)));
    // Mark this compaction as checked. Otherwise its hashes would be reported forever, even after a later compaction
    // has removed the differing revisions.
    if (responses.every((response) => response === "accepted")) this.#checkedRevision = own.hashRevision;
  }

  async #repair(id: bigint): Promise<RepairResponse> {
    const { tasks, log, report, settings, raiseAlarm } = this.#parts;
    const response = await report(id);
    const fields = { "peer-id": idText(id), "answer": response };
    log.info("told a member that its data differs from that of the majority", fields);
    if (response === "refused" && settings.alarmsAtCompactions && !tasks.isStopped) void raiseAlarm(id);
    return response;
  }

  /**
   * Runs `check` every `intervalMs` (0: never) while this member leads. A run is skipped if the previous one has not
   * finished. Different checks do not wait for one another.
   */
  #everyAsLeader(intervalMs: number, check: () => Promise<void>): void {
    const { tasks, isLeader } = this.#parts;
    if (intervalMs > 0) tasks.repeat(intervalMs, () => isLeader() ? check() : Promise.resolve());
  }

  #peerHashes(revision: number): Promise<PeerHash[]> {
    const { peerIds, ask } = this.#parts;
    return Promise.all(peerIds().map(async (id) => ({ id, theirs: await ask.hashKv(id, revision) })));
  }
}

const INITIAL_REFUSALS: Readonly<Record<Exclude<PeerHashError, undefined>, string>> = {
  future_revision: "cannot fetch hash from slow remote peer",
  compacted: "cannot fetch hash from remote peer; local member is behind",
  cluster_id_mismatch: "cluster ID mismatch",
};

/** Describes how a follower's hash is wrong, if it is. The leader took `before` and `after` around `theirs`. */
function faultOf(theirs: KvHash, before: KvHash, after: KvHash): string | undefined {
  if (theirs.revision > after.revision) return "revision from follower must be less than or equal to leader's";
  if (theirs.compactRevision > after.compactRevision) {
    return "compact revision from follower must be less than or equal to leader's";
  }
  return areComparable(before, theirs) && theirs.hash !== before.hash
    ? "same compact revision then hashes must match"
    : undefined;
}

/**
 * Whether two hashes can be compared. Without live keys, a computed hash differs from one cached at a compaction even
 * for equal data (etcd then raises a false alarm).
 */
function areComparable(own: KeyValueHash, theirs: KvHash): boolean {
  return theirs.compactRevision === own.compactRevision && (own.compactRevision <= 0 || !own.hasNoLiveKeys);
}

function skipReason(own: KeyValueHash, theirs: KvHash | PeerHashError): string | undefined {
  if (theirs === undefined || typeof theirs === "string") return "no response";
  if (areComparable(own, theirs)) return undefined;
  if (own.hasNoLiveKeys) return "no key is alive at the revision";
  return `the peer's CompactRevision ${theirs.compactRevision} doesn't match leader's CompactRevision ` +
    `${own.compactRevision}`;
}

function hashFields(whose: string, { hash, hashRevision, compactRevision }: KeyValueHash): Record<string, number> {
  return {
    [`${whose}-revision`]: hashRevision,
    [`${whose}-compact-revision`]: compactRevision,
    [`${whose}-hash`]: hash,
  };
}
