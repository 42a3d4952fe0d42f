import { formatDuration } from "../../base/text/duration.ts";
import { RAFT_READS_MAX, type ReadState } from "../../cluster/raft/mod.ts";
import type { Logger } from "../../io/log.ts";
import type { RequestId } from "../../transport/wire/mod.ts";
import { NO_DEADLINE, type Patience } from "./caller.ts";
import type { MemberError } from "./member_error.ts";
import type { Statistics } from "./statistics.ts";

/** The callback of a linearizable read. It is called once, and may read the applied state if `error` is undefined. */
export type Read = (error: MemberError | undefined) => void;

export interface PendingReadsParts {
  readonly log: Logger;
  readonly statistics: Statistics;
  readonly nextId: () => RequestId;
  /** Sends a ReadIndex request with this context to the leader. The request may get lost. */
  readonly readIndex: (context: Uint8Array) => void;
}

/** A ReadIndex request without a response is repeated after this time (etcd's value). */
const RETRY_MS = 500;

interface Waiting {
  readonly read: Read;
  readonly sinceMs: number;
  readonly call: Patience;
  /** False if the caller only wants to know that a quorum has responded. */
  readonly needsState: boolean;
}

/** Reads that share one request to the leader. */
interface Round {
  readonly reads: Waiting[];
  /** The sequence numbers of this round's ReadIndex requests. A response to any of them confirms the round. */
  readonly asked: number[];
  askedMs: number;
  /** The leader that was asked. */
  leader: bigint;
}

/** Reads that may go ahead once this index is applied here. */
interface Confirmed {
  readonly index: number;
  readonly reads: Waiting[];
}

/**
 * Holds the linearizable reads that need a quorum's confirmation. All waiting reads share one ReadIndex request, called
 * a round, and the next round begins when that one is confirmed. A read never joins a round that has already begun, so
 * the confirmed index is never older than the read.
 */
export class PendingReads {
  readonly #parts: PendingReadsParts;
  /** Reads move from `#waiting` through `#round` to `#confirmed`. Each keeps the order of arrival. */
  #confirmed: Confirmed[] = [];
  #round: Round | undefined;
  #waiting: Waiting[] = [];
  #count = 0;

  constructor(parts: PendingReadsParts) {
    this.#parts = parts;
  }

  add(read: Read, nowMs: number, call: Patience = NO_DEADLINE): void {
    this.#add({ read, sinceMs: nowMs, call, needsState: true });
  }

  /** Like `add`, but `read` is called once the round is confirmed, however many entries are still to be applied. */
  addQuorumCheck(read: Read, nowMs: number): void {
    this.#add({ read, sinceMs: nowMs, call: NO_DEADLINE, needsState: false });
  }

