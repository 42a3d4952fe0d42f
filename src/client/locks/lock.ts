/**
 * Locks and elections that interoperate with the `concurrency` package of etcd's Go client. Each candidate writes a key
 * "<name>/<lease in hexadecimal>", and the key with the lowest create revision holds the lock.
 */

import { equalBytes } from "../../base/bytes.ts";
import type { Caller, CallOptions, QueuedOptions } from "../caller.ts";
import { cancellationOf, EtcdError } from "../error.ts";
import { deleteCreatedAt, expectLateKey, OWN_TXN } from "./late_keys.ts";
import type { Lease } from "../lease.ts";
import {
  type Init,
  type KeyValue,
  KV,
  type RangeRequest,
  type RangeResponse,
  type ResponseHeader,
} from "../messages/mod.ts";
import { ASCEND, DESCEND, prefixRange, SORT_BY_CREATE, toBytes } from "../range.ts";
import { Turns } from "../turns.ts";
import { type Condition, createRevision, modRevision } from "../txn.ts";
import { anyOf, listen, pause, throwIfAborted, unlessAborted, unlisten } from "../waiting.ts";
import { EVENT_DELETE, readWithRetries, waitForDelete, watcherOptions, watchResponses } from "../watch.ts";

/**
 * A holder starts to watch its key only after GUARD_DELAY_MS, so that a briefly held lock needs no watch. A watch that
 * fails is retried after GUARD_RETRY_MS.
 */
const GUARD_DELAY_MS = 100;
const GUARD_RETRY_MS = 1000;

/** Builds the request that reads the oldest key under `name`, which is the holder's. */
export function firstOf(name: string): Init<RangeRequest> & ReturnType<typeof prefixRange> {
  return { ...prefixRange(toBytes(`${name}/`)), limit: 1n, sort_order: ASCEND, sort_target: SORT_BY_CREATE };
}

/** One candidate's place in the queue of a lock or election. It lasts no longer than its lease. */
export class Candidacy {
  readonly key: Uint8Array;
  readonly lease: Lease;
  readonly #caller: Caller;
  readonly #name: string;
  readonly #proclamations: Turns;
  /** The create revision of the candidate's key. It is 0 if there is no key, or if the server's response was lost. */
  #createRevision = 0n;
  /** The key's mod revision as last seen by `proclaim`, or 0 before that. */
  #modRevision = 0n;
  #letNextIn = () => {};
  /** The pending or completed removal of the key. It is undefined while the candidate waits for or holds the lock. */
  #leaving: Promise<void> | undefined = Promise.resolve();
  /** The controller behind `lost`. It is replaced each time the lock is won. */
  #turn = new AbortController();

  constructor(caller: Caller, name: string, lease: Lease) {
    this.#caller = caller;
    this.#name = name;
    this.#proclamations = new Turns(caller);
    this.lease = lease;
    this.key = toBytes(`${name}/${lease.id.toString(16)}`);
  }

  /** @internal After `win`: the create revision of the key, which rises with each holder. */
  get createRevision(): bigint {
    return this.#createRevision;
  }

