/**
 * The one owner of a member's capacity. It measures quota, disk and memory, has the model assess them, and acts: it
 * reclaims space, lets writes wait, and then refuses them. Only writes that add data are affected, except that a full
 * backlog of the WAL holds back writes of every kind.
 *
 * The table shows what happens to a put, by where it comes from: a client of this member, a follower that forwards it,
 * or the leader's append. A member is "full" when its disk or memory has reached a first limit, and "exhausted" at a
 * second one (see capacity_model.ts). Its "backlog" is the values that wait for a checkpoint, and the entries that
 * wait to be applied or to be written to the WAL. The first row applies only with `--quota-auto-compaction`.
 *
 *     situation                              from a client            from a follower   from the leader
 *     the quota is full                      waits for a compaction   proceeds          proceeds
 *     this member is full, a quorum is not   proceeds                 proceeds          proceeds
 *     no quorum has space                    waits, then is refused   waits             proceeds
 *     this member is exhausted               waits, then is refused   waits             is dropped
 *     the backlog in memory is full          waits, then is refused   waits             is dropped
 *
 * A follower counts as behind as soon as it refuses puts that the others could take, or once it has dropped an append
 * or a snapshot. That is an impairment, with which it refuses reads too.
 */

import { assert } from "../../base/assert.ts";
import { Backoff } from "../../base/time/backoff.ts";
import type { Impairment } from "../../base/conditions/impairments.ts";
import { quorumOf } from "../../cluster/membership/mod.ts";
import { type Entry, type Message, ProgressState } from "../../cluster/raft/mod.ts";
import { AlarmType } from "../../state/keyspace/mod.ts";
import {
  assess,
  type CapacityState,
  diskUse,
  INITIAL_STATE,
  isTight,
  Level,
  memoryUse,
  quotaUse,
  SHARE_END_RATIO,
} from "./capacity_model.ts";
import { type Ledger, planOf } from "../database/mod.ts";
import { type Common, memoryLimitOf, type MemorySizes, SNAPSHOT_RETRY_MS } from "../common/mod.ts";
import { compact } from "./auto_compaction.ts";
import { Backlog, type BacklogParts } from "./backlog.ts";
import { type CapacityView, logChanges, type Refusal } from "./capacity_view.ts";
import { growthOf, growthOfEntry, hasTombstones } from "./growth.ts";
import type { Sizes } from "./history_survey.ts";
import { PeerCapacity, type PeerCapacityParts } from "./peer_capacity.ts";
import { type Need, Reclaimer, type ReclaimerParts } from "./reclaimer.ts";

/** A write waits for space until compactions, checkpoints and the WAL have made no progress for this long. */
const WAIT_MS = 5000;
/**
 * A leader transfers leadership if its backlog lasts this long, which is more than a burst of writes. It is also the
 * first pause between such transfers.
 */
const BACKLOG_PATIENCE_MS = 2000;
const HAND_OVER_PAUSE_MS_MAX = 60_000;
/**
 * Some writes are needed before a compaction can happen, such as the put by Kubernetes' compactor. Between two
 * compactions, this many bytes of them are admitted despite any shortage.
 */
const ALLOWANCE_SIZE = 256 * 1024;
/**
 * An exhausted member may fill this share of its preallocated WAL space with entries that it has missed. The rest is
 * kept for deletes.
 */
const CATCH_UP_SHARE = 3 / 4;
/** If a refused snapshot is not resent within this time, the member assumes that it can catch up from entries. */
const SNAPSHOT_PATIENCE_MS = 3 * SNAPSHOT_RETRY_MS;
/** Bytes of the WAL that an entry takes besides its data, at most. */
const ENTRY_OVERHEAD_SIZE = 64;
/**
 * Between timer ticks, free space is assessed again whenever the MVCC store's size has changed by this fraction of the
 * smallest space limit.
 */
const ASSESS_SHARE = 1 / 256;
/** The approximate memory of a lease and of a key's attachment to a lease, in bytes. */
const LEASE_MEMORY_SIZE = 200;
const ATTACHMENT_MEMORY_SIZE = 100;

