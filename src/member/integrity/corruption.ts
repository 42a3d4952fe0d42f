/**
 * Whether the members of a cluster hold the same: their hashes of the revisions are compared, as etcd compares them, at the
 * start, from time to time, and at every compaction. A member that a majority differs from at a compaction repairs itself
 * (quarantine.ts). Everything else that differs raises CORRUPT for the member that is wrong, or for all where that cannot be
 * told.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { formatDuration } from "../../base/duration.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmRequestSchema,
  AlarmType,
} from "../../gen/etcdserverpb/maintenance_pb.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { idText, type Membership, quorumOf } from "../../cluster/membership/mod.ts";
import type { KeyValueHash } from "../../state/mvcc/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { KvHashError, KvHashSettle } from "./kv_hash.ts";
import type { CorruptionOptions, Read, Settle } from "../core/mod.ts";
import { areContradictory, type Position } from "./position.ts";

/**
 * How often what members hashed at their newest compaction is compared, where nothing differs and not all take part. A member that
 * has started since does not remember its hash, and goes through all that it holds each time.
 */
export const COMPACTION_COMPARISONS_MAX = 3;

/** A hash, and the revision of the store that it was taken from. */
export interface KvHash extends KeyValueHash {
  readonly revision: number;
}

/** Why another member did not tell its hash; undefined: it did not answer. */
export type PeerHashError = Exclude<KvHashError, "unreadable"> | "cluster_id_mismatch" | undefined;

/**
 * What a member makes of the message that its data differs. "accepted": it sees to it; "refused": it cannot; "unknown": it is
 * to be told again.
 */
export type RepairAnswer = "accepted" | "refused" | "unknown";

export const NO_CORRUPTION_CHECKS: CorruptionOptions = {
  checksAtStart: false,
  intervalMs: 0,
  compactionIntervalMs: 0,
};

export interface CorruptionParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  readonly memberId: bigint;
  readonly isLeader: () => boolean;
  readonly hashKv: (revision: number, settle: KvHashSettle) => void;
  readonly askHashKv: (to: bigint, revision: number) => Promise<KvHash | PeerHashError>;
  /** Of the next state in which no entry is half applied. */
  readonly position: () => Promise<Position>;
  readonly askPosition: (to: bigint) => Promise<Position | undefined>;
  readonly linearizableRead: (read: Read) => void;
  readonly propose: (operation: number, body: Uint8Array, settle: Settle) => void;
  /** Tells a member, maybe this one, that its data differs from that of the majority. */
  readonly repair: (id: bigint) => Promise<RepairAnswer>;
  readonly timeoutMs: number;
  readonly options: CorruptionOptions;
}

/** The hash that a member reported of itself. */
interface PeerHash {
  readonly id: bigint;
  readonly answer: KvHash | PeerHashError;
}

/** The members disagree: this one may not serve. */
export class CorruptionError extends Error {
  constructor(memberId: bigint) {
    super(
      `${
        idText(memberId)
      } found data inconsistency with peers; find out which members agree (etcdctl endpoint hashkv ` +
        "--cluster), and replace the others: remove them, and add them again with empty data directories",
    );
    this.name = "CorruptionError";
  }
}

const WHOLE_CLUSTER = 0n;

export class CorruptionChecks {
  readonly #parts: CorruptionParts;
  #timers: Timer[] = [];
  #isStopped = false;
  /** The revision of the newest compaction at which all members were found equal. */
  #checkedRevision = 0;
  /** The newest compaction that was compared, and how often without a result. */
  #comparedRevision = 0;
  #vainCount = 0;

  constructor(parts: CorruptionParts) {
    this.#parts = parts;
  }