  /** A transaction condition that is true for as long as this candidate's key exists. */
  get condition(): Condition {
    return createRevision(this.key).is(Number(this.#createRevision));
  }

  /** After `win`: aborted when the key is deleted, the lease ends, or this candidate leaves. */
  get lost(): AbortSignal {
    return this.#turn.signal;
  }

  /**
   * Waits for the lock, and resolves to the revision at which it was won. On failure, leaves the queue and rejects with
   * an EtcdError.
   */
  win(value: Uint8Array, { signal }: CallOptions = {}): Promise<bigint> {
    return this.#contend(signal, (ends) => this.#queue(value, ends));
  }

  /** Takes the lock only if it is free, and resolves to whether it did. Rejects with an EtcdError. */
  async tryWin(options: CallOptions): Promise<boolean> {
    if (this.lease.hasLine(this.#name)) return false;
    return await this.#contend(options.signal, (signal) => this.#claim({ ...options, signal }));
  }

  async #contend<Won>(signal: AbortSignal | undefined, attempt: (signal: AbortSignal) => Promise<Won>): Promise<Won> {
    const ends = anyOf(signal, this.lease.lost);
    this.#letNextIn = await this.lease.stepInLine(this.#name, ends);
    this.#leaving = undefined;
    this.#createRevision = this.#modRevision = 0n;
    try {
      const won = await attempt(ends);
      if (won) void this.#guard();
      else await this.leave({ signal });
      return won;
    } catch (error) {
      // Leave the queue in the background, so that a caller that has given up does not wait for the deletion.
      this.leave().catch(() => {});
      throw error;
    }
  }

  /**
   * Creates the key only if the queue is empty. Queueing and then leaving would not do: even a short-lived key could
   * make another `tryLock` fail although no candidate holds the lock.
   */
  async #claim(options: CallOptions): Promise<boolean> {
    const { key } = this;
    const first = firstOf(this.#name);
    const { succeeded, header, responses } = await this.#caller.call(
      OWN_TXN,
      {
        compare: [{ ...createRevision(first.key).is(0), range_end: first.range_end }],
        success: [{ request_put: { key, lease: this.lease.id } }],
        failure: [{ request_range: first }],
      },
      options,
      () => expectLateKey(this.#caller, this.lease, this.#name, key),
    );
    const holder = responses[0].response_range?.kvs[0];
    if (!succeeded && !equalBytes(holder!.key, key)) return false;
    this.#createRevision = holder?.create_revision ?? header!.revision;
    return true;
  }

  async #guard(): Promise<void> {
    const turn = this.#turn = new AbortController();
    const { signal } = turn;
    const { lost } = this.lease;
    const onLost = () => turn.abort(lost.reason);
    if (lost.aborted) onLost();
    listen(lost, onLost);
    for (let waitMs = GUARD_DELAY_MS; !signal.aborted; waitMs = GUARD_RETRY_MS) {
      try {
        await pause(waitMs, signal);
        await this.#untilRemoved(signal);
        turn.abort(new EtcdError("ABORTED", "the key of the lock or leadership was deleted"));
      } catch {
        // Retry the watch. Until then, the end of the lease still aborts `lost`.
      }
    }
    unlisten(lost, onLost);
  }

  async #queue(value: Uint8Array, signal: AbortSignal): Promise<bigint> {
    const { key } = this;
    const queue = prefixRange(toBytes(`${this.#name}/`));
    const first = { request_range: firstOf(this.#name) };
    const request = {
      compare: [createRevision(key).is(0)],
      success: [{ request_put: { key, value, lease: this.lease.id } }, first],
      failure: [{ request_range: { key } }, first],
    };
    const onUnknownOutcome = () => expectLateKey(this.#caller, this.lease, this.#name, key);
    const { succeeded, header, responses } = await this.#caller.persist(
      () => this.#caller.call(OWN_TXN, request, { signal }, onUnknownOutcome),
      signal,
    );
    const own = responses[0].response_range?.kvs[0];
    this.#createRevision = succeeded ? header!.revision : own!.create_revision;
    if (own !== undefined && !equalBytes(own.value, value)) await this.proclaim(value, { signal });
    if (responses[1].response_range!.kvs[0].create_revision === this.#createRevision) return header!.revision;
    await this.#waitForThoseBefore(queue, signal);
    const { kvs, header: last } = await readWithRetries(this.#caller, { key }, { signal });
    if (kvs.length === 0) throw new EtcdError("ABORTED", "mutex: session is expired");
    return last!.revision;
  }

  async #waitForThoseBefore(queue: ReturnType<typeof prefixRange>, signal: AbortSignal): Promise<void> {
    for (;;) {
      const { kvs, header } = await readWithRetries(this.#caller, {
        ...queue,
        limit: 1n,
        sort_order: DESCEND,
        sort_target: SORT_BY_CREATE,
        max_create_revision: this.#createRevision - 1n,
      }, { signal });
      if (kvs.length === 0) return;
      await waitForDelete(this.#caller, kvs[0].key, header!, signal);
    }
  }

  /** Whether the candidate's key still exists. */
  async isQueued(options?: CallOptions): Promise<boolean> {
    return await this.#queuedAt(options) !== undefined;
  }

  /** Resolves when the candidate's key has been deleted. Rejects with an EtcdError if the lease ends first. */
  untilRemoved(): Promise<void> {
    return this.#untilRemoved(this.lease.lost);
  }

  async #untilRemoved(signal: AbortSignal): Promise<void> {
    const read = () => this.#caller.persistForHandle(() => this.#queuedAt({ signal }), signal);
    for (let since; (since = await read()) !== undefined;) await waitForDelete(this.#caller, this.key, since, signal);
  }

  /** Reads the candidate's key. Returns the response header if the key still exists, and otherwise undefined. */
  async #queuedAt(options: CallOptions | undefined): Promise<ResponseHeader | undefined> {
    const { kvs, header } = await this.#caller.call(KV.range, { key: this.key }, options);
    return kvs[0]?.create_revision === this.#createRevision ? header : undefined;
  }

  /** Changes the value that observers of the election see. */
  proclaim(value: Uint8Array, options?: CallOptions): Promise<void> {
    return this.#proclamations.run(options, (queued) => this.#write(value, queued));
  }

  /** Compares the key's mod revision, so that a delayed attempt cannot overwrite a later value. */
  async #write(value: Uint8Array, options: QueuedOptions): Promise<void> {
    const { key } = this;
    for (;;) {
      const { succeeded, header, responses } = await this.#caller.call(OWN_TXN, {
        compare: [this.condition, modRevision(key).is(Number(this.#modRevision || this.#createRevision))],
        success: [{ request_put: { key, value, lease: this.lease.id } }],
        failure: [{ request_range: { key } }],
      }, options);
      if (succeeded) return void (this.#modRevision = header!.revision);
      const [own] = responses[0].response_range!.kvs;
      if (own?.create_revision !== this.#createRevision) throw new EtcdError("ABORTED", "election: not leader");
      this.#modRevision = own.mod_revision;
      if (equalBytes(own.value, value)) return;
    }
  }

  /**
   * Deletes the candidate's key. The deletion continues through an outage and after `signal` aborts, because a key that
   * stays on a renewed lease blocks all other candidates.
   */
  leave({ signal }: CallOptions = {}): Promise<void> {
    const { lost } = this.lease;
    this.#endTurn();
    this.#leaving ??= this.afterProclamations(() => this.#deleteKey()).catch((error) => {
      // The lease has ended, which deletes the key anyway.
      if (lost.aborted) return;
      this.#leaving = undefined;
      throw error;
    }).finally(this.#letNextIn);
    return unlessAborted(this.#leaving, signal);
  }

  /**
   * @internal Runs `remove` after the pending `proclaim` calls, which would otherwise fail. `lost` is aborted without
   * waiting for them.
   */
  async afterProclamations(remove: () => Promise<void>): Promise<void> {
    if (this.#proclamations.isTaken("")) {
      this.#endTurn();
      await this.#proclamations.enter("", this.lease.lost).then((leave) => leave(), () => {});
    }
    await remove();
  }

  #endTurn(): void {
    this.#turn.abort(new EtcdError("CANCELED", "the lock or leadership was released"));
  }

  /** If the request that creates the key got no response, this does nothing, and `expectLateKey` deletes the key. */
  async #deleteKey(): Promise<void> {
    if (this.#createRevision !== 0n) {
      await deleteCreatedAt(this.#caller, this.key, this.#createRevision, this.lease.lost);
    }
  }
}

/**
 * Yields the leader of the election `name`, at once and whenever the leader or its value changes. With `hasVacancies`,
 * a response without a key says that there is none. The other `options` are for the first read.
 */
export async function* observeLeader(
  caller: Caller,
  name: string,
  signal?: AbortSignal,
  options?: CallOptions & { readonly hasVacancies?: boolean },
): AsyncGenerator<RangeResponse, void, undefined> {
  const range = prefixRange(toBytes(`${name}/`));
  const first = firstOf(name);
  let shown: KeyValue | undefined;
  for (
    let response = await caller.call(KV.range, first, { ...options, signal }), isFirst = true;;
    response = await readWithRetries(caller, first, { signal }), isFirst = false
  ) {
    const [leader] = response.kvs;
    // Compare the lease too, because a restored or replaced cluster may reuse a revision.
    const isShown = leader?.mod_revision === shown?.mod_revision && leader?.lease === shown?.lease;
    if ((isFirst || !isShown) && (leader !== undefined || options?.hasVacancies)) yield response;
    shown = leader;
    // Watch the leader's key or, if there is no leader, all keys of the election.
    const watched = leader === undefined ? range : { key: leader.key };
    const create = { ...watched, start_revision: response.header!.revision + 1n };
    const responses = watchResponses(caller, create, watcherOptions(caller, watched.key, response.header, { signal }));
    for await (const { header, canceled, compact_revision, cancel_reason, events } of responses) {
      if (canceled && compact_revision === 0n) throw cancellationOf(cancel_reason);
      if (leader === undefined || canceled || events.some((event) => event.type === EVENT_DELETE)) break;
      for (const { kv } of events) {
        throwIfAborted(signal, caller.closed);
        shown = kv!;
        yield { header, kvs: [kv!], more: false, count: 0n };
      }
    }
  }
}
