import { markAsHandle } from "../base/handle.ts";
import { wrongType } from "./arguments.ts";
import type { Caller, CallOptions } from "./caller.ts";
import { Entry, INSPECT, type Inspect } from "./entry.ts";
import { cancellationOf, EtcdError, isThrottled, isTransient } from "./error.ts";
import { type Event, KV, type RangeResponse } from "./messages/mod.ts";
import { CALL } from "./options.ts";
import { DESCEND, type KeyRange, SORT_BY_MOD } from "./range.ts";
import { ValueError } from "./typed/schema.ts";
import { anyOf, pause, throwIfAborted, unlessAborted } from "./waiting.ts";
import { EVENT_DELETE, HOW_TO_WATCH, readWithRetries, refuseLoop, watcherOptions, watchResponses } from "./watch.ts";

/** The retry delay of the read that tells whether the map has caught up with the cluster. */
const COMPARE_RETRY_MS = 1000;
/** If a rate limit refuses the initial read, it is retried after a random one to two times this delay. */
const FIRST_READ_RETRY_MS = 2000;

/** The state of an `Observed` at one moment. It never changes. */
export interface Snapshot<Value = Entry> extends ReadonlyMap<string, Value> {
  readonly revision: number;
  readonly isCurrent: boolean;
  readonly errors: ReadonlyMap<string, ValueError>;
}

/** Converts entries to the keys and values of the map, for a `View`. Without it, the map holds the entries. */
export interface Reading<Value> {
  /** The prefix that is stripped from the map's keys. */
  readonly prefix: string;
  parse(entry: Entry): Value | ValueError | Promise<Value | ValueError>;
  readonly onError?: (error: ValueError) => void;
}

interface CatchUp {
  /** Aborted when the watch is interrupted again. The read of `goal` would only compete with the reads that follow. */
  readonly obsolete: AbortController;
  goal?: RangeResponse;
}

/**
 * Makes the initial read, and retries while a busy member throttles it, as an `EventSource` would. A random delay
 * spreads the retries of many clients.
 */
async function readFirst(caller: Caller, range: KeyRange, options: CallOptions): Promise<RangeResponse> {
  const { signal } = options;
  for (;;) {
    try {
      return await caller.call(KV.range, range, options);
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      // Outages and connection limits are retried only with `waitsForReady`, since they may be permanent: a reset
      // connection may mean a wrong URL, and the client's own connections may never close.
      const mayPass = isTransient(error) || error.reason === "CONNECTION_LIMIT_EXCEEDED";
      if (!(options.waitsForReady ? mayPass : isThrottled(error))) throw error;
      await caller.waitFor(pause(FIRST_READ_RETRY_MS * (1 + Math.random()), signal, caller.closed), signal);
    }
  }
}

/**
 * A read-only map from key to entry, or from name to value for a `View`, that follows the cluster. It shows a
 * transaction as a whole or not at all.
 *
 * `for await` gets the map at once and then after every change. A slow loop misses states in between, never the last
 * one. While no member can be reached the map keeps its contents. After an error that retries cannot fix, such as a
 * missing permission, the loop and every method of the map throw that EtcdError.
 */
