/**
 * Members fetch the changes of each other's token tables. The request is a Cursor in JSON, and the response a page
 * (frozen).
 *
 * Each row carries its token's remaining TTL, which the receiver counts from the start of its request. So the members'
 * wall clocks need not agree, and passing a row from member to member never extends the token's life.
 */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { type Incarnation, quorumOf, votersOf } from "../../cluster/membership/mod.ts";
import type { Common } from "../common/mod.ts";
import { decodePage, encodePage } from "./page.ts";
import type { TokenTable } from "./table.ts";

/**
 * Where to continue in a peer's table. Positions are reset when the peer restarts, so `startedMs` identifies the
 * process to which `position` applies.
 */
interface Cursor {
  readonly startedMs: number;
  readonly position: number;
}

const WHOLE_TABLE: Cursor = { startedMs: 0, position: 0 };
const RESPONSE_FIELDS = ["startedMs", "position", "endPosition", "lastIndex"] as const;

interface Peer {
  cursor: Cursor;
  fetching: Promise<void> | undefined;
  /** The start time of the last fetch that has ended, successfully or not. */
  askedMs: number;
  /** The start time of the last successful fetch. */
  heardMs: number;
  /** The peer's last log index at `heardMs`; Infinity if it runs etcd. */
  lastIndex: number;
  /** The index of the last logout that the peer has applied. */
  logoutIndex: number;
}

export interface TokenExchangeParts extends Pick<Common, "tasks" | "memberId" | "membership" | "raft"> {
  readonly table: TokenTable;
  readonly history: () => Incarnation;
  /** The peer is connected, and its log is not known to differ from this member's. */
  readonly replicatesWith: (id: bigint) => boolean;
  readonly ask: (to: bigint, request: Uint8Array) => Promise<Uint8Array | "other_program" | undefined>;
  readonly onFetched: (beganMs: number) => void;
}

export class TokenExchange {
  readonly #parts: TokenExchangeParts;
  readonly #startedMs: number;
  readonly #peers = new Map<bigint, Peer>();

  constructor(parts: TokenExchangeParts) {
    this.#parts = parts;
    this.#startedMs = parts.tasks.wallMs();
  }

  /** A peer is known to run etcd. */
  get hasOtherProgram(): boolean {
    return this.#peers.values().some(({ lastIndex }) => lastIndex === Infinity);
  }

  /** Responds to a peer's request for tokens with one encoded page of the token table, from the peer's cursor on. */
  respond(request: Uint8Array): Uint8Array {
    const { table, raft, history } = this.#parts;
    const { startedMs, position } = parseObject(utf8Text(request)) ?? {};
    const continues = startedMs === this.#startedMs && Number.isSafeInteger(position);
    const { rows, ttlMs, logoutIndex, next } = table.read(continues ? position as number : 0);
    return encodePage<typeof RESPONSE_FIELDS[number]>(history(), {
      startedMs: this.#startedMs,
      position: next,
      endPosition: table.endPosition,
      lastIndex: raft.log.lastIndex,
      ttlMs,
      logoutIndex,
      rows,
    });
  }

  /**
   * Fetches the changes to each peer's token table. A peer with a fetch in progress is not asked again, so an
   * unresponsive peer delays no other.
   */
  async fetchChanges(): Promise<void> {
    const { membership, memberId } = this.#parts;
    for (const id of this.#peers.keys()) if (membership.get(id) === undefined) this.#peers.delete(id);
    await Promise.all(
      membership.list().filter(({ id }) => id !== memberId).map(({ id }) => {
        const peer = this.#peers.get(id) ??
          {
            cursor: WHOLE_TABLE,
            fetching: undefined,
            askedMs: -Infinity,
            heardMs: -Infinity,
            lastIndex: 0,
            logoutIndex: 0,
          };
        this.#peers.set(id, peer);
        return peer.fetching ??= this.#fetch(id, peer);
      }),
    );
  }

  /**
   * Fetches the peers' whole tables. That also updates the auth revision up to which each token is known to be valid.
   */
  fetchAll(): Promise<void> {
    this.#peers.clear();
    return this.fetchChanges();
  }

  /** Whether every peer has responded, or failed to respond, to a request that began at `sinceMs` or later. */
  hasAskedAll(sinceMs: number): boolean {
    for (const { askedMs } of this.#peers.values()) if (askedMs < sinceMs) return false;
    return true;
  }

  /** Whether every peer is known to have applied the logout at this index. */
  haveAllApplied(logoutIndex: number): boolean {
    return this.#peers.values().every((peer) => peer.logoutIndex >= logoutIndex);
  }

  /** Returns an upper bound on the commit index at `sinceMs`, or undefined unless a quorum has responded since. */
  quorumLastIndex(sinceMs: number): number | undefined {
    const { membership, memberId, raft } = this.#parts;
    const voters = votersOf(membership.list());
    const indexes = voters.flatMap(({ id }) => {
      if (id === memberId) return raft.log.lastIndex;
      const peer = this.#peers.get(id);
      return peer !== undefined && peer.heardMs >= sinceMs ? peer.lastIndex : [];
    });
    return indexes.length >= quorumOf(voters.length) ? Math.max(...indexes) : undefined;
  }

  async #fetch(id: bigint, peer: Peer): Promise<void> {
    const beganMs = this.#parts.tasks.monotonicMs();
    const lastIndex = await this.#fetchPages(id, peer);
    peer.fetching = undefined;
    peer.askedMs = beganMs;
    if (lastIndex !== undefined) {
      peer.heardMs = beganMs;
      peer.lastIndex = lastIndex;
    }
    this.#parts.onFetched(beganMs);
  }

  /**
   * Fetches a peer's token changes page by page, and merges them into the local table. Returns the peer's last log
   * index, Infinity if it runs etcd, or undefined if the fetch has failed.
   */
  async #fetchPages(id: bigint, peer: Peer): Promise<number | undefined> {
    const { tasks, table, history, replicatesWith, ask } = this.#parts;
    while (!tasks.isStopped && this.#peers.get(id) === peer && replicatesWith(id)) {
      const askedMs = tasks.monotonicMs();
      const response = await ask(id, utf8(JSON.stringify(peer.cursor)));
      if (response === "other_program") return Infinity;
      const page = response && decodePage(history(), response, RESPONSE_FIELDS);
      if (page === undefined || !replicatesWith(id)) break;
      table.merge(page, askedMs);
      peer.logoutIndex = page.logoutIndex ?? 0;
      peer.cursor = { startedMs: page.startedMs, position: page.position };
      if (page.position >= page.endPosition) return page.lastIndex;
    }
    return undefined;
  }
}
