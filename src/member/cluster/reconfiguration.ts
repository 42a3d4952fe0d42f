/** Changes of the membership, from the request to the entry in the log, and the response once it is applied. */
import { create, toBinary } from "@bufbuild/protobuf";
import { type AppliedConfChange, readConfChange } from "../../state/apply/mod.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { FORWARDED_HELD_MS_MAX } from "../../replication/mod.ts";
import type { MemberError } from "../common/mod.ts";
import { WireError } from "../../base/varint.ts";
import { ConfChangeSchema, ConfChangeType } from "../../gen/raftpb/raft_pb.ts";
import type { Logger } from "../../io/log.ts";
import {
  bootstrapMemberId,
  ChangeType,
  type ClusterMember,
  idText,
  memberJson,
  type MembershipChange,
  MembershipError,
  promotionJson,
  type Sha1,
} from "../../cluster/membership/mod.ts";
import { EntryType, type Message, MessageType, NO_MEMBER, type Raft } from "../../cluster/raft/mod.ts";
import type { RequestId } from "../../transport/wire/mod.ts";
import {
  type LinkSurvey,
  ReconfigurationChecks,
  type ReconfigurationChecksParts,
  type ReconfigurationError,
} from "./reconfiguration_checks.ts";

/**
 * Maximum membership changes that wait for a response; more are rejected with "too many requests". It also limits the
 * queue of changes to propose: forwarded changes beyond it are dropped, and their clients time out.
 */
const MEMBERSHIP_CHANGES_MAX = 64;

/** Called exactly once: with the members after the change, or with the reason why it was not made. */
export type ReconfigurationSettle = (
  members: readonly ClusterMember[] | undefined,
  error: ReconfigurationError | MemberError | undefined,
) => void;

export interface ReconfigurationParts extends ReconfigurationChecksParts {
  readonly log: Logger;
  readonly raft: Pick<Raft, "role" | "leader" | "term" | "isChangePending" | "propose">;
  readonly sha1: Sha1;
  readonly nextId: () => RequestId;
  readonly wallMs: () => number;
  /** Settles once all entries committed so far are applied, or with false after a timeout. */
  readonly whenCaughtUp: (settle: (isCaughtUp: boolean) => void) => void;
  /** Calls back once the state is as new as every write acknowledged before, or when that cannot be confirmed. */
  readonly linearizableRead: (done: () => void) => void;
  /** Requests an iteration of the member's main loop. */
  readonly wake: () => void;
}

/** A change that a caller asked this member for, until it gets its response. */
interface Pending {
  readonly settle: ReconfigurationSettle;
  readonly sinceMs: number;
  /** Whether the change skips the quorum checks. See `admit`. */
  readonly isExempt: boolean;
}

/** A change that waits to be proposed. */
interface Queued {
  readonly requestId: bigint;
  readonly change: MembershipChange;
  /** The data of the conf change entry. */
  readonly data: Uint8Array;
  readonly sinceMs: number;
  /** Whether another member received the request, checked it and forwarded it. */
  readonly isForwarded: boolean;
  readonly survey?: LinkSurvey | undefined;
}

/**
 * Proposes membership changes one at a time, and checks each again at that moment, since the previous change may have
 * left too few healthy voters. A leader also checks forwarded changes: two members may be asked at once.
 */
export class Reconfiguration {
  readonly #parts: ReconfigurationParts;
  readonly #checks: ReconfigurationChecks;
  /** Pending changes by request id, the oldest first. */
  readonly #pending = new Map<bigint, Pending>();
  #queue: Queued[] = [];
  /** The last change that this member forwarded to a leader, and the term in which it did so. */
  #forwarded = { requestId: 0n, term: 0 };
  /** Monotonic milliseconds at which a change was last applied here. */
  #appliedMs = -Infinity;
  #isStopped = false;

  constructor(parts: ReconfigurationParts) {
    this.#parts = parts;
    this.#checks = new ReconfigurationChecks(parts);
  }

  /** Gives a new member an id, and proposes it. */
  add(peerUrls: readonly string[], isLearner: boolean, settle: ReconfigurationSettle): bigint {
    const { sha1, wallMs } = this.#parts;
    const id = bootstrapMemberId(peerUrls, String(Math.floor(wallMs() / 1000)), sha1);
    const member = { id, name: "", peerUrls: [...peerUrls].sort(), clientUrls: [], isLearner };
    const type = isLearner ? ChangeType.ADD_LEARNER_NODE : ChangeType.ADD_NODE;
    this.#request(type, id, utf8(memberJson(member)), settle);
    return id;
  }

