import type { Fence } from "../cluster/raft/mod.ts";

/**
 * Limits on the count, bytes and waiting time of forwarded proposals that are held during a leadership transfer.
 * Proposals beyond the limits are dropped, and their clients get a timeout, as with etcd.
 */
export const FORWARDED_HELD_MAX = 4096;
export const FORWARDED_HELD_SIZE_MAX = 64 * 1024 * 1024;
export const FORWARDED_HELD_MS_MAX = 5000;

/**
 * Proposals that other members have forwarded while this member cannot use them: it is transferring its leadership, has
 * lost its leader, or does not admit them. Raft would drop them silently, and their clients would wait until they time out,
 * as with etcd.
 *
 * Each is released at most once. A proposal with a `fence` is then appended only if this member still leads in the
 * fence's term, and its epoch is not outdated. A proposal without one comes from etcd, which does not propose it again,
 * so it goes to the next leader.
 */
export class LeaderlessQueue {
  #held: { readonly data: Uint8Array; readonly fence: Fence | undefined; readonly sinceMs: number }[] = [];
  #size = 0;

  /** Queues a proposal, or drops it if the queue is full. */
  hold(data: Uint8Array, fence: Fence | undefined, nowMs: number): void {
    this.#dropStale(nowMs);
    if (this.#held.length >= FORWARDED_HELD_MAX || this.#size >= FORWARDED_HELD_SIZE_MAX) return;
    this.#held.push({ data, fence, sinceMs: nowMs });
    this.#size += data.length;
  }

  /** Passes the held proposals to `propose` in order, and drops those that have waited too long. */
  release(nowMs: number, propose: (data: Uint8Array, fence: Fence | undefined) => void): void {
    const held = this.#held;
    if (held.length === 0) return;
    this.#held = [];
    this.#size = 0;
    for (const { data, fence, sinceMs } of held) if (nowMs - sinceMs < FORWARDED_HELD_MS_MAX) propose(data, fence);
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