export interface CapacityLinks
  extends
    Pick<BacklogParts, "walBacklogSize" | "isRepairing">,
    Pick<PeerCapacityParts, "isActive" | "ask">,
    Pick<ReclaimerParts, "revisionBefore"> {
  readonly ledger: () => Ledger;
  readonly walUnusedSize: () => number;
  /** When a checkpoint last wrote something, on the monotonic clock. */
  readonly writtenMs: () => number;
  /** Hurries the checkpoint that a running compaction waits for, because writes wait for that compaction. */
  readonly onAwaited: () => void;
  /** The estimated quota cost of the tenants' writes in flight; undefined without namespaces. */
  readonly tenantsCost: () => number | undefined;
  readonly handOver: () => void;
}

interface Call {
  readonly isClosed: boolean;
}

export class Capacity {
  readonly peers: PeerCapacity;
  readonly backlog: Backlog;
  readonly #parts: Common & CapacityLinks;
  readonly #reclaimer: Reclaimer | undefined;
  readonly #backoff = new Backoff(BACKLOG_PATIENCE_MS, HAND_OVER_PAUSE_MS_MAX);
  #view: CapacityView;
  /** The MVCC store's size when free space was last assessed, and the change in bytes that triggers a reassessment. */
  #assessed = { size: 0, change: 0 };
  /** Since when this member's disk has been too slow for the writes; Infinity if it keeps up. */
  #slowSinceMs = Infinity;
  #handOverAtMs = 0;
  /** When writes began to wait, or the work that they wait for last made progress; Infinity if writes are not held. */
  #progressMs = Infinity;
  #seen = { compactRevision: 0, storedSize: 0, walBacklogSize: 0 };
  #allowanceSize = ALLOWANCE_SIZE;
  /**
   * The newest revision, if it is compacted but still has tombstones while no quorum has space. See
   * `#finishCompaction`.
   */
  #stuckRevision: number | undefined;
  /** The last log index when an append was dropped for lack of space. The member is behind until its log grows. */
  #droppedAtIndex = -1;
  /** After a snapshot did not fit, the disk counts as exhausted until `untilMs`, and as needing `neededSize` bytes. */
  #refusedSnapshot = { untilMs: -Infinity, neededSize: 0 };
  /**
   * Bytes of missed committed entries that an exhausted member may still accept. It is Infinity if none were missed. A
   * member that has just started assumes that it has missed some.
   */
  #catchUpSize: number;
  #waiters: { readonly call: Call; readonly cost: number; readonly resume: (outage?: Impairment) => void }[] = [];
  /** Calls for which no compaction can make space in the quota. */
  readonly #futile = new WeakSet<Call>();

