/** Watches that deliver each change once and in order, across lost connections. */

import { markAsHandle } from "../base/handle.ts";
import type { Caller, CallOptions } from "./caller.ts";
import { Entry } from "./entry.ts";
import { abortError, cancellationOf, EtcdError } from "./error.ts";
import {
  type Event,
  type Init,
  KV,
  type RangeRequest,
  type RangeResponse,
  type ResponseHeader,
  type WatchCreateRequest,
  type WatchResponse,
} from "./messages/mod.ts";
import type { KeyRange } from "./range.ts";
import { anyOf, throwIfAborted } from "./waiting.ts";
import type { Watcher, WatcherOptions } from "./watchers/mod.ts";

/** `Event.type` of etcd's protocol. */
export const EVENT_DELETE = 1;

/** What a watch delivers. `previous` is there only with the option `hasPrevious`. */
export type WatchEvent =
  | {
    /** A key was created or changed. */
    readonly type: "put";
    readonly entry: Entry;
    readonly previous: Entry | undefined;
    readonly revision: number;
  }
  | {
    /** A key was deleted, or its lease has ended. */
    readonly type: "delete";
    readonly key: string;
    /** The key's exact bytes. */
    readonly keyBytes: Uint8Array;
    readonly previous: Entry | undefined;
    readonly revision: number;
  }
  | {
    /**
     * Missed changes were compacted, or the store was replaced. Discard what you know: the watch continues from here.
     */
    readonly type: "reset";
    /** All watched keys that exist now. */
    readonly entries: readonly Entry[];
    /** The revision of `entries`. If the store was replaced, it may be lower than earlier revisions. */
    readonly revision: number;
  };

/**
 * Fragments keep each response small enough for memory. Progress notifications advance an idle watcher's revision, so
 * that after a lost connection it does not resume from history that was compacted long ago.
 */
export const HOW_TO_WATCH = { fragment: true, progress_notify: true } as const;

export interface WatchOptions extends CallOptions {
  /**
   * The first revision to deliver. Default: the next one. Watches share a connection, so give a long replay its own
   * client.
   */
  readonly fromRevision?: number;
  /** Delivers the previous entry with each event. */
  readonly hasPrevious?: boolean;
}

/**
 * Yields the raw responses of one watcher, except the ones that confirm its creation. If the server cancels the
 * watcher, the last response has `canceled` set. Any other failure throws an EtcdError.
 */
export async function* watchResponses(
  caller: Caller,
  create: Init<WatchCreateRequest>,
  options: WatcherOptions = {},
): AsyncGenerator<WatchResponse, void, undefined> {
  const watcher = caller.watches.open(create, options);
  try {
    for (let response = await watcher.read(); response !== undefined; response = await watcher.read()) yield response;
  } finally {
    watcher.close();
  }
}

/** Reads a range for a handle that has begun, and retries through outages. Rejects with any other EtcdError. */
export function readWithRetries(
  caller: Caller,
  range: Init<RangeRequest>,
  { signal }: CallOptions,
): Promise<RangeResponse> {
  return caller.persistForHandle(() => caller.call(KV.range, range, { signal }), signal);
}

/**
 * Returns options with which a watcher detects that the cluster's data was replaced, as by a restore. It reads `key` to
 * learn the current revision. `since` is the header of the read from which the watcher continues, if any. If `since` is
 * set, the watcher waits out an outage even if no server has confirmed the watch yet.
 */
export function watcherOptions(
  caller: Caller,
  key: Uint8Array,
  since: ResponseHeader | undefined,
  { signal, requiresLeader, waitsForReady }: CallOptions,
): WatcherOptions {
  const revisionNow = async () =>
    (await readWithRetries(caller, { key, count_only: true }, { signal })).header!.revision;
  return {
    signal,
    requiresLeader,
    waitsForReady: waitsForReady || since !== undefined,
    premise: { since, revisionNow },
  };
}

/**
 * Resolves when `key` is deleted after the revision in `since`, or if that history is gone. Rejects with an EtcdError.
 */
export function waitForDelete(
  caller: Caller,
  key: Uint8Array,
  since: ResponseHeader,
  signal: AbortSignal,
): Promise<void> {
  return waitForEvent(caller, key, since, signal, ({ type }) => type === EVENT_DELETE);
}

/**
 * Resolves when `key` has a wanted event after the revision in `since`, or if that history is gone. Rejects with an
 * EtcdError.
 */
export async function waitForEvent(
  caller: Caller,
  key: Uint8Array,
  since: ResponseHeader,
  signal: AbortSignal,
  isWanted: (event: Event) => boolean | Promise<boolean>,
): Promise<void> {
  const create = { key, start_revision: since.revision + 1n, progress_notify: true };
  for await (const response of watchResponses(caller, create, watcherOptions(caller, key, since, { signal }))) {
    if (response.compact_revision > 0n) return;
    for (const event of response.events) if (await isWanted(event)) return;
    if (response.canceled) throw cancellationOf(response.cancel_reason);
  }
}