export class Observed<Value = Entry>
  implements ReadonlyMap<string, Value>, AsyncIterable<ReadonlyMap<string, Value>>, Disposable {
  readonly #caller: Caller;
  readonly #range: KeyRange;
  readonly #reading: Reading<Value> | undefined;
  readonly #closing = new AbortController();
  readonly #signal: AbortSignal;
  /** This is not a `#private` field, so that deep equality compares two instances by their contents. */
  private current = new Map<string, Value>();
  #errors = new Map<string, ValueError>();
  #revision = -1n;
  #isCurrent = false;
  /** Set from when the watch has reconnected until the map has caught up. */
  #catchUp: CatchUp | undefined;
  #snapshot: Snapshot<Value> | undefined;
  /** The number of changes so far. The revision cannot identify a state, since a restored cluster may repeat one. */
  #changeCount = 0;
  #error: EtcdError | undefined;
  /** Loops that wait for a change. */
  #waiting: (() => void)[] = [];
  readonly #listeners = new Set<() => void>();

  static {
    markAsHandle(this, "Observed");
  }

  /** @internal Resolves once everything was read. Rejects with an EtcdError. */
  static async open<Value = Entry>(
    caller: Caller,
    range: KeyRange,
    options: CallOptions,
    reading?: Reading<Value>,
  ): Promise<Observed<Value>> {
    const observed = new Observed(caller, range, options, reading);
    const first = await readFirst(caller, range, options);
    await observed.#replace(first);
    observed.#follow(first).catch(async (error) => {
      if (observed.#closing.signal.aborted) return;
      observed.#onLink(false);
      if (await caller.untilEnded()) return observed.close();
      observed.#error = error;
      observed.#notify();
    });
    return observed;
  }

  private constructor(caller: Caller, range: KeyRange, { signal }: CallOptions, reading?: Reading<Value>) {
    this.#caller = caller;
    this.#range = range;
    this.#reading = reading;
    this.#signal = anyOf(signal, this.#closing.signal);
  }

  async #follow(read: RangeResponse): Promise<never> {
    const caller = this.#caller;
    const range = this.#range;
    const signal = this.#signal;
    for (;;) {
      const create = { ...range, ...HOW_TO_WATCH, start_revision: this.#revision + 1n };
      const { premise, ...usual } = watcherOptions(caller, range.key, read.header, { signal });
      const options = { ...usual, premise: { ...premise!, endsInDoubt: true }, onLink: this.#onLink };
      for await (
        const { canceled, compact_revision, cancel_reason, events } of watchResponses(caller, create, options)
      ) {
        if (compact_revision > 0n) break;
        if (canceled) throw cancellationOf(cancel_reason);
        if (events.length > 0) await this.#apply(events, events.at(-1)!.kv!.mod_revision);
      }
      // The missed events were compacted, or the cluster's data was replaced, so read all keys again.
      this.#onLink(false);
      await this.#replace(read = await readWithRetries(caller, range, { signal }));
    }
  }

  #replace({ kvs, header }: RangeResponse): Promise<void> {
    return this.#apply(kvs.map((kv) => ({ kv })), header!.revision, (names) => {
      // Keep the old values of the keys that still exist, so that a key with an invalid value retains its last valid
      // one.
      const kept = names.filter((name) => this.current.has(name));
      this.current = new Map(kept.map((name) => [name, this.current.get(name)!]));
      this.#errors.clear();
      this.#isCurrent = true;
    });
  }

  /** A schema may be async, so all values are parsed before the map changes. */
  async #apply(events: readonly Partial<Event>[], revision: bigint, first?: (names: string[]) => void): Promise<void> {
    const reading = this.#reading;
    const entries = events.map(({ kv }) => new Entry(kv!));
    const names = entries.map(({ key }) => key.slice(reading?.prefix.length));
    const values = reading === undefined ? entries : await this.#caller.waitFor(
      Promise.all(entries.map((entry, i) => events[i].type === EVENT_DELETE || reading.parse(entry))),
      this.#signal,
    );
    this.#closing.signal.throwIfAborted();
    first?.(names);
    for (const [i, name] of names.entries()) {
      const value = values[i];
      this.#errors.delete(name);
      if (events[i].type === EVENT_DELETE) this.current.delete(name);
      else if (value instanceof ValueError) {
        this.#errors.set(name, value);
        queueMicrotask(() => reading!.onError?.(value));
      } else this.current.set(name, value as Value);
    }
    this.#revision = revision;
    this.#changeCount++;
    this.#checkCaughtUp();
    this.#notify();
  }

  readonly #onLink = (isLinked: boolean): void => {
    if (isLinked === this.#isCurrent && this.#catchUp === undefined) return;
    this.#catchUp?.obsolete.abort();
    this.#catchUp = isLinked ? { obsolete: new AbortController() } : undefined;
    if (isLinked) return void this.#findGoal(this.#catchUp!);
    if (this.#isCurrent) this.#notify();
    this.#isCurrent = false;
  };

  /**
   * Reads the newest put and the key count of the range. A server does not report when a watcher has caught up, so the
   * map counts as current once it has that put and the same number of keys.
   */
  async #findGoal(catchUp: CatchUp): Promise<void> {
    const signal = anyOf(this.#signal, catchUp.obsolete.signal);
    const newest = { limit: 1n, keys_only: true, sort_order: DESCEND, sort_target: SORT_BY_MOD };
    while (!catchUp.obsolete.signal.aborted && catchUp.goal === undefined) {
      try {
        const request = { ...this.#range, ...newest, min_mod_revision: this.#revision + 1n };
        catchUp.goal = await this.#caller.call(KV.range, request, { signal });
        this.#checkCaughtUp();
      } catch {
        await pause(COMPARE_RETRY_MS, signal, this.#caller.closed).catch(() => catchUp.obsolete.abort());
      }
    }
  }

  #checkCaughtUp(): void {
    const goal = this.#catchUp?.goal;
    const revision = this.#revision;
    if (goal === undefined || revision < (goal.kvs[0]?.mod_revision ?? 0n)) return;
    const count = this.current.size + [...this.#errors.keys()].filter((name) => !this.current.has(name)).length;
    if (revision < goal.header!.revision && count !== Number(goal.count)) return;
    this.#catchUp = undefined;
    this.#isCurrent = true;
    this.#notify();
  }

  /** Notifies loops and listeners. Listeners run in a microtask, so that one that throws cannot stop the updates. */
  #notify(): void {
    this.#snapshot = undefined;
    for (const wake of this.#waiting.splice(0)) wake();
    for (const listener of this.#listeners) queueMicrotask(() => this.#listeners.has(listener) && listener());
  }

  get #state(): ReadonlyMap<string, Value> {
    if (this.#error !== undefined) throw this.#error;
    return this.current;
  }

  /** The revision of the last change. */
  get revision(): number {
    return Number(this.#revision);
  }

  /**
   * False from when the client notices that it has lost the cluster until the map has caught up, and once it is closed.
   */
  get isCurrent(): boolean {
    return this.#isCurrent;
  }

  /** For a `View`: the errors of the stored values that its schema currently refuses, by name. */
  get errors(): ReadonlyMap<string, ValueError> {
    return this.#errors;
  }

  /**
   * Calls `listener` whenever the contents or `isCurrent` change. Returns a function that unsubscribes. It needs no
   * `this`.
   */
  get subscribe(): (listener: () => void) => () => void {
    return this.#subscribe;
  }

  readonly #subscribe = (listener: () => void): () => void => {
    const own = () => listener();
    this.#listeners.add(own);
    return () => void this.#listeners.delete(own);
  };

  /** A function that returns a copy of the map: the same object until the next change. It needs no `this`. */
  get getSnapshot(): () => Snapshot<Value> {
    return this.#getSnapshot;
  }

  readonly #getSnapshot = (): Snapshot<Value> => {
    const { revision, isCurrent } = this;
    return this.#snapshot ??= Object.assign(new Map(this.#state), {
      revision,
      isCurrent,
      errors: new Map(this.#errors),
    });
  };

  /**
   * Resolves to the first snapshot that `predicate` accepts. `predicate` is called at once, and then whenever the
   * contents or `isCurrent` change. It may miss a state that does not last. Rejects with an EtcdError if the map fails,
   * if it or its client is closed, or if `signal` is aborted, which ends only this wait.
   */
  async until(
    predicate: (now: Snapshot<Value>) => unknown,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Snapshot<Value>> {
    if (typeof predicate !== "function") throw wrongType("the predicate", "a function", predicate);
    CALL.check(options);
    const signal = options.signal ?? undefined;
    const ends = [signal, this.#caller.closed, this.#closing.signal];
    let wake = () => {};
    const unsubscribe = this.#subscribe(() => wake());
    try {
      for (;;) {
        throwIfAborted(...ends);
        const now = this.#getSnapshot();
        const changed = new Promise<void>((resolve) => wake = resolve);
        if (await unlessAborted(predicate(now), ...ends)) return now;
        await unlessAborted(changed, ...ends);
      }
    } catch (error) {
      await this.#caller.untilEnded(signal);
      throw error;
    } finally {
      unsubscribe();
    }
  }

  get size(): number {
    return this.#state.size;
  }

  get(key: string): Value | undefined {
    return this.#state.get(key);
  }

  has(key: string): boolean {
    return this.#state.has(key);
  }

  forEach(visit: (entry: Value, key: string, map: ReadonlyMap<string, Value>) => void): void {
    this.#state.forEach((entry, key) => visit(entry, key, this));
  }

  entries(): MapIterator<[string, Value]> {
    return this.#state.entries();
  }

  keys(): MapIterator<string> {
    return this.#state.keys();
  }

  values(): MapIterator<Value> {
    return this.#state.values();
  }

  [Symbol.iterator](): MapIterator<[string, Value]> {
    return this.#state.entries();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<ReadonlyMap<string, Value>, void, undefined> {
    if (this.#closing.signal.aborted || this.#caller.closed.aborted) await refuseLoop(this.#caller);
    for (let shown = 0; !this.#closing.signal.aborted;) {
      if (this.#error !== undefined) throw this.#error;
      if (this.#changeCount === shown) {
        await new Promise<void>((resolve) => this.#waiting.push(resolve));
      } else {
        shown = this.#changeCount;
        yield this;
      }
    }
  }

  toJSON(): Record<string, Value> {
    return Object.fromEntries(this.#state);
  }

  [INSPECT](_depth: number, options: unknown, inspect: Inspect): string {
    return `Observed ${inspect(this.current, options)}`;
  }

  /** Stops following. The map stays as it is. Running loops end normally, while `until` and later loops throw. */
  close(): void {
    this.#closing.abort();
    this.#onLink(false);
    for (const wake of this.#waiting.splice(0)) wake();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
