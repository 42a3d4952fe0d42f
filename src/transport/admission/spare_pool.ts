/**
 * Counts bytes that are in memory before anything can decide to admit them. There are two such pools:
 *
 * - "unsent": output for the clients of streams over HTTP, who may pause for as long as they like. Only a write shows
 *   whether a socket takes its bytes, so a wait before the write would put clients that read behind those that do not.
 * - "unread": input that waits for memory, for its client's turn, or for the rest of a head or frame. The runtime reads
 *   up to 512 KiB from a socket before the socket can be paused.
 *
 * These bytes take what the other pools leave of the budget. They count against no call or watcher, and nothing waits
 * for their space. When the space is exceeded, the streams or connections that hold these bytes (the holders) are
 * evicted. They are ordered first by the kind of client (see `#rankOf`), then stalled before active, and then by their
 * bytes multiplied by how long they have made no progress.
 */
import { Amount, type Tally } from "../../base/tally.ts";
import { chargedOf, type ClientAccount } from "./client_account.ts";
import { TALLY_UNIT_SIZE } from "./limits.ts";
import { STALL_MS } from "./stall.ts";

/**
 * A pool may use at least LEAST_FRACTION of the memory budget, however much the other pools hold, and at most
 * MOST_FRACTION of it. One client's unsent output likewise gets at least LEAST_FRACTION of the per-client memory limit.
 */
const LEAST_FRACTION = 1 / 16;
const MOST_FRACTION = 1 / 2;
/** Eviction frees this fraction of the pool's space, so that the holders need not be sorted again for each write. */
const FREED_FRACTION = 1 / 16;
/**
 * A thread can evict only its own holders. If they hold less than this fraction of the pool's limit, the thread leaves
 * eviction to the other threads.
 */
const THREAD_FRACTION = 1 / 8;

/** The memory that one stream or connection holds in a `SparePool`. */
export interface Holding {
  /**
   * Charges `size` bytes to the pool until `end` is called. `owner` identifies the memory, such as the buffer of a
   * shared encoding, so that it counts once however many streams hold it.
   */
  keep(owner: object, size: number): void;
  /** Records that the client has read some of the held bytes. */
  noteProgress(): void;
  end(): undefined;
}

interface Pools {
  readonly limit: number;
  readonly pooledSize: number;
  readonly unsent: SparePool;
  readonly limits: { readonly clientBytesMax: number };
}

interface Item {
  readonly owner: object;
  readonly size: number;
  /** The account that is charged for the item, which is that of its first holder. */
  readonly client: ClientAccount;
  holderCount: number;
}

interface Holder {
  readonly client: ClientAccount;
  readonly items: Item[];
  readonly onEvict: () => void;
  /** The pool's logical clock when the holder was created or last made progress. */
  step: number;
  /** The pool's `#nowMs` when the holder was created or last made progress. */
  movedMs: number;
}

export class SparePool {
  readonly size: Amount;
  readonly #kind: "unsent" | "unread";
  readonly #pools: Pools;
  readonly #items = new Map<object, Item>();
  readonly #holders = new Set<Holder>();
  /** A logical clock that orders the holders of memory by their last progress, even within one burst of activity. */
  #step = 0;
  /** The time that `trim` was last given. */
  #nowMs = 0;
  #isTrimDue = false;

  constructor(kind: "unsent" | "unread", pools: Pools, tally: Tally) {
    this.#kind = kind;
    this.#pools = pools;
    this.size = new Amount(tally, kind, TALLY_UNIT_SIZE);
  }

