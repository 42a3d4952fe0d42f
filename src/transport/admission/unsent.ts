/**
 * Bytes that wait for the clients of streams over HTTP, who may pause for as long as they like. They take what the pools leave
 * of the budget, and count against no call or watcher, so a paused client keeps nothing from the others.
 *
 * Nothing waits for this space: only a write shows whether a socket takes its bytes, so a wait before the write would put
 * clients that read behind those that do not. When the space is exceeded, holders are ended: guests before users, then the stalled
 * ones before the others, and in each group those that have held most for longest.
 */
import { Amount, type Tally } from "../../base/tally.ts";
import { chargedOf, type ClientAccount } from "./client_account.ts";
import { STALL_MS, TALLY_UNIT_SIZE } from "./limits.ts";

/** The part of a limit that is open to unsent bytes however much else is held, and the most that they get of the budget. */
const LEAST_FRACTION = 1 / 16, MOST_FRACTION = 1 / 2;
/** The part of an exceeded space that is freed, so that the holders are not sorted for each write. */
const FREED_FRACTION = 1 / 16;
/** A thread can end only its own holders. With less than this part of the space, it leaves that to the other threads. */
const THREAD_FRACTION = 1 / 8;
/** The fixed cell of a tally, behind those of the queues. */
const UNSENT_CELL = 9;

/** What one stream or connection keeps for its client. */
export interface Unsent {
  /** Counts memory until `end`. All holders of one `owner`, such as the buffer of a shared encoding, count it once. */
  keep(owner: object, size: number): void;
  /** The client has read some of it. */
  noteProgress(): void;
  end(): undefined;
}

interface Pools {
  readonly limit: number;
  readonly pooledSize: number;
  readonly limits: { readonly clientBytesMax: number };
}

interface Item {
  readonly owner: object;
  readonly size: number;
  /** That of its first holder. */
  readonly client: ClientAccount;
  holderCount: number;
}

interface Holder {
  readonly client: ClientAccount;
  readonly items: Item[];
  readonly onStall: () => void;
  /** The pool's step at which it began, or last made progress. */
  step: number;
  /** The pool's time at that step. */
  movedMs: number;
}

export class UnsentPool {
  readonly size: Amount;
  readonly #pools: Pools;
  readonly #items = new Map<object, Item>();
  readonly #holders = new Set<Holder>();
  /** A logical clock, which orders holders even within a burst. */
  #step = 0;
  /** The time that `trim` was last given. */
  #nowMs = 0;
  #isTrimDue = false;

  constructor(pools: Pools, tally: Tally | undefined) {
    this.#pools = pools;
    this.size = new Amount(tally, UNSENT_CELL, TALLY_UNIT_SIZE);
  }

  /** `onStall` has to drop what is held, and end the stream or connection. It is never called from within `keep`. */
  hold(client: ClientAccount, onStall: () => void): Unsent {
    const holder: Holder = { client, items: [], onStall, step: ++this.#step, movedMs: this.#nowMs };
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

  /** Ends holders if the space is exceeded. To be called about once a second, since the pools and other threads also take space. */
  trim(nowMs: number = this.#nowMs): void {
    this.#nowMs = nowMs;
    this.#isTrimDue = false;
    // One item may exceed the space, since a watcher must get a revision of any size.
    let overdraft = 0;
    for (const { size } of this.#items.values()) overdraft = Math.max(overdraft, size);
    const excess = [...this.#holders].filter(({ client }) => this.#isExceeded(client, 1, overdraft))
      .map((holder) => ({
        holder,
        isGuest: holder.client.isOfGuests,
        isStalled: nowMs - holder.movedMs >= STALL_MS,
        cost: partOf(holder) * (this.#step - holder.step),
      }));
    excess.sort((a, b) =>
      Number(b.isGuest) - Number(a.isGuest) || Number(b.isStalled) - Number(a.isStalled) || b.cost - a.cost
    );
    for (const { holder } of excess) {
      if (!this.#holders.has(holder) || !this.#isExceeded(holder.client, 1 - FREED_FRACTION, overdraft)) continue;
      this.#end(holder);
      holder.onStall();
    }
  }

  /** Whether all clients, or this one, hold more than `fraction` of their space and `overdraft`. */
  #isExceeded(client: ClientAccount, fraction: number, overdraft: number): boolean {
    const { limit, pooledSize, limits } = this.#pools;
    const space = Math.min(spaceWithin(limit, pooledSize), MOST_FRACTION * limit);
    return exceeds(this.size, fraction * space + overdraft) ||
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
    client.unsent.add(size);
  }
}

function spaceWithin(limit: number, used: number): number {
  return Math.max(limit - used, LEAST_FRACTION * limit);
}

function exceeds(amount: Amount, space: number): boolean {
  return amount.used > space && amount.own > THREAD_FRACTION * space;
}

/** Its part of what it holds with others. */
function partOf({ items }: Holder): number {
  return items.reduce((sum, { size, holderCount }) => sum + size / Math.max(1, holderCount), 0);
}
