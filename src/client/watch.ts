/** Changes of keys, in order, each once, across lost connections. */

import type { Caller, CallOptions } from "./caller.ts";
import { Entry } from "./entry.ts";
import { type EtcdError, refusalOf } from "./error.ts";
import { type Init, KV, type RangeResponse, type WatchCreateRequest, type WatchResponse } from "./messages/mod.ts";
import type { KeyRange } from "./range.ts";
import type { Watcher, WatcherOptions } from "./watcher.ts";
import { CLIENT_RETRY_MS } from "../base/limits.ts";
import { pause } from "./waiting.ts";

/** `Event.type` of etcd's protocol. */
export const EVENT_DELETE = 1;

export type WatchEvent =
  | { readonly type: "put"; readonly entry: Entry; readonly previous: Entry | undefined; readonly revision: number }
  | {
    readonly type: "delete";
    readonly key: string;
    /** For keys that are no text. */
    readonly keyBytes: Uint8Array;
    readonly previous: Entry | undefined;
    readonly revision: number;
  }
  /** History was compacted before it could be delivered: this is what there is now, and the watch continues from here. */
  | { readonly type: "reset"; readonly entries: readonly Entry[]; readonly revision: number };

/**
 * In parts that fit into memory; and in silence with a word now and then of how far the cluster is, so that after a lost
 * connection the watcher does not ask for history that was compacted long ago.
 */
export const HOW_TO_WATCH = { fragment: true, progress_notify: true } as const;

export interface WatchOptions extends CallOptions {
  /** The first revision to hear of; default: what comes from now on. */
  readonly fromRevision?: number;
  /** Delivers with each event what was there before. */
  readonly hasPrevious?: boolean;
}

/**
 * The responses of one watcher as the server sends them, without those that only tell of its creation. The last one is
 * `canceled` where the server has ended the watcher. Throws an EtcdError for all other ends.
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

/** What there is now, as soon as a server responds, however long that takes. Rejects with other EtcdErrors. */
export async function readAll(caller: Caller, range: KeyRange, { signal }: CallOptions): Promise<RangeResponse> {
  for (;;) {
    try {
      return await caller.call(KV.range, range, { signal });
    } catch (error) {
      if ((error as EtcdError).status !== "UNAVAILABLE") throw error;
    }
    await pause(CLIENT_RETRY_MS, signal);
  }
}

/** Ends with the loop that reads it, or with `return`. */
export class Watch implements AsyncIterableIterator<WatchEvent, void, undefined>, AsyncDisposable {
  readonly #caller: Caller;
  readonly #range: KeyRange;
  readonly #options: WatchOptions;
  readonly #events: AsyncGenerator<WatchEvent, void, undefined>;
  #watcher: Watcher;
  #isOver = false;
  /**
   * Resolves to the first revision that is watched, once a server watches: whatever is put after that is delivered. Rejects
   * with an EtcdError.
   */
  readonly begun: Promise<number>;

  constructor(caller: Caller, range: KeyRange, options: WatchOptions) {
    this.#caller = caller;
    this.#range = range;
    this.#options = options;
    this.#watcher = this.#open(BigInt(options.fromRevision ?? 0));
    this.begun = this.#watcher.begun.then(Number);
    // Most readers hear of the error in their loop.
    this.begun.catch(() => {});
    this.#events = this.#read();
  }

  #open(start: bigint): Watcher {
    const { hasPrevious = false } = this.#options;
    const create = { ...this.#range, ...HOW_TO_WATCH, start_revision: start, prev_kv: hasPrevious };
    return this.#caller.watches.open(create, this.#options);
  }

  async *#read(): AsyncGenerator<WatchEvent, void, undefined> {
    for (let response = await this.#watcher.read(); response !== undefined; response = await this.#watcher.read()) {
      if (response.canceled) {
        if (response.compact_revision === 0n) throw refusalOf(response.cancel_reason);
        const { kvs, header } = await readAll(this.#caller, this.#range, this.#options);
        if (this.#isOver) return;
        this.#watcher = this.#open(header!.revision + 1n);
        yield { type: "reset", entries: kvs.map((kv) => new Entry(kv)), revision: Number(header!.revision) };
        continue;
      }
      for (const { type, kv, prev_kv: before } of response.events) {
        const entry = new Entry(kv!);
        const { key, keyBytes, modRevision: revision } = entry;
        const previous = before && new Entry(before);
        if (type === EVENT_DELETE) yield { type: "delete", key, keyBytes, previous, revision };
        else yield { type: "put", entry, previous, revision };
      }
    }
  }

  next(): Promise<IteratorResult<WatchEvent, void>> {
    return this.#events.next();
  }

  /** Also ends a `next` that waits. */
  return(): Promise<IteratorResult<WatchEvent, void>> {
    this.#isOver = true;
    this.#watcher.close();
    return this.#events.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }
}