  /**
   * Registers a stream or connection of `client`, and returns the handle through which it charges memory to this pool.
   * If the pool evicts it, `onEvict` has to drop that memory and end the stream or connection. `onEvict` is never
   * called from within `Holding.keep`.
   */
  hold(client: ClientAccount, onEvict: () => void): Holding {
    const holder: Holder = { client, items: [], onEvict, step: ++this.#step, movedMs: this.#nowMs };
    this.#holders.add(holder);
    return {
      keep: (owner, size) => this.#keep(holder, owner, size),
      noteProgress: () => {
        holder.step = ++this.#step;
        holder.movedMs = this.#nowMs;
      },
      end: () => this.#end(holder),
    };
  }

  /**
   * Evicts holders if the pool is over its limit. Call it about once a second, since other pools and threads also take
   * space.
   */
  trim(nowMs: number = this.#nowMs): void {
    this.#nowMs = nowMs;
    this.#isTrimDue = false;
    // The pool may exceed its limit by the size of its largest item, since a watcher must get a revision of any size.
    let overdraft = 0;
    for (const { size } of this.#items.values()) overdraft = Math.max(overdraft, size);
    const excess = [...this.#holders].filter(({ client }) => this.#isExceeded(client, 1, overdraft))
      .map((holder) => ({
        holder,
        rank: this.#rankOf(holder.client),
        isStalled: nowMs - holder.movedMs >= STALL_MS,
        cost: partOf(holder) * (this.#step - holder.step),
      }));
    excess.sort((a, b) => b.rank - a.rank || Number(b.isStalled) - Number(a.isStalled) || b.cost - a.cost);
    for (const { holder } of excess) {
      if (!this.#holders.has(holder) || !this.#isExceeded(holder.client, 1 - FREED_FRACTION, overdraft)) continue;
      this.#end(holder);
      holder.onEvict();
    }
  }

  /**
   * Higher ranks are evicted first. A user's input is evicted after anonymous input, unless the user holds most of the
   * pool.
   */
  #rankOf(client: ClientAccount): number {
    if (this.#kind === "unsent") return Number(client.isOfGuests);
    return client.unread.used > this.size.used / 2 ? 2 : Number(!client.isOfUser);
  }

  /** Whether all clients together, or `client` alone, hold more than `fraction` of their space plus `overdraft`. */
  #isExceeded(client: ClientAccount, fraction: number, overdraft: number): boolean {
    const { limit, pooledSize, limits, unsent } = this.#pools;
    // Unsent output reduces the space for unread input, but not the reverse, so that uploads cannot end the streams of
    // paused watchers.
    const takenSize = pooledSize + (this.#kind === "unread" ? unsent.size.used : 0);
    const space = Math.min(spaceWithin(limit, takenSize), MOST_FRACTION * limit);
    if (exceeds(this.size, fraction * space + overdraft)) return true;
    // The per-client memory limit applies only to output. Input may be unread because its client has reached that
    // limit, and such requests must wait instead of being evicted.
    return this.#kind === "unsent" &&
      exceeds(client.unsent, fraction * spaceWithin(limits.clientBytesMax, chargedOf(client)) + overdraft);
  }

  #keep(holder: Holder, owner: object, size: number): void {
    if (!this.#holders.has(holder)) return;
    let item = this.#items.get(owner);
    if (item === undefined) {
      this.#items.set(owner, item = { owner, size, client: holder.client, holderCount: 0 });
      this.#count(item, size);
    }
    item.holderCount++;
    holder.items.push(item);
    if (this.#isTrimDue || !this.#isExceeded(holder.client, 1, size)) return;
    this.#isTrimDue = true;
    void Promise.resolve().then(() => this.trim());
  }

  #end(holder: Holder): undefined {
    if (!this.#holders.delete(holder)) return;
    for (const item of holder.items) {
      if (--item.holderCount > 0) continue;
      this.#items.delete(item.owner);
      this.#count(item, -item.size);
    }
  }

  #count({ client }: Item, size: number): void {
    this.size.add(size);
    client[this.#kind].add(size);
  }
}

function spaceWithin(limit: number, used: number): number {
  return Math.max(limit - used, LEAST_FRACTION * limit);
}

function exceeds(amount: Amount, space: number): boolean {
  return amount.used > space && amount.own > THREAD_FRACTION * space;
}

/** Returns a holder's bytes, with each shared item divided equally among its holders. */
function partOf({ items }: Holder): number {
  return items.reduce((sum, { size, holderCount }) => sum + size / Math.max(1, holderCount), 0);
}