  constructor(common: Common, links: CapacityLinks) {
    const parts = this.#parts = { ...common, ...links };
    this.backlog = new Backlog(parts);
    this.#catchUpSize = CATCH_UP_SHARE * links.walUnusedSize();
    const sizes = { file: links.ledger(), memory: this.#memorySizes() };
    this.#view = { ...INITIAL_STATE, sizes, refusal: undefined, isFallingBehind: false };
    const own = () => {
      const { file, memory } = this.#view.sizes;
      return { isShort: isShort(this.#view), isTight: isTight(diskUse(file)) || isTight(memoryUse(memory)) };
    };
    const peers = this.peers = new PeerCapacity({ ...parts, own });
    this.#reclaimer = common.options.quotaAutoCompaction
      ? new Reclaimer({ ...parts, peers, needs: () => this.#needs(), onFutile: () => this.#onFutile() })
      : undefined;
  }

  /** The capacity state for status reports and metrics. It is at most a tick old. */
  get view(): CapacityView {
    return this.#view;
  }

  tick(nowMs: number): void {
    this.backlog.tick();
    this.#assess(nowMs);
    this.#considerHandingOver(nowMs);
  }

  /**
   * Assesses free space again if the MVCC store's size has changed enough, or if writes are waiting or being refused.
   * Call it whenever entries may have been applied: a burst of writes can fill a small limit between two ticks.
   */
  consider(nowMs: number): void {
    const change = Math.abs(this.#parts.keyspace.store.storedSize - this.#assessed.size);
    if (this.#waiters.length > 0 || this.#view.refusal !== undefined || change >= this.#assessed.change) {
      this.#assess(nowMs);
    }
  }

  // --- writes

  /**
   * Whether a write must be delayed with `wait` before it is checked against the space limits. `cost` is the estimated
   * number of bytes that it adds to the quota's usage.
   */
  mustWait(call: Call, cost: number): boolean {
    if (cost === 0 || !(this.isLimited || this.#lacksQuota(call, cost))) return false;
    return this.#parts.nowMs() - this.#progressMs < WAIT_MS;
  }

  /**
   * Calls `resume` when the write need not wait any more, unless the call has ended by then. If this member has begun
   * to turn its clients away, `resume` gets the reason, and must refuse the write.
   */
  wait(call: Call, cost: number, resume: (outage?: Impairment) => void): void {
    assert(cost > 0, "a write that only frees space never waits");
    this.#waiters.push({ call, cost, resume });
    this.#parts.wake();
  }

  /** Returns why a write is refused, if it is. A put admitted despite a shortage counts against ALLOWANCE_SIZE. */
  admitWrite(operation: number, body: Uint8Array): Refusal | undefined {
    const { refusal } = this.#view;
    if (refusal === undefined) return undefined;
    const growth = growthOf(operation, body);
    // Lease grants are admitted despite a full disk or backlog, since they add almost nothing to either.
    const isHarmless = growth === "lease" && (refusal === "disk_full" || refusal === "too_many_requests");
    const isOnWayBack = growth === "way_back" || this.#stuckRevision !== undefined;
    return growth === "none" || isHarmless || (isOnWayBack && this.#takeAllowance(body)) ? undefined : refusal;
  }

  #takeAllowance({ length }: Uint8Array): boolean {
    if (length > this.#allowanceSize) return false;
    this.#allowanceSize -= length;
    return true;
  }

  /** Predicts why puts would be refused, if at all, after `added` is written and `compactedSize` bytes are freed. */
  refusalAfter(added: Sizes, compactedSize: number): Refusal | undefined {
    const { sizes: { file, memory }, refusal } = this.#view;
    const growth = added.stored - compactedSize;
    const keptShare = 1 - compactedSize / Math.max(1, file.usedSize + added.stored);
    const state = assess(
      {
        ...file,
        pendingSize: file.pendingSize + added.stored,
        freshSize: file.freshSize + growth,
        usedSize: file.usedSize + growth,
      },
      { ...memory, unevictableSize: (memory.unevictableSize + added.memory) * keptShare },
      this.#view,
    );
    // The peers' space cannot be predicted, so a current refusal for their lack of space is assumed to last.
    return isShort(state) ? causeOf(state) : refusal === "no_quorum_space" ? refusal : undefined;
  }

  get isLimited(): boolean {
    return this.#view.refusal !== undefined || this.backlog.isFull;
  }

  /** Whether a forwarded proposal may go to Raft now. Otherwise it has to wait. */
  admitProposal(entry: Entry): boolean {
    if (this.backlog.isWalFull) return false;
    if (!this.isLimited || growthOfEntry(entry) !== "values") return true;
    return this.#stuckRevision !== undefined && this.#takeAllowance(entry.data);
  }

  /**
   * Decides whether this member accepts a Raft append message, and returns false if it must be dropped. If it is
   * dropped for lack of space, the member falls behind the leader.
   */
  admitAppend(message: Message): boolean {
    // Appends without entries are dropped too. Raft would reject them, and each rejection brings the entries again.
    if (this.backlog.isWalFull) return false;
    const hasBacklog = this.backlog.lacksSpaceFor(message);
    if (!isExhausted(this.#view) && !hasBacklog) return true;
    if (!message.entries.some((entry) => growthOfEntry(entry) === "values")) return true;
    if (hasBacklog) return false;
    if (this.peers.hasQuorumSpace) {
      this.#catchUpSize = this.#view.memory === Level.EXHAUSTED ? 0 : CATCH_UP_SHARE * this.#parts.walUnusedSize();
    } else if (this.#takeCatchUpSpace(message)) return true;
    this.#droppedAtIndex = this.#parts.raft.log.lastIndex;
    return false;
  }

  /**
   * Whether an exhausted member accepts an append while no quorum has space. It accepts uncommitted entries, or the
   * deletes after them could never commit. It accepts missed committed entries as far as they fit in the preallocated
   * WAL, because even with equal disks, one member always fills up first and misses entries that the others commit.
   */
  #takeCatchUpSpace({ entries, index, commit }: Message): boolean {
    // Pass on an append that would leave a gap in the log. Raft rejects it, so it takes no space, and it does not show
    // which entries this member has missed.
    if (index > this.#parts.raft.log.lastIndex) return true;
    if (commit <= index) this.#catchUpSize = Infinity;
    for (const { data } of entries) this.#catchUpSize -= data.length + ENTRY_OVERHEAD_SIZE;
    return this.#catchUpSize >= 0;
  }

  onSnapshotRefused(index: number, missingSize: number): void {
    const { raft: { log: { lastIndex } }, nowMs, ledger } = this.#parts;
    if (index <= lastIndex) return;
    this.#droppedAtIndex = lastIndex;
    this.#refusedSnapshot = { untilMs: nowMs() + SNAPSHOT_PATIENCE_MS, neededSize: ledger().capacity + missingSize };
  }

  // --- measuring and acting

  #assess(nowMs: number): void {
    const { log, raft, impairments, keyspace: { quota }, ledger } = this.#parts;
    const before = this.#view;
    const file = ledger();
    const { untilMs, neededSize } = this.#refusedSnapshot;
    this.backlog.awaitsRewrite = planOf(file).holdsPuts;
    const lacksSnapshot = nowMs < untilMs && this.#droppedAtIndex === raft.log.lastIndex;
    // After a refused snapshot, the next file that needs space is that snapshot rather than a rewrite.
    const sizes = {
      file: lacksSnapshot ? { ...file, freshSize: neededSize - file.size } : file,
      memory: this.#memorySizes(),
    };
    const isExact = quota.measure();
    const state = assess(sizes.file, sizes.memory, before, { isInflated: !isExact, lacksSnapshot });
    if (!isExhausted(state)) {
      this.#droppedAtIndex = -1;
      this.#catchUpSize = Infinity;
    }
    this.#view = { ...before, ...state, sizes };
    this.peers.tick(nowMs);
    const shortage = this.#shortage();
    const isSpared = isShort(state) && this.peers.canQuorumServe;
    // If only this member's clients write, it refuses their puts, and so is never sent one that it would have to drop.
    const isFallingBehind = this.#droppedAtIndex === raft.log.lastIndex ||
      (isSpared && shortage !== undefined && raft.role !== "leader");
    this.#noteProgress(nowMs, shortage !== undefined);
    const isStalled = this.backlog.isFull && nowMs - this.#progressMs >= WAIT_MS;
    this.#view = { ...this.#view, isFallingBehind, refusal: shortage ?? (isStalled ? "too_many_requests" : undefined) };
    assert(!isFallingBehind || shortage !== undefined, "a member that drops appends says so");
    logChanges(log, before, this.#view);
    impairments.set("FALLING_BEHIND", isFallingBehind);
    impairments.set("MEMBER_FULL", isSpared && !isFallingBehind);
    const sizeMin = Math.min(quota.limit, sizes.memory.limit, sizes.file.capacity);
    this.#assessed = { size: this.#parts.keyspace.store.storedSize, change: ASSESS_SHARE * sizeMin };
    this.#finishCompaction();
    this.#resume();
    if (isExact && !this.#parts.replica.isBroken) this.#reclaimer?.consider(nowMs, this.#awaitedCost > 0);
  }

  #memorySizes(): MemorySizes {
    const { options, keyspace: { store, lessor } } = this.#parts;
    const unevictableSize = store.unevictableSize + (options.keepsOldValues === true ? store.unwrittenSize : 0) +
      lessor.leaseCount * LEASE_MEMORY_SIZE + lessor.attachedCount * ATTACHMENT_MEMORY_SIZE;
    return { limit: memoryLimitOf(options), unevictableSize, tombstonesSize: store.tombstonesSize };
  }

  /**
   * Returns the reason to refuse puts, if any. An exhausted member refuses even if a quorum has space, since it could
   * not apply them and would never respond.
   */
  #shortage(): Refusal | undefined {
    if (!isExhausted(this.#view) && this.peers.hasQuorumSpace) return undefined;
    return isShort(this.#view) ? causeOf(this.#view) : "no_quorum_space";
  }

  #noteProgress(nowMs: number, hasShortage: boolean): void {
    const { keyspace: { store }, writtenMs } = this.#parts;
    const seen = this.#seen;
    const { compactRevision, storedSize } = store;
    const { walBacklogSize } = this.#seen = {
      compactRevision,
      storedSize,
      walBacklogSize: this.#parts.walBacklogSize(),
    };
    if (compactRevision !== seen.compactRevision || !this.isLimited) this.#allowanceSize = ALLOWANCE_SIZE;
    if (!hasShortage && !this.backlog.isFull && this.#waiters.length === 0) return void (this.#progressMs = Infinity);
    const hasCompacted = compactRevision !== seen.compactRevision || storedSize < seen.storedSize;
    // A checkpoint's writes count as progress if a running compaction may be waiting for them or, when space is not
    // short, if they drain a backlog of values.
    const helps = hasShortage ? store.isCompacting : this.backlog.hasManyValues;
    const hasDrained = !hasShortage && this.backlog.isWalFull && walBacklogSize < seen.walBacklogSize;
    this.#progressMs = Math.max(
      hasCompacted || hasDrained ? nowMs : Math.min(this.#progressMs, nowMs),
      helps ? writtenMs() : 0,
    );
    if (store.isCompacting && this.#waiters.length > 0) this.#parts.onAwaited();
  }

  /**
   * Frees the tombstones that a compaction has left while no quorum has space. As in etcd, a compaction keeps the
   * tombstones of its own revision. If that is the newest revision and puts are refused, no later compaction could free
   * them. So small writes are admitted until there is a new revision, which is then compacted too. If the new revision
   * is another delete, it may be a mistake, so compacting it is left to the operator.
   */
  #finishCompaction(): void {
    const { tasks, keyspace: { store } } = this.#parts;
    const { revision, compactRevision } = store;
    const wasStuck = this.#stuckRevision === compactRevision;
    const next = compactRevision + 1;
    this.#stuckRevision = undefined;
    // Admit no such write while there is a backlog: followers would drop the put, and every delete behind it.
    if (this.peers.hasQuorumSpace || this.backlog.isFull) return;
    if (revision === compactRevision && hasTombstones(store, revision)) this.#stuckRevision = revision;
    if (!wasStuck || revision < next || hasTombstones(store, next)) return;
    const fields = { "reason": "the last compaction kept the tombstones of its own revision" };
    const propose = (): void =>
      compact(this.#parts, "quota", next, fields, WAIT_MS, (isDone) => isDone || tasks.after(WAIT_MS, propose));
    propose();
  }

  #resume(): void {
    const { turnsAway, outage } = this.#parts.impairments;
    for (const waiter of this.#waiters.splice(0)) {
      if (waiter.call.isClosed) continue;
      if (!turnsAway && this.mustWait(waiter.call, waiter.cost)) this.#waiters.push(waiter);
      else waiter.resume(turnsAway ? outage : undefined);
    }
  }

  /** Quota bytes that a new write cannot use: those of writes in flight, and the part that tenants leave to root. */
  get #reservedSize(): number {
    const { keyspace: { quota }, proposals, tenantsCost } = this.#parts;
    const cost = tenantsCost();
    if (cost === undefined) return proposals.pendingSize;
    return Math.max(proposals.pendingSize, cost) + (1 - SHARE_END_RATIO) * quota.limit;
  }

  #lacksQuota(call: Call, cost: number): boolean {
    const { quota, alarms } = this.#parts.keyspace;
    if (this.#reclaimer === undefined || quota.limit === Infinity) return false;
    return !quota.hasRoomFor(cost + this.#reservedSize) && !this.#futile.has(call) &&
      !alarms.isRaised(AlarmType.NOSPACE);
  }

  /** The cost of the oldest write that waits for space in the quota; 0: none does. */
  get #awaitedCost(): number {
    const first = this.#waiters.at(0);
    return first !== undefined && this.#lacksQuota(first.call, first.cost) ? first.cost : 0;
  }

  #needs(): Need[] {
    const { keyspace: { store, quota, alarms }, tenantsCost } = this.#parts;
    const { file, memory } = this.#view.sizes;
    const cost = this.#awaitedCost;
    const isAwaited = cost > 0 || alarms.isRaised(AlarmType.NOSPACE);
    // Tombstones count here, so that the file stays within the quota, as etcd's members and alerts expect.
    const needs: Need[] = [
      { resource: "quota", ...quotaUse(quota.grossSize + cost, quota.limit, tenantsCost() !== undefined), isAwaited },
      { resource: "disk", ...diskUse(file), isAwaited: false },
      { resource: "memory", ...memoryUse(memory), isAwaited: false },
    ];
    return needs.filter(({ resource, limits }) =>
      limits[0] < Infinity && !(resource === "memory" && store.isCompacting)
    );
  }

  /** Ends the wait of writes that no compaction can help, once no write is in flight that might still free space. */
  #onFutile(): void {
    const awaitedCost = this.#awaitedCost;
    if (awaitedCost === 0 || this.#parts.proposals.pendingCount > 0) return;
    for (const { call, cost } of this.#waiters) if (cost >= awaitedCost) this.#futile.add(call);
    this.#parts.wake();
  }

  #considerHandingOver(nowMs: number): void {
    const { raft, memberId, impairments, options, diskPatienceTicks, isLeader, isActive, handOver } = this.#parts;
    this.#slowSinceMs = this.backlog.awaitsDisk ? Math.min(this.#slowSinceMs, nowMs) : Infinity;
    // A lagging WAL may have caused the backlog, and `DiskHandOver` has more patience with that.
    const patienceMs = impairments.has("DISK_LAGGING") ? diskPatienceTicks * options.tickMs : BACKLOG_PATIENCE_MS;
    const isSlow = nowMs - this.#slowSinceMs >= patienceMs;
    // A member with a lasting backlog keeps its backoff between leadership transfers even after it has stepped down,
    // since its successor may be just as slow.
    if (!isSlow && !(isShort(this.#view) && isLeader())) return this.#backoff.reset();
    if (!isLeader() || nowMs < this.#handOverAtMs || this.peers.isAsking) return;
    const able = raft.progress.members.filter(({ id, isLearner, state }) =>
      id !== memberId && !isLearner && state !== ProgressState.SNAPSHOT && isActive(id) &&
      this.peers.hasSpace(id) !== false
    );
    // A successor would begin a snapshot transfer again, and fill up too. That helps only if the others are a quorum.
    if (able.length < (this.#view.sizes.file.keptSize > 0 ? quorumOf(raft.confState.voters.length) : 1)) return;
    this.#handOverAtMs = nowMs + (isShort(this.#view) ? this.#backoff.next() : HAND_OVER_PAUSE_MS_MAX);
    handOver();
  }
}

function isShort({ disk, memory }: CapacityState): boolean {
  return Math.max(disk, memory) >= Level.FULL;
}

function isExhausted({ disk, memory }: CapacityState): boolean {
  return Math.max(disk, memory) === Level.EXHAUSTED;
}

function causeOf({ disk, memory }: CapacityState): Refusal {
  return disk >= memory ? "disk_full" : "memory_full";
}