/** Fails a loop that starts on a closed handle. If the loop ended normally, a program that retries it would spin. */
export async function refuseLoop(caller: Caller): Promise<never> {
  throw await caller.untilEnded()
    ? abortError(caller.closed)
    : new EtcdError("CANCELED", "the watch or observer is closed: open a new one");
}

/**
 * Wraps `items` so that a running loop ends normally when the client is closed. A loop that starts after that, or after
 * `items` has ended, throws.
 */
export function endingOnClose<Item>(
  caller: Caller,
  items: AsyncGenerator<Item, void, undefined>,
): AsyncGenerator<Item, void, undefined> {
  const wasClosed = caller.closed.aborted;
  let hasEnded = false;
  const loop = (async function* () {
    try {
      yield* items;
    } catch (error) {
      if (!await caller.untilEnded() || wasClosed) throw error;
    } finally {
      hasEnded = true;
    }
  })();
  const end = loop.return.bind(loop);
  return Object.assign(loop, {
    // Set `hasEnded` here too, because `return` on a generator that has not started skips its `finally`.
    return() {
      hasEnded = true;
      return end();
    },
    [Symbol.asyncIterator]: () => hasEnded || caller.closed.aborted ? { next: () => refuseLoop(caller) } : loop,
  });
}

/** The events of a watch, for `for await`. It ends with the loop that reads it, with `return`, or with its client. */
export class Watch implements AsyncIterableIterator<WatchEvent, void, undefined>, AsyncDisposable {
  readonly #caller: Caller;
  readonly #range: KeyRange;
  readonly #options: WatchOptions;
  readonly #events: AsyncGenerator<WatchEvent, void, undefined>;
  #watcher: Watcher;
  readonly #returned = new AbortController();
  /**
   * Resolves to the first revision that is watched, once a member has created the watch: every later change is
   * delivered. Rejects with an EtcdError.
   */
  readonly begun: Promise<number>;

  static {
    markAsHandle(this, "Watch");
  }

  constructor(caller: Caller, range: KeyRange, options: WatchOptions) {
    this.#caller = caller;
    this.#range = range;
    this.#options = options;
    this.#watcher = this.#open(BigInt(options.fromRevision ?? 0));
    this.begun = this.#watcher.begun.then(Number, async (error) => {
      await caller.untilEnded(options.signal);
      throw error;
    });
    // Avoid an unhandled rejection. Most programs never await `begun`, and get the error in their loop.
    this.begun.catch(() => {});
    this.#events = endingOnClose(caller, this.#read());
  }

  #open(start: bigint, since?: ResponseHeader): Watcher {
    const { hasPrevious = false } = this.#options;
    const create = { ...this.#range, ...HOW_TO_WATCH, start_revision: start, prev_kv: hasPrevious };
    return this.#caller.watches.open(create, watcherOptions(this.#caller, this.#range.key, since, this.#options));
  }

  async *#read(): AsyncGenerator<WatchEvent, void, undefined> {
    for (let response = await this.#watcher.read(); response !== undefined; response = await this.#watcher.read()) {
      if (response.canceled) {
        if (response.compact_revision === 0n) throw cancellationOf(response.cancel_reason);
        const { kvs, header } = await this.#readAgain();
        if (this.#returned.signal.aborted) return;
        this.#watcher = this.#open(header!.revision + 1n, header);
        yield { type: "reset", entries: kvs.map((kv) => new Entry(kv)), revision: Number(header!.revision) };
        continue;
      }
      for (const { type, kv, prev_kv: before } of response.events) {
        throwIfAborted(this.#options.signal, this.#caller.closed);
        const entry = new Entry(kv!);
        const { key, keyBytes, modRevision: revision } = entry;
        const previous = before && new Entry(before);
        if (type === EVENT_DELETE) yield { type: "delete", key, keyBytes, previous, revision };
        else yield { type: "put", entry, previous, revision };
      }
    }
  }

  /** Reads all watched keys for a reset event. `return` cancels the read, so that it need not wait out an outage. */
  #readAgain(): Promise<Pick<RangeResponse, "kvs" | "header">> {
    const returned = this.#returned.signal;
    const signal = anyOf(returned, this.#options.signal);
    return readWithRetries(this.#caller, this.#range, { signal }).catch((error) =>
      returned.aborted ? { kvs: [], header: undefined } : Promise.reject(error)
    );
  }

  /** Waits for the next event. */
  next(): Promise<IteratorResult<WatchEvent, void>> {
    return this.#events.next();
  }

  /** Ends the watch, and a `next` that waits. */
  return(): Promise<IteratorResult<WatchEvent, void>> {
    this.#returned.abort();
    this.#watcher.close();
    return this.#events.return();
  }

  [Symbol.asyncIterator](): this {
    const loop: unknown = this.#events[Symbol.asyncIterator]();
    return loop === this.#events ? this : loop as this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }
}
