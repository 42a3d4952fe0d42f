/**
 * Bytes that wait for the clients of streams over HTTP, who may pause for as long as they like. They take what the pools leave
 * of the budget, and count against no call or watcher, so a paused client keeps nothing from the others.
 *
 * Bytes are `moving` at first, and `paused` once a holder has made no progress for STALL_MS. While too many are moving, large
 * messages wait before they are written. While too many are paused, their holders are ended. Paused bytes never take the last
 * quarter of the space, so only a burst makes a message wait.
 */
import { Amount, type Tally } from "../../base/tally.ts";
import { type ClientAccount, sharedOf } from "./client_account.ts";
import { STALL_MS, TALLY_UNIT_SIZE } from "./limits.ts";

/** The part of a limit that is open to unsent bytes however much else is held, and the most that they get of the budget. */
const LEAST_FRACTION = 1 / 16, MOST_FRACTION = 1 / 2;
const PAUSED_FRACTION = 3 / 4;
/** For each byte that it holds, a client leaves so much for others. */
const LEFT_FRACTION = 1 / 8;
/** The fixed cells of a tally, behind those of the queues. */
const MOVING_CELL = 9, PAUSED_CELL = 10;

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
  state: "moving" | "paused";
  holderCount: number;
}

interface Holder {
  readonly client: ClientAccount;
  readonly items: Item[];
  readonly onStall: () => void;
  /** The time of the first review since its last progress. */
  sinceMs: number | undefined;
}

export class UnsentPool {
  readonly moving: Amount;
  readonly paused: Amount;
  readonly #pools: Pools;
  readonly #items = new Map<object, Item>();
  readonly #holders = new Set<Holder>();
  #room: PromiseWithResolvers<void> | undefined = undefined;

  constructor(pools: Pools, tally: Tally | undefined) {
    this.#pools = pools;
    this.moving = new Amount(tally, MOVING_CELL, TALLY_UNIT_SIZE);
    this.paused = new Amount(tally, PAUSED_CELL, TALLY_UNIT_SIZE);
  }

  /** `onStall` has to drop what is held, and end the stream or connection. */
  hold(client: ClientAccount, onStall: () => void): Unsent {
    const holder: Holder = { client, items: [], onStall, sinceMs: undefined };
    this.#holders.add(holder);
    return {
      keep: (owner, size) => this.#keep(holder, owner, size),
      noteProgress: () => holder.sinceMs = undefined,
      end: () => this.#end(holder),
    };
  }

  /** Whether a client's large messages have to wait, if moving bytes may take `fraction` of their space. */
  isFull(client: ClientAccount, fraction = 1): boolean {
    if (this.moving.used === 0) return false;
    const held = client.moving.used;
    return this.moving.used + LEFT_FRACTION * held > fraction * movingSpace(this.#space, this.paused) ||
      held > fraction * movingSpace(this.#spaceOf(client), client.paused);
  }

  /** Undefined unless `isFull`. Otherwise it resolves when that is worth asking again. */
  whenRoom(client: ClientAccount): Promise<void> | undefined {
    return this.isFull(client) ? (this.#room ??= Promise.withResolvers()).promise : undefined;
  }

  /** To be called about once a second. It ends the largest holders first, so that it ends few. */
  review(nowMs: number): void {
    const stalled = [...this.#holders].filter((holder) => nowMs - (holder.sinceMs ??= nowMs) >= STALL_MS);
    for (const { items } of stalled) {
      for (const item of items) {
        if (item.state === "paused") continue;
        this.#count(item, -item.size);
        item.state = "paused";
        this.#count(item, item.size);
      }
    }
    const excess = stalled.filter(({ client }) => this.#hasTooMuchPaused(client));
    for (const holder of excess.sort((a, b) => partOf(b) - partOf(a))) {
      if (!this.#holders.has(holder) || !this.#hasTooMuchPaused(holder.client)) continue;
      this.#end(holder);
      holder.onStall();
    }
    this.#wake();
  }

  get #space(): number {
    const { limit, pooledSize } = this.#pools;
    return Math.min(spaceWithin(limit, pooledSize), MOST_FRACTION * limit);
  }

  #spaceOf(client: ClientAccount): number {
    return spaceWithin(this.#pools.limits.clientBytesMax, sharedOf(client));
  }

  #hasTooMuchPaused(client: ClientAccount): boolean {
    const held = client.paused.used;
    return this.paused.used + LEFT_FRACTION * held > PAUSED_FRACTION * this.#space ||
      held > PAUSED_FRACTION * this.#spaceOf(client);
  }

  #keep(holder: Holder, owner: object, size: number): void {
    if (!this.#holders.has(holder)) return;
    let item = this.#items.get(owner);
    if (item === undefined) {
      this.#items.set(owner, item = { owner, size, client: holder.client, state: "moving", holderCount: 0 });
      this.#count(item, size);
    }
    item.holderCount++;
    holder.items.push(item);
  }

  #end(holder: Holder): undefined {
    if (!this.#holders.delete(holder)) return;
    for (const item of holder.items) {
      if (--item.holderCount > 0) continue;
      this.#items.delete(item.owner);
      this.#count(item, -item.size);
    }
    // All waiters wake, so there has to be space for many.
    if (this.#room !== undefined && !this.isFull(holder.client, 1 / 2)) this.#wake();
  }

  #count({ state, client }: Item, size: number): void {
    this[state].add(size);
    client[state].add(size);
  }

  #wake(): void {
    this.#room?.resolve();
    this.#room = undefined;
  }
}

function spaceWithin(limit: number, used: number): number {
  return Math.max(limit - used, LEAST_FRACTION * limit);
}

function movingSpace(space: number, paused: Amount): number {
  return Math.max(space - paused.used, (1 - PAUSED_FRACTION) * space);
}

/** Its part of what it holds with others. */
function partOf({ items }: Holder): number {
  return items.reduce((sum, { size, holderCount }) => sum + size / Math.max(1, holderCount), 0);
}