  /**
   * Proposes a learner under an ID that the learner has chosen. The strict check is skipped: it would refuse while a
   * voter is down, which is when a replacement is needed, and a learner does not change the quorum.
   */
  admit(id: bigint, peerUrls: readonly string[], settle: ReconfigurationSettle): void {
    const context = utf8(memberJson({ id, name: "", peerUrls, clientUrls: [], isLearner: true }));
    this.#request(ChangeType.ADD_LEARNER_NODE, id, context, settle, true);
  }

  /** Promotes a learner. Fails with "not_leader" on any member but the leader. */
  promote(id: bigint, settle: ReconfigurationSettle): void {
    this.#parts.whenCaughtUp((isCaughtUp) => {
      if (!isCaughtUp) return settle(undefined, "timeout_applied_index");
      this.#request(ChangeType.ADD_NODE, id, utf8(promotionJson(id)), settle);
    });
  }

  update(id: bigint, peerUrls: readonly string[], settle: ReconfigurationSettle): void {
    const context = utf8(memberJson({ id, name: "", peerUrls, clientUrls: [], isLearner: false }));
    this.#request(ChangeType.UPDATE_NODE, id, context, settle);
  }

  remove(id: bigint, settle: ReconfigurationSettle): void {
    this.#request(ChangeType.REMOVE_NODE, id, EMPTY_BYTES, settle);
  }

  /**
   * Queues the membership changes in a forwarded proposal. Returns false if the message has none. If the queue is full,
   * they are dropped as if the network had lost them.
   */
  take({ type, entries }: Message): boolean {
    if (type !== MessageType.PROPOSAL || entries.every((entry) => entry.type === EntryType.NORMAL)) return false;
    const sinceMs = this.#parts.nowMs();
    this.#queue = this.#queue.filter((queued) => this.#isWanted(queued));
    for (const { type, data } of entries) {
      const queued = type === EntryType.CONF_CHANGE ? queuedOf(data, sinceMs, true) : undefined;
      if (queued !== undefined && this.#queue.length < MEMBERSHIP_CHANGES_MAX) this.#queue.push(queued);
    }
    return true;
  }

  /** Proposes the next queued change, unless one is in progress. Call it only while there is a leader. */
  propose(): void {
    const { raft } = this.#parts;
    while (this.#queue.length > 0 && !this.#isUnderWay) {
      const queued = this.#queue[0];
      if (this.#isWanted(queued)) {
        const error = this.#whyNot(queued);
        if (error !== undefined) this.#refuse(queued, error);
        else if (!raft.propose(queued.data, EntryType.CONF_CHANGE)) return;
        else if (raft.role !== "leader") this.#forwarded = { requestId: queued.requestId, term: raft.term };
      }
      this.#queue.shift();
    }
  }

  /** Responds to the caller of a change that was applied, or rejected at apply time. */
  onApplied({ type, memberId, requestId, error }: AppliedConfChange): void {
    const { log, membership, nowMs } = this.#parts;
    this.#appliedMs = nowMs();
    if (error !== undefined) return this.#settle(requestId, undefined, error);
    if (!this.#pending.has(requestId)) return;
    log.info("applied a configuration change through raft", {
      "local-member-id": idText(this.#parts.memberId),
      "raft-conf-change": ConfChangeType[type],
      "raft-conf-change-node-id": idText(memberId),
    });
    this.#settle(requestId, membership.list(), undefined);
  }

  /** Fails the changes that are older than `timeoutMs`. See PendingProposals.expire. */
  expire(nowMs: number, timeoutMs: number, error: (sinceMs: number) => MemberError): void {
    for (const [id, { sinceMs }] of this.#pending) {
      if (nowMs - sinceMs < timeoutMs) return;
      this.#settle(id, undefined, error(sinceMs));
    }
  }

  stop(): void {
    this.#isStopped = true;
    for (const id of [...this.#pending.keys()]) this.#settle(id, undefined, "stopped");
  }

  #request(type: number, nodeId: bigint, context: Uint8Array, settle: ReconfigurationSettle, isExempt = false): void {
    if (this.#isStopped) return settle(undefined, "stopped");
    if (this.#pending.size >= MEMBERSHIP_CHANGES_MAX) return settle(undefined, "too_many_requests");
    const { raft, nextId, nowMs, linearizableRead, wake } = this.#parts;
    const { member, sequence } = nextId();
    const id = (BigInt(member) << 48n) | BigInt(sequence);
    const confChange = create(ConfChangeSchema, { id, type: type as ConfChangeType, nodeId, context });
    const sinceMs = nowMs();
    this.#pending.set(id, { settle, sinceMs, isExempt });
    const queued = queuedOf(toBinary(ConfChangeSchema, confChange), sinceMs, false);
    if (queued === undefined) return this.#settle(id, undefined, "member_not_found");
    // A change that cannot be made is refused at once, also while there is no leader.
    const error = this.#whyNot(queued);
    if (error !== undefined) return this.#refuse(queued, error);
    const enqueue = (survey?: LinkSurvey): void => {
      if (this.#isStopped) return;
      this.#queue.push({ ...queued, survey });
      wake();
    };
    const add = (): void => {
      const surveying = this.#checks.surveyLinks(queued.change);
      if (surveying === undefined) enqueue();
      else void surveying.then(enqueue);
    };
    // The leader trusts this member's check, which may have used stale state. So a follower catches up first, and the
    // change is checked again when it is proposed.
    if (raft.role === "leader" || raft.leader === NO_MEMBER) add();
    else linearizableRead(add);
  }

  /**
   * Whether a proposed change has not been applied here yet. Raft allows one at a time, and silently drops others. A
   * change forwarded in an earlier term does not count, since it may have been lost.
   */
  get #isUnderWay(): boolean {
    const { raft } = this.#parts;
    const { requestId, term } = this.#forwarded;
    return raft.isChangePending || (term === raft.term && this.#pending.has(requestId));
  }

  /** Whether a caller still waits for the change. After a timeout, the caller may have requested a different one. */
  #isWanted({ requestId, sinceMs, isForwarded }: Queued): boolean {
    return isForwarded ? this.#parts.nowMs() - sinceMs < FORWARDED_HELD_MS_MAX : this.#pending.has(requestId);
  }

  #whyNot({ requestId, change, isForwarded, survey }: Queued): ReconfigurationError | undefined {
    const { raft, nowMs } = this.#parts;
    if (this.#pending.get(requestId)?.isExempt) return undefined;
    // The forwarding member has checked the change under its own flags. The leader checks again only shortly after
    // another change, which that member may have missed.
    const isJudged = isForwarded && (raft.role !== "leader" || nowMs() - this.#appliedMs >= FORWARDED_HELD_MS_MAX);
    return isJudged ? undefined : this.#checks.whyNot(change, survey);
  }

  #refuse({ requestId, change, isForwarded }: Queued, error: ReconfigurationError): void {
    // "not_leader" is not logged, because the promotion is then forwarded to the leader.
    if (error !== "not_leader") {
      const { log, memberId } = this.#parts;
      log.warn(`rejecting member ${nameOf(change)} request`, {
        "local-member-id": idText(memberId),
        "requested-member-id": idText(change.id),
        "forwarded": isForwarded,
        error,
      });
    }
    if (!isForwarded) this.#settle(requestId, undefined, error);
  }

  #settle(requestId: bigint, ...result: Parameters<ReconfigurationSettle>): void {
    const pending = this.#pending.get(requestId);
    this.#pending.delete(requestId);
    pending?.settle(...result);
  }
}

/** Parses the data of a conf change entry. Returns undefined if it is malformed or contradicts itself. */
function queuedOf(data: Uint8Array, sinceMs: number, isForwarded: boolean): Queued | undefined {
  try {
    return { ...readConfChange(data), data, sinceMs, isForwarded };
  } catch (error) {
    if (error instanceof WireError || error instanceof MembershipError) return undefined;
    throw error;
  }
}

function nameOf({ type, context }: MembershipChange): string {
  if (type === ChangeType.REMOVE_NODE) return "remove";
  if (type === ChangeType.UPDATE_NODE) return "update";
  return context?.isPromote ? "promote" : "add";
}