  #add(waiting: Waiting): void {
    if (this.#count >= RAFT_READS_MAX) return waiting.read("too_many_requests");
    this.#count++;
    this.#waiting.push(waiting);
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  /**
   * Sends a ReadIndex request for the waiting reads if none is in flight, or resends one whose response is overdue. If
   * the leader has changed, the reads in flight join the new request. (etcd fails them with "leader changed".)
   */
  ask(nowMs: number, leader: bigint): void {
    if (this.#round !== undefined && this.#round.leader !== leader) {
      this.#waiting = this.#abandonRound().concat(this.#waiting);
    }
    if (this.#round === undefined) {
      if (this.#waiting.length === 0) return;
      this.#round = { reads: this.#waiting, asked: [], askedMs: nowMs, leader };
      this.#waiting = [];
    } else if (nowMs - this.#round.askedMs < RETRY_MS) return;
    else {
      this.#parts.log.warn("waiting for ReadIndex response took too long, retrying", {
        "sent-request-id": this.#round.asked.at(-1),
        "retry-timeout": formatDuration(RETRY_MS),
      });
    }
    this.#send(this.#round, nowMs);
  }

  /** Repeats the round's ReadIndex request with a new context, in case the leader was not ready for the first. */
  askAgain(nowMs: number): void {
    if (this.#round !== undefined) this.#send(this.#round, nowMs);
  }

  /** Handles a ReadIndex response. A late or duplicate response is only counted. */
  confirm({ context, index }: ReadState): void {
    const round = this.#round;
    if (round === undefined || !round.asked.includes(sequenceOf(context))) {
      this.#parts.statistics.slowReadIndexCount++;
      return;
    }
    this.#round = undefined;
    this.#confirmed.push({ index, reads: round.reads.filter(({ needsState }) => needsState) });
    this.#settle(round.reads.filter(({ needsState }) => !needsState), undefined);
  }

  /** Releases the confirmed reads whose read index is at most `appliedIndex`. */
  release(appliedIndex: number): void {
    while (this.#confirmed.length > 0 && this.#confirmed[0].index <= appliedIndex) {
      this.#settle(this.#confirmed.shift()!.reads, undefined);
    }
  }

  failAll(error: MemberError): void {
    const confirmed = this.#confirmed;
    const waiting = this.#abandonRound().concat(this.#waiting);
    this.#confirmed = [];
    this.#waiting = [];
    for (const { reads } of confirmed) this.#settle(reads, error);
    this.#settle(waiting, error);
  }

  /** Fails the reads that are older than `timeoutMs`, except those whose call `mayWait`. */
  expire(nowMs: number, timeoutMs: number, mayWait: (call: Patience) => boolean): void {
    if (this.#count === 0) return;
    for (const { reads } of this.#confirmed) this.#expireOf(reads, nowMs - timeoutMs, mayWait);
    if (this.#round !== undefined) {
      this.#expireOf(this.#round.reads, nowMs - timeoutMs, mayWait);
      if (this.#round.reads.length === 0) {
        this.#round = undefined;
        this.#parts.statistics.slowReadIndexCount++;
        this.#parts.log.warn("timed out waiting for read index response (local node might have slow network)", {
          "timeout": formatDuration(timeoutMs),
        });
      }
    }
    this.#expireOf(this.#waiting, nowMs - timeoutMs, mayWait);
  }

  #abandonRound(): Waiting[] {
    const round = this.#round;
    this.#round = undefined;
    if (round !== undefined) this.#parts.statistics.failedReadIndexCount++;
    return round?.reads ?? [];
  }

  #expireOf(reads: Waiting[], beforeMs: number, mayWait: (call: Patience) => boolean): void {
    if (reads.length === 0 || reads[0].sinceMs > beforeMs) return;
    const expired: Waiting[] = [];
    for (const waiting of reads.splice(0)) {
      (waiting.sinceMs > beforeMs || mayWait(waiting.call) ? reads : expired).push(waiting);
    }
    this.#settle(expired, "timeout");
  }

  #settle(reads: readonly Waiting[], error: MemberError | undefined): void {
    this.#count -= reads.length;
    for (const { read } of reads) read(error);
  }

  #send(round: Round, nowMs: number): void {
    const { nextId, readIndex } = this.#parts;
    const id = nextId();
    round.asked.push(id.sequence);
    round.askedMs = nowMs;
    readIndex(contextOf(id));
  }
}

/** Encodes a request ID as a ReadIndex context: 8 bytes, big-endian, as in etcd (frozen: the leader echoes them). */
function contextOf({ member, sequence }: RequestId): Uint8Array {
  const context = new Uint8Array(8);
  const view = new DataView(context.buffer);
  view.setUint16(0, member);
  view.setUint16(2, Math.floor(sequence / 2 ** 32));
  view.setUint32(4, sequence % 2 ** 32);
  return context;
}

/**
 * Returns a context's sequence number, or -1 for another format. The member bits need no check, because a response goes
 * only to the member that asked.
 */
function sequenceOf(context: Uint8Array): number {
  if (context.length !== 8) return -1;
  const view = new DataView(context.buffer, context.byteOffset);
  return view.getUint16(2) * 2 ** 32 + view.getUint32(4);
}
