import { REVISION_MAX } from "../../base/limits.ts";
import { NO_MEMBER } from "../../cluster/raft/mod.ts";
import { encodeRaftRequest, encodeRequester } from "../../transport/wire/mod.ts";
import type { Leadership } from "../leadership/mod.ts";
import type { Capacity } from "../space/mod.ts";
import {
  type Common,
  isPatient,
  KEY_WRITES,
  OWN_SOURCE,
  type Patience,
  type Read,
  type Settle,
  type Source,
} from "../common/mod.ts";

/**
 * Committed entries that wait to be applied; with more, new proposals are rejected with "too many requests" (as etcd).
 */
const UNAPPLIED_ENTRIES_MAX = 5000;
/** Bytes of proposals that a member keeps outside its log; beyond it new ones are rejected with "too many requests". */
export const PROPOSALS_SIZE_MAX = 256 * 1024 * 1024;

export interface RequestsParts
  extends Pick<Common, "clock" | "raft" | "replica" | "proposals" | "reads" | "ids" | "timeoutMs" | "wake"> {
  readonly leadership: Leadership;
  readonly capacity: Capacity;
  readonly electionTimeoutMs: number;
  /** Queues a proposal that only a leader may make. The loop's next iteration drops it unless this member leads. */
  readonly addAsLeader: (data: Uint8Array) => void;
}

/** Writes and linearizable reads, of clients and of this member's own duties. */
export class Requests {
  readonly #parts: RequestsParts;
  /** When `expire` last checked for timeouts. */
  #expiredMs = Infinity;
  /** When the process resumed after a pause, for as long as its requests get extra time. */
  #resumedMs: number | undefined;
  /** The applied index, and the time at which `expire` first saw it. */
  #applied = { index: 0, sinceMs: 0 };

  constructor(parts: RequestsParts) {
    this.#parts = parts;
  }

  /**
   * Queues an operation for replication, and passes its outcome to `settle`. Refuses it at once if the member is
   * overloaded, or if space or revisions have run out.
   */
  readonly propose = (operation: number, body: Uint8Array, settle: Settle, source: Source = OWN_SOURCE): void => {
    const { raft, replica, proposals, capacity, wake } = this.#parts;
    if (replica.keyspace.store.revision >= REVISION_MAX && KEY_WRITES.includes(operation)) {
      return settle(undefined, "revisions_exhausted");
    }
    const refusal = capacity.admitWrite(operation, body);
    if (refusal !== undefined) return settle(undefined, refusal);
    // A leader counts only queued proposals against the limit, since appended ones share their memory with its log.
    const keptSize = raft.role === "leader" ? proposals.queuedSize : proposals.pendingSize;
    // Ignore unapplied entries just after the process was paused, since they are no sign of overload then.
    const isBehind = raft.commitIndex - replica.appliedIndex > UNAPPLIED_ENTRIES_MAX && this.#resumedMs === undefined;
    if (isBehind || keptSize > PROPOSALS_SIZE_MAX) return settle(undefined, "too_many_requests");
    proposals.add(operation, body, settle, source, raft.leader === NO_MEMBER ? 0 : raft.term);
    wake();
  };

  /** Proposes only if this member is the leader in the loop's next iteration. The proposal is never forwarded. */
  readonly proposeAsLeader = (operation: number, body: Uint8Array): void => {
    const { ids, replica, addAsLeader, wake } = this.#parts;
    addAsLeader(encodeRaftRequest(operation, body, ids.next(), encodeRequester(replica.keyspace.auth.ownRequester)));
    wake();
  };

  /** Whether a linearizable read can be served at once, without asking a quorum. */
  get canReadNow(): boolean {
    return this.#parts.leadership.canReadAlone;
  }

  /** Calls `read` once the applied state includes every write that was acknowledged before this call. */
  readonly linearizableRead = (read: Read, call?: Patience): void => {
    const { clock, leadership, reads, wake } = this.#parts;
    if (leadership.canReadAlone) return read(undefined);
    reads.add(read, clock.monotonicMs(), call);
    wake();
  };

  /** Asks a quorum whether this member still leads. Does not wait for entries to be applied. */
  readonly confirmLeadership = (settle: (isConfirmed: boolean) => void): void => {
    const { clock, leadership, reads, wake } = this.#parts;
    const confirm = leadership.beginConfirming();
    reads.addQuorumCheck((error) => settle(error === undefined && confirm()), clock.monotonicMs());
    wake();
  };

  /**
   * Fails the requests that have waited for the request timeout. The error lets the client try another member, since
   * this one may be partitioned or stalled, or the proposal may be lost. A call with a later deadline keeps waiting
   * only if that is likely to help: a read while the applied index advances, and a proposal while it may be among the
   * unapplied entries.
   */
  expire(nowMs: number): void {
    const { raft, replica: { appliedIndex }, proposals, reads, leadership, timeoutMs } = this.#parts;
    if (appliedIndex !== this.#applied.index) this.#applied = { index: appliedIndex, sinceMs: nowMs };
    if (this.#isRecovering(nowMs)) return;
    const hasLeader = raft.leader !== NO_MEMBER;
    const backlog = hasLeader ? { appliedIndex, lastIndex: raft.log.lastIndex } : undefined;
    proposals.expire(nowMs, timeoutMs, leadership.whyTimedOut, backlog);
    const isAdvancing = hasLeader && nowMs - this.#applied.sinceMs < timeoutMs;
    reads.expire(nowMs, timeoutMs, (call) => isAdvancing && isPatient(call));
  }

  /** Fails all requests at once, whatever their deadlines, so that their clients turn to other members. */
  expireAll(nowMs: number): void {
    const { proposals, reads } = this.#parts;
    this.#expiredMs = nowMs;
    proposals.expire(nowMs, 0, () => "timeout");
    reads.failAll("timeout");
  }

  /**
   * A process that was paused gets one election timeout to find the leader before its overdue calls fail. It gets up to
   * a request timeout while it applies entries, since catching up may take longer.
   */
  #isRecovering(nowMs: number): boolean {
    const { electionTimeoutMs, timeoutMs } = this.#parts;
    if (nowMs - this.#expiredMs > electionTimeoutMs) {
      const resumedMs = this.#resumedMs ??= nowMs;
      const progressMs = Math.max(resumedMs, this.#applied.sinceMs);
      if (nowMs < Math.min(progressMs + electionTimeoutMs, resumedMs + timeoutMs)) return true;
    }
    this.#expiredMs = nowMs;
    this.#resumedMs = undefined;
    return false;
  }

  stop(): void {
    this.#parts.proposals.stop();
    this.#parts.reads.failAll("stopped");
  }
}
