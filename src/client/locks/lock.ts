/**
 * Locks and elections with the keys of Go's `concurrency` package, so that programs of both kinds can share them: each
 * candidate has a key "<name>/<lease in hexadecimal>", and the one that was made first holds it.
 */

import { equalBytes } from "../../base/bytes.ts";
import type { Caller, CallOptions, QueuedOptions } from "../caller.ts";
import { EtcdError, refusalOf } from "../error.ts";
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
import { checking, EVENT_DELETE, readAll, waitForDelete, watchResponses } from "../watch.ts";

/** Milliseconds before a winner watches its key, so that a short turn costs no watch, and before it tries again. */
const GUARD_DELAY_MS = 100, GUARD_RETRY_MS = 1000;

/** The request for the key that holds `name`. */
export function firstOf(name: string): Init<RangeRequest> & ReturnType<typeof prefixRange> {
  return { ...prefixRange(toBytes(`${name}/`)), limit: 1n, sort_order: ASCEND, sort_target: SORT_BY_CREATE };
}

/** A place in the queue for a name, held as long as its lease. */
export class Candidacy {
  readonly key: Uint8Array;
  readonly lease: Lease;
  readonly #caller: Caller;
  readonly #name: string;
  readonly #proclamations: Turns;
  /** Of its key. 0: there is none, or the server's response was lost. */
  #createRevision = 0n;
  /** Of its key, as last seen after a change of the value. */
  #modRevision = 0n;
  #letNextIn = () => {};
  /** Undefined while there may be a key that is wanted. */
  #leaving: Promise<void> | undefined = Promise.resolve();
  /** Ends a turn that was won. */
  #turn = new AbortController();

  constructor(caller: Caller, name: string, lease: Lease) {
    this.#caller = caller;
    this.#name = name;
    this.#proclamations = new Turns(caller);
    this.lease = lease;
    this.key = toBytes(`${name}/${lease.id.toString(16)}`);
  }

  /** True for as long as this candidate keeps its place. */
  get condition(): Condition {
    return createRevision(this.key).is(Number(this.#createRevision));
  }

  /** After `win`: aborted when the key is deleted, the lease ends, or this candidate leaves. */
  get lost(): AbortSignal {
    return this.#turn.signal;
  }

  /** Resolves, with the revision of that, when this candidate is the first. Rejects with an EtcdError, out of the queue. */
  win(value: Uint8Array, { signal }: CallOptions = {}): Promise<bigint> {
    return this.#contend(signal, (ends) => this.#queue(value, ends));
  }

  /** Resolves to whether this candidate is the first. It joins no queue. Rejects with an EtcdError. */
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
      // A caller that has given up need not wait for that.
      this.leave().catch(() => {});
      throw error;
    }
  }

