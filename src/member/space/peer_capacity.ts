/**
 * Tracks which members have enough free disk space and memory. A full member reports to its peers, which respond with
 * their own state. Members with space send no reports of their own.
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { idFromText, idText, quorumOf } from "../../cluster/membership/mod.ts";
import type { Common } from "../common/mod.ts";

/** A full member repeats its report at this interval. A report expires after four intervals. */
const REPORT_INTERVAL_MS = 1000;

export interface CapacityReport {
  /** The member's disk or memory is full. */
  readonly isShort: boolean;
  /** The member needs compactions to stay within its disk or memory. */
  readonly isTight: boolean;
}

export interface PeerCapacityParts extends Pick<Common, "raft" | "membership" | "memberId" | "nowMs"> {
  readonly own: () => CapacityReport;
  readonly isActive: (id: bigint) => boolean;
  /** Sends a report, and resolves to the peer's, or to undefined if the peer does not respond. Never rejects. */
  readonly ask: (to: bigint, report: Uint8Array) => Promise<Uint8Array | "other_program" | undefined>;
}

export class PeerCapacity {
  readonly #parts: PeerCapacityParts;
  readonly #reports = new Map<bigint, CapacityReport & { readonly endMs: number }>();
  /** The peers whose last response was that they do not know the request. */
  readonly #otherPrograms = new Set<bigint>();
  #last = { isShort: false, atMs: -Infinity, done: Promise.resolve() };
  #isAsking = false;
  /** Reports continue until this time after a shortage, since the report of its end may be lost or reordered. */
  #reportsUntilMs = -Infinity;

  constructor(parts: PeerCapacityParts) {
    this.#parts = parts;
  }

  /** Whether this member has just become full, and no peer has responded yet. */
  get isAsking(): boolean {
    return this.#isAsking && this.#reports.size === 0;
  }

  tick(nowMs: number): void {
    for (const [id, { endMs }] of this.#reports) if (nowMs >= endMs) this.#reports.delete(id);
    if (this.#last.isShort || this.#parts.own().isShort) this.#reportsUntilMs = nowMs + 2 * REPORT_INTERVAL_MS;
    if (nowMs < this.#reportsUntilMs) void this.exchange();
  }

  /**
   * Sends this member's space report to all peers, and resolves when each has responded or failed. A recent exchange is
   * reused, unless this member has become, or ceased to be, short of space.
   */
  exchange(): Promise<void> {
    const { membership, memberId, own, ask, nowMs } = this.#parts;
    const { isShort } = own();
    if (isShort === this.#last.isShort && nowMs() < this.#last.atMs + REPORT_INTERVAL_MS) return this.#last.done;
    const others = membership.list().filter(({ id }) => id !== memberId);
    const asked = others.map(({ id }) =>
      ask(id, this.#encode()).then((response) => {
        if (response === "other_program") return void this.#otherPrograms.add(id);
        if (response !== undefined) this.#take(response);
      })
    );
    this.#isAsking = isShort && !this.#last.isShort;
    this.#last = { isShort, atMs: nowMs(), done: Promise.all(asked).then(() => void (this.#isAsking = false)) };
    return this.#last.done;
  }

  respond(report: Uint8Array): Uint8Array {
    this.#take(report);
    return this.#encode();
  }

  /** Whether a member has space, or undefined if it has not reported. */
  hasSpace(id: bigint): boolean | undefined {
    const report = id === this.#parts.memberId ? this.#parts.own() : this.#reports.get(id);
    return report && !report.isShort;
  }

  /**
   * Whether a quorum has space. A peer without a report counts as full if this member is full. If no voter is full, the
   * result is true even without a reachable quorum, which is left to Raft.
   */
  get hasQuorumSpace(): boolean {
    const { raft, own, isActive } = this.#parts;
    const { isShort } = own();
    if (!isShort && this.#reports.size === 0) return true;
    if (!raft.confState.voters.some((id) => this.hasSpace(id) === false)) return true;
    return this.#isQuorum((id) => this.hasSpace(id) ?? (!isShort && isActive(id)));
  }

  /** Whether a quorum can take puts. etcd cannot report, but counts while it runs: it exits when it is full. */
  get canQuorumServe(): boolean {
    return this.#isQuorum((id) => this.hasSpace(id) ?? (this.#otherPrograms.has(id) && this.#parts.isActive(id)));
  }

  /** Whether a quorum of members is known to need no compaction to free disk space or memory. */
  get isQuorumAtEase(): boolean {
    return this.#isQuorum((id) => this.#reports.get(id)?.isTight === false);
  }

  #isQuorum(counts: (id: bigint) => boolean): boolean {
    const { voters } = this.#parts.raft.confState;
    return voters.filter(counts).length >= quorumOf(voters.length);
  }

  #encode(): Uint8Array {
    return utf8(JSON.stringify({ id: idText(this.#parts.memberId), ...this.#parts.own() }));
  }

  #take(bytes: Uint8Array): void {
    const { membership, nowMs } = this.#parts;
    const { id: text, isShort, isTight } = parseObject(utf8Text(bytes)) ?? {};
    const id = typeof text === "string" ? idFromText(text) : undefined;
    if (id === undefined || membership.get(id) === undefined) return;
    this.#otherPrograms.delete(id);
    this.#reports.set(id, {
      isShort: isShort === true,
      isTight: isTight === true,
      endMs: nowMs() + 4 * REPORT_INTERVAL_MS,
    });
  }
}