  start(): void {
    const { log, memberId, options } = this.#parts;
    const { intervalMs, compactionIntervalMs } = options;
    if (intervalMs > 0) {
      log.info("enabled corruption checking", {
        "local-member-id": idText(memberId),
        "interval": formatDuration(intervalMs),
      });
      this.#timers.push(this.#everyAsLeader(intervalMs, () => this.checkAll()));
    }
    if (compactionIntervalMs > 0) {
      this.#timers.push(this.#everyAsLeader(compactionIntervalMs, () => this.checkCompactions()));
      this.#timers.push(this.#everyAsLeader(compactionIntervalMs, () => this.checkPositions()));
    }
  }

  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#timers) timer.cancel();
    this.#timers = [];
  }

  /**
   * Before this member serves anybody: rejects with CorruptionError if it differs from another, unless most members hold what it
   * holds. Then the other one is wrong, and needs this member to find that out, and to repair itself.
   */
  async checkAtStart(): Promise<void> {
    const { log, memberId, timeoutMs, options } = this.#parts;
    if (!options.checksAtStart) return;
    const local = { "local-member-id": idText(memberId) };
    log.info("starting initial corruption check", { ...local, "timeout": formatDuration(timeoutMs) });
    const own = await this.#ownHash();
    if (own === undefined) return;
    let isDifferent = false;
    let sameCount = 1;
    const peers = await this.#peerHashes(own.hashRevision);
    for (const { id, answer } of peers) {
      const fields = { ...local, ...hashFields("local-member", own), "remote-peer-id": idText(id) };
      if (answer === undefined) continue;
      if (typeof answer === "string") {
        log.warn(INITIAL_REFUSALS[answer], fields);
      } else if (answer.hash !== own.hash) {
        const isComparable = areComparable(own, answer);
        log.warn(
          `found different ${isComparable ? "hash" : "compact revision"} values from remote peer`,
          { ...fields, ...hashFields("remote-peer", answer) },
        );
        isDifferent ||= isComparable;
      } else if (areComparable(own, answer)) sameCount++;
    }
    if (isDifferent && sameCount < quorumOf(peers.length + 1)) throw new CorruptionError(memberId);
    if (isDifferent) log.warn("another member's data differs; this member agrees with the majority", local);
    else log.info("initial corruption checking passed; no corruption", local);
  }

  /** The leader compares everything. Another member may be behind, but may not hold what the leader does not. */
  async checkAll(): Promise<void> {
    const { log, memberId } = this.#parts;
    const before = await this.#ownHash();
    if (before === undefined) return;
    const peers = await this.#peerHashes(before.hashRevision);
    const isConfirmed = await this.#confirmed();
    const after = isConfirmed ? await this.#ownHash() : undefined;
    if (after === undefined) return log.warn("failed to check hash KV");
    const isSame = after.hashRevision === before.hashRevision && after.compactRevision === before.compactRevision;
    let wrong: bigint | undefined;
    if (isSame && after.hash !== before.hash) {
      log.warn("found hash mismatch", { ...hashFields("first", before), ...hashFields("second", after) });
      wrong = memberId;
    }
    let checkedCount = 0;
    for (const { id, answer } of peers) {
      if (answer === undefined || typeof answer === "string") continue;
      checkedCount++;
      const reason = faultOf(answer, before, after);
      if (reason === undefined) continue;
      log.warn(reason, {
        ...hashFields("leader", after),
        ...hashFields("follower", answer),
        "follower-peer-id": idText(id),
      });
      wrong ??= id;
    }
    if (wrong !== undefined) this.#raiseAlarm(wrong);
    log.info("finished peer corruption check", { "number-of-peers-checked": checkedCount });
  }

  /**
   * The leader compares what the members hashed when they carried out the same compaction: that costs nothing. From the
   * newest one back, to one that all members have.
   */
  async checkCompactions(): Promise<void> {
    const { log, keyspace, memberId, timeoutMs } = this.#parts;
    const hashes = keyspace.store.compactionHashes.filter(({ hashRevision }) => hashRevision > this.#checkedRevision);
    // etcd compares, and writes its lines, each time, where it is asked to compare at all.
    if (!this.#alarmsAtCompactions && (hashes.length === 0 || this.#isInVain(hashes.at(-1)!.hashRevision))) return;
    log.info("starting compact hash check", {
      "local-member-id": idText(memberId),
      "timeout": formatDuration(timeoutMs),
    });
    let checkedCount = 0;
    for (const hash of hashes.reverse()) {
      if (this.#isStopped) return;
      const peers = await this.#peerHashes(hash.hashRevision);
      checkedCount++;
      if (peers.length > 0 && await this.#judgeCompaction(hash, peers)) break;
    }
    log.info("finished compaction hash check", { "number-of-hashes-checked": checkedCount });
  }

  /**
   * The leader looks for members that count revisions differently, which costs no hashing. Their compactions may fail, or leave
   * hashes that cannot be compared.
   */
  async checkPositions(): Promise<void> {
    const { log, membership, memberId, position, askPosition } = this.#parts;
    const ids = membership.list().map(({ id }) => id).filter((id) => id !== memberId);
    const before = await position();
    const positions = await Promise.all(ids.map((id) => askPosition(id)));
    const own = [before, await position()];
    const differing = ids.filter((_, i) => own.some((each) => positions[i] && areContradictory(each, positions[i])));
    if (differing.length === 0 || this.#isStopped) return;
    log.error("members are at different revisions after the same log entries", {
      "leader-id": idText(memberId),
      "peer-ids": differing.map(idText).join(","),
    });
    const suspects = differing.length >= quorumOf(ids.length + 1) ? [memberId] : differing;
    await Promise.all(suspects.map((id) => this.#repair(id)));
  }

  #isInVain(newestRevision: number): boolean {
    if (newestRevision !== this.#comparedRevision) this.#vainCount = 0;
    this.#comparedRevision = newestRevision;
    return this.#vainCount++ >= COMPACTION_COMPARISONS_MAX;
  }

  /** Compares hashes at one compaction. Returns true if older compactions need not be compared. */
  async #judgeCompaction(own: KeyValueHash, peers: readonly PeerHash[]): Promise<boolean> {
    const { log, memberId } = this.#parts;
    const membersOf = new Map<number, bigint[]>([[own.hash, [memberId]]]);
    let checkedCount = 0;
    for (const { id, answer } of peers) {
      const reason = skipReason(own, answer);
      if (reason !== undefined) {
        log.warn("Skipped peer's hash", {
          "number-of-peers": peers.length,
          "leader-id": idText(memberId),
          "peer-id": idText(id),
          reason,
        });
        continue;
      }
      checkedCount++;
      const { hash } = answer as KvHash;
      const members = membersOf.get(hash);
      if (members === undefined) membersOf.set(hash, [id]);
      else members.push(id);
    }
    if (membersOf.size > 1) {
      await this.#onDifferent(own, membersOf, peers.length + 1);
      return true;
    }
    const fields = {
      "number-of-peers-checked": checkedCount,
      "number-of-peers": peers.length,
      "revision": own.hashRevision,
      "compactRevision": own.compactRevision,
    };
    if (checkedCount < peers.length) {
      log.warn("skipped revision in compaction hash check; was not able to check all peers", fields);
      return false;
    }
    log.info("successfully checked hash on whole cluster", fields);
    this.#checkedRevision = Math.max(this.#checkedRevision, own.hashRevision);
    return true;
  }

  /** Members that differ from a majority are corrupt. Without a majority nobody can tell which are. */
  async #onDifferent(own: KeyValueHash, membersOf: Map<number, bigint[]>, memberCount: number): Promise<void> {
    const { log, memberId } = this.#parts;
    this.#vainCount = 0;
    const leader = { "leader-id": idText(memberId), ...hashFields("leader", own) };
    const quorum = quorumOf(memberCount);
    const majority = [...membersOf].find(([, members]) => members.length >= quorum);
    if (majority !== undefined) membersOf.delete(majority[0]);
    else {
      log.error(
        "Detected compaction hash mismatch but cannot identify the corrupted members, so intentionally set the memberID as 0",
        leader,
      );
      if (this.#alarmsAtCompactions) this.#raiseAlarm(WHOLE_CLUSTER);
    }
    for (const [hash, members] of membersOf) {
      log.error("Detected compaction hash mismatch", {
        ...leader,
        "peer-hash": hash,
        "peer-ids": members.map(idText).join(","),
        "quorum-exist": majority !== undefined,
      });
    }
    if (majority === undefined) return;
    const answers = await Promise.all([...membersOf.values()].flat().map((id) => this.#repair(id)));
    // All have been told. What differed may have been compacted away since, and there is no other way to be rid of it here.
    if (answers.every((answer) => answer === "accepted")) this.#checkedRevision = own.hashRevision;
  }

  async #repair(id: bigint): Promise<RepairAnswer> {
    const { log, repair } = this.#parts;
    const answer = await repair(id);
    log.info("told a member that its data differs from that of the majority", { "peer-id": idText(id), answer });
    if (answer === "refused" && this.#alarmsAtCompactions && !this.#isStopped) this.#raiseAlarm(id);
    return answer;
  }

  get #alarmsAtCompactions(): boolean {
    return this.#parts.options.alarmsAtCompactions ?? true;
  }

  /** Skips what the check before is still busy with. Different checks do not wait for one another. */
  #everyAsLeader(intervalMs: number, check: () => Promise<void>): Timer {
    let isChecking = false;
    return this.#parts.clock.every(intervalMs, () => {
      if (isChecking || !this.#parts.isLeader()) return;
      isChecking = true;
      check().finally(() => isChecking = false);
    });
  }

  /** Raises CORRUPT for a member. Resolves to false if the proposal failed. */
  raiseAlarm(id: bigint): Promise<boolean> {
    return new Promise((resolve) => this.#raiseAlarm(id, resolve));
  }

  #raiseAlarm(memberID: bigint, done: (isRaised: boolean) => void = () => {}): void {
    const request = create(AlarmRequestSchema, { action: AlarmAction.ACTIVATE, memberID, alarm: AlarmType.CORRUPT });
    // One that gets lost is raised again by the next check.
    const settle: Settle = (_outcome, error) => done(error === undefined);
    this.#parts.propose(RaftOperation.ALARM, toBinary(AlarmRequestSchema, request), settle);
  }

  #ownHash(): Promise<KvHash | undefined> {
    return new Promise((resolve) =>
      this.#parts.hashKv(0, (hash, revision) => resolve(hash === undefined ? undefined : { ...hash, revision }))
    );
  }

  async #peerHashes(revision: number): Promise<PeerHash[]> {
    const { membership, memberId, askHashKv } = this.#parts;
    const ids = membership.list().map(({ id }) => id).filter((id) => id !== memberId);
    return await Promise.all(ids.map(async (id) => ({ id, answer: await askHashKv(id, revision) })));
  }

  #confirmed(): Promise<boolean> {
    return new Promise((resolve) => this.#parts.linearizableRead((error) => resolve(error === undefined)));
  }
}

const INITIAL_REFUSALS: Readonly<Record<Exclude<PeerHashError, undefined>, string>> = {
  future_revision: "cannot fetch hash from slow remote peer",
  compacted: "cannot fetch hash from remote peer; local member is behind",
  cluster_id_mismatch: "cluster ID mismatch",
};

/** `before` and `after` are the leader's, taken before and after `answer`. */
function faultOf(answer: KvHash, before: KvHash, after: KvHash): string | undefined {
  if (answer.revision > after.revision) return "revision from follower must be less than or equal to leader's";
  if (answer.compactRevision > after.compactRevision) {
    return "compact revision from follower must be less than or equal to leader's";
  }
  return areComparable(before, answer) && answer.hash !== before.hash
    ? "same compact revision then hashes must match"
    : undefined;
}

/**
 * Where no key is alive, members that compute the hash differ from those that remember it from a compaction (etcd raises
 * the alarm then).
 */
function areComparable(own: KeyValueHash, answer: KvHash): boolean {
  return answer.compactRevision === own.compactRevision && (own.compactRevision <= 0 || !own.hasNoLiveKeys);
}

function skipReason(own: KeyValueHash, answer: KvHash | PeerHashError): string | undefined {
  if (answer === undefined || typeof answer === "string") return "no response";
  if (areComparable(own, answer)) return undefined;
  if (own.hasNoLiveKeys) return "no key is alive at the revision";
  return `the peer's CompactRevision ${answer.compactRevision} doesn't match leader's CompactRevision ` +
    `${own.compactRevision}`;
}

function hashFields(whose: string, { hash, hashRevision, compactRevision }: KeyValueHash): Record<string, number> {
  return {
    [`${whose}-revision`]: hashRevision,
    [`${whose}-compact-revision`]: compactRevision,
    [`${whose}-hash`]: hash,
  };
}