  /** A key in the queue, however short-lived, would make another such attempt fail although no candidate holds the name. */
  async #claim(options: CallOptions): Promise<boolean> {
    const { key } = this, first = firstOf(this.#name);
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
    const turn = this.#turn = new AbortController(), { signal } = turn, { lost } = this.lease;
    const onLost = () => turn.abort(lost.reason);
    if (lost.aborted) onLost();
    listen(lost, onLost);
    for (let waitMs = GUARD_DELAY_MS; !signal.aborted; waitMs = GUARD_RETRY_MS) {
      try {
        await pause(waitMs, signal);
        await this.#untilRemoved(signal);
        turn.abort(new EtcdError("ABORTED", "the key of the lock or leadership was deleted"));
      } catch {
        // Meanwhile the lease still guards it.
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
    const { kvs, header: last } = await readAll(this.#caller, { key }, { signal });
    if (kvs.length === 0) throw new EtcdError("ABORTED", "mutex: session is expired");
    return last!.revision;
  }

  async #waitForThoseBefore(queue: ReturnType<typeof prefixRange>, signal: AbortSignal): Promise<void> {
    for (;;) {
      const { kvs, header } = await readAll(this.#caller, {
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

  /** Whether its key still exists. */
  async isQueued(options?: CallOptions): Promise<boolean> {
    return await this.#queuedAt(options) !== undefined;
  }

  /** Resolves when its key has been deleted. Rejects with an EtcdError if the lease ends first. */
  untilRemoved(): Promise<void> {
    return this.#untilRemoved(this.lease.lost);
  }

  async #untilRemoved(signal: AbortSignal): Promise<void> {
    for (let since; (since = await this.#caller.persist(() => this.#queuedAt({ signal }), signal)) !== undefined;) {
      await waitForDelete(this.#caller, this.key, since, signal);
    }
  }

  /** Undefined if the key is gone. */
  async #queuedAt(options: CallOptions | undefined): Promise<ResponseHeader | undefined> {
    const { kvs, header } = await this.#caller.call(KV.range, { key: this.key }, options);
    return kvs[0]?.create_revision === this.#createRevision ? header : undefined;
  }

  /** Changes the value, for those who observe. */
  proclaim(value: Uint8Array, options?: CallOptions): Promise<void> {
    return this.#proclamations.run(options, (queued) => this.#write(value, queued));
  }

  /** The mod revision keeps an attempt that arrives late from undoing a later change. */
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

  /** Lets the next one in. It outlasts an outage, and `signal` too: a key that stays on a renewed lease blocks all others. */
  leave({ signal }: CallOptions = {}): Promise<void> {
    const { lost } = this.lease;
    this.#endTurn();
    this.#leaving ??= this.afterProclamations(() => this.#deleteKey()).catch((error) => {
      // The key goes with its lease.
      if (lost.aborted) return;
      this.#leaving = undefined;
      throw error;
    }).finally(this.#letNextIn);
    return unlessAborted(this.#leaving, signal);
  }

  /** @internal `remove` would make the proclamations fail that were called before it, so it waits. `lost` does not. */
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

  /** Without a response to the request that queues, `expectLateKey` deletes the key. */
  async #deleteKey(): Promise<void> {
    if (this.#createRevision !== 0n) {
      await deleteCreatedAt(this.#caller, this.key, this.#createRevision, this.lease.lost);
    }
  }
}

/**
 * Who is the first for `name`, now and whenever that, or what the first proclaims, changes. With `hasVacancies`, a response
 * without a key says that there is none. The other `options` are for the first read.
 */
export async function* observeLeader(
  caller: Caller,
  name: string,
  signal?: AbortSignal,
  options?: CallOptions & { readonly hasVacancies?: boolean },
): AsyncGenerator<RangeResponse, void, undefined> {
  const range = prefixRange(toBytes(`${name}/`)), first = firstOf(name);
  let shown: KeyValue | undefined;
  for (
    let response = await caller.call(KV.range, first, { ...options, signal }), isFirst = true;;
    response = await readAll(caller, first, { signal }), isFirst = false
  ) {
    const [leader] = response.kvs;
    // A replaced store may repeat a revision.
    const isShown = leader?.mod_revision === shown?.mod_revision && leader?.lease === shown?.lease;
    if ((isFirst || !isShown) && (leader !== undefined || options?.hasVacancies)) yield response;
    shown = leader;
    // The next change of the leader's own key; without a leader, of any.
    const watched = leader === undefined ? range : { key: leader.key };
    const create = { ...watched, start_revision: response.header!.revision + 1n };
    const responses = watchResponses(caller, create, checking(caller, watched.key, response.header, { signal }));
    for await (const { header, canceled, compact_revision, cancel_reason, events } of responses) {
      if (canceled && compact_revision === 0n) throw refusalOf(cancel_reason);
      if (leader === undefined || canceled || events.some((event) => event.type === EVENT_DELETE)) break;
      for (const { kv } of events) {
        throwIfAborted(signal, caller.closed);
        shown = kv!;
        yield { header, kvs: [kv!], more: false, count: 0n };
      }
    }
  }
}
