import { FORWARDED_HELD_MAX, FORWARDED_HELD_MS_MAX, FORWARDED_HELD_SIZE_MAX } from "../core/mod.ts";

interface Held {
  readonly data: Uint8Array;
  readonly sinceMs: number;
}

/**
 * Proposals that other members have passed on while this member has no leader to give them to: it is handing its
 * leadership over, or has lost its leader. Raft drops such a proposal silently, and its client would wait until it
 * times out, so it goes to the next leader instead. (etcd lets clients wait.) Each continues at most once, because a
 * proposal that is executed twice could do harm.
 */
export class LeaderlessQueue {
  #held: Held[] = [];
  #size = 0;

  /** Keeps a proposal, if there is space. */
  hold(data: Uint8Array, nowMs: number): void {
    this.#dropStale(nowMs);
    if (this.#held.length >= FORWARDED_HELD_MAX || this.#size >= FORWARDED_HELD_SIZE_MAX) return;
    this.#held.push({ data, sinceMs: nowMs });
    this.#size += data.length;
  }

  /** Hands out what is there, in its order; not what no caller waits for any more. */
  release(nowMs: number, propose: (data: Uint8Array) => void): void {
    const held = this.#held;
    if (held.length === 0) return;
    this.#held = [];
    this.#size = 0;
    for (const { data, sinceMs } of held) if (nowMs - sinceMs < FORWARDED_HELD_MS_MAX) propose(data);
  }

  /** Proposals that no caller waits for any more must not take the space of new ones. */
  #dropStale(nowMs: number): void {
    let count = 0;
    for (; count < this.#held.length && nowMs - this.#held[count].sinceMs >= FORWARDED_HELD_MS_MAX; count++) {
      this.#size -= this.#held[count].data.length;
    }
    if (count > 0) this.#held.splice(0, count);
  }
}
