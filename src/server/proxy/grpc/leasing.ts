/**
 * Serves linearizable reads from this proxy's memory. It uses the protocol of etcd's `client/v3/leasing`, so etcd's
 * proxies can take part.
 *
 * A proxy must own a key to serve its reads. It claims the key by creating a leasing key (the prefix plus the key),
 * attached to the proxy's lease. Every write is a transaction that first checks that no other proxy owns the key. If
 * one does, the writer puts "REVOKE" into the leasing key, and waits until the owner has dropped its cached value and
 * deleted the leasing key.
 *
 * All clients have to use the proxies of a prefix. A write that bypasses them, or the enabling of authentication, is
 * noticed only because an owned key is read from the cluster again every CACHE_TTL_MS.
 */

import {
  bytesFromLatin1,
  compareBytes,
  concatBytes,
  EMPTY_BYTES,
  isFromKey,
  latin1,
  prefixEnd,
  utf8,
} from "../../../base/bytes.ts";
import type { Handles } from "../../../base/handles.ts";
import { CLIENT_RETRY_MS } from "../../../base/limits.ts";
import { hasFilters, type RangeOptions, type RangeRequest as Range } from "../../../base/range_request.ts";
import {
  PROXY_CACHE_SIZE_MAX,
  PROXY_CACHED_RANGE_SIZE_MAX,
  PROXY_REGISTRATION_RETRY_MS,
  PROXY_SYNC_TIMEOUT_MS,
} from "./limits.ts";
import { type Client, type Entry, EtcdError, type Lease } from "../../../client/mod.ts";
import {
  type Init,
  KV,
  type Method,
  RangeRequest,
  RangeResponse,
  type RequestOp,
  type ResponseHeader,
  type ResponseOp,
  TxnRequest,
  TxnResponse,
} from "../../../client/messages/mod.ts";
import { CompareTarget } from "../../../gen/fields/etcdserverpb.ts";
import { type Clock, sleep } from "../../../io/clock.ts";
import { Code, factsOf, type RpcError, statusOf, type UnaryCall } from "../../../transport/rpc/call/mod.ts";
import { type RequestOp as Operation, SortOrder, SortTarget } from "../../../transport/wire/mod.ts";
import { type Ask, forwardCall, type ForwardOptions, respondBy, type Translation, tryReply } from "./forward.ts";
import { passedHeaders } from "./passed_on.ts";
import { CACHE_TTL_MS } from "./range_cache.ts";
import type { Upstream } from "./upstream.ts";
import { writtenBy, type WrittenKeys } from "./written_keys.ts";

/** The maximum number of keys that a proxy with --experimental-leasing-prefix owns. */
const PROXY_LEASED_KEYS_MAX = 16 * 1024;
/** The TTL of the proxy's lease in seconds, and so how long its keys stay owned after a crash (etcd's value). */
const PROXY_LEASING_TTL = 60;
/** How long the proxy does not claim a key again after a writer has revoked its ownership (etcd's value). */
const PROXY_LEASING_PAUSE_MS = 2000;
/** How long a writer waits for a leasing key's deletion before it tries again anyway. */
const PROXY_REVOKE_WAIT_MS = 500;

/** The value that a writer puts into a leasing key (frozen: etcd's proxies look for it). */
const REVOKE = "REVOKE";
const { CREATE: CREATE_REVISION, LEASE } = CompareTarget;

/** A key that this proxy owns. */
interface Owned {
  /** The create revision of the leasing key. */
  readonly revision: bigint;
  /** The response that the cluster would give to a plain read of the key. */
  response: RangeResponse;
  /** The number of writes in flight. While there are any, the current value is unknown. */
  writeCount: number;
  /** When the proxy sent the last read of this key that the cluster allowed. */
  verifiedMs: number;
}

export type Write = Exclude<Operation, { kind: "range" | "none" }>;

/** The RPC of each kind of write, and its fields in RequestOp and ResponseOp, for wrapping it in a transaction. */
const OPERATIONS: Record<Write["kind"], [Method<unknown, unknown>, keyof RequestOp, keyof ResponseOp]> = {
  put: [KV.put, "request_put", "response_put"],
  delete: [KV.deleteRange, "request_delete_range", "response_delete_range"],
  txn: [KV.txn, "request_txn", "response_txn"],
};

/** The result of the client's operation inside the proxy's transaction. */
interface Responded {
  readonly header: ResponseHeader | undefined;
  readonly response: ResponseOp;
}

export interface LeasingOptions {
  readonly upstream: Upstream;
  /** The client for the proxy's own lease, and for watching and deleting leasing keys. */
  readonly client: Client;
  readonly clock: Clock;
  readonly prefix: Uint8Array;
  /** The proxy's namespace prefix, which must be added to every key that is passed to `client`. */
  readonly namespace: Uint8Array;
  /** Translates transactions into the namespace. */
  readonly translation: Translation | undefined;
}

export class Leasing {
  readonly #options: LeasingOptions;
  /** Undefined while the proxy has no lease, and so cannot own keys. */
  #lease: Lease | undefined;
  readonly #owned = new Map<string, Owned>();
  /** The total size of the owned keys and their values. */
  #size = 0;
  /** The keys being acquired, each with the last revision at which its leasing key was revoked or deleted. */
  readonly #acquiring = new Map<string, bigint>();
  /** When the ownership of each key was revoked. Other proxies write such a key, so it is not claimed for a while. */
  readonly #revokedMs = new Map<string, number>();
  /** Writers that wait until a leasing key is gone. */
  readonly #waiting = new Map<string, Set<() => void>>();
  readonly #stopped = new AbortController();
  readonly #running: Promise<void>;

  constructor(options: LeasingOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** Serves a range from memory if possible, and forwards it otherwise. `range` is the decoded `request`. */
  range(call: UnaryCall, request: Uint8Array, range: Range, options: ForwardOptions): void | Promise<void> {
    // The cluster must check the permissions of every call with credentials.
    if (isPlain(range) && !range.serializable && passedHeaders(call).every(([name]) => name === "hasleader")) {
      const owned = this.#owned.get(latin1(range.key));
      if (owned !== undefined && !this.#isVerified(owned)) {
        return this.#respond(call, options, (ask) => this.#verify(ask, owned, range, request, options));
      }
      const found = this.#read(range);
      if (found !== undefined) {
        options.onOutcome?.(found);
        if (tryReply(call, found)) return;
      } else if (this.#mayAcquire(range.key)) {
        return this.#respond(call, options, (ask) => this.#acquire(ask, range, request, options));
      }
    }
    forwardCall(this.#options.upstream, call, request, options);
  }

  /** Executes a write once no other proxy owns its keys. `write` is the decoded `request`. */
  write(call: UnaryCall, request: Uint8Array, write: Write, options: ForwardOptions): void | Promise<void> {
    const written = writtenBy(write);
    const isTxn = write.kind === "txn";
    // A write with an empty key changes nothing, because the cluster refuses it.
    const changesNothing = isTxn ? written.length === 0 : written[0].key.length === 0;
    if (changesNothing) return forwardCall(this.#options.upstream, call, request, options);
    const [rpc, requestField, responseField] = OPERATIONS[write.kind];
    const operation = { [requestField]: rpc.request.decode(request) };
    return this.#respond(call, options, async (ask) => {
      const { header, response } = isTxn || written[0].rangeEnd.length > 0
        ? await this.#writeMany(ask, written, operation)
        : await this.#writeOne(ask, written[0].key, operation);
      return rpc.response.encode({ ...response[responseField], header });
    });
  }

  #respond(call: UnaryCall, options: ForwardOptions, by: (ask: Ask) => Promise<Uint8Array>): Promise<void> {
    return respondBy(this.#options.upstream, call, async (ask) => {
      const response = await by(ask);
      options.onOutcome?.(response);
      return response;
    }).catch((error) => {
      options.onOutcome?.(undefined);
      throw error;
    });
  }

  async #txn(ask: Ask, request: Init<TxnRequest>): Promise<TxnResponse> {
    return TxnResponse.decode(await ask(KV.txn.path, TxnRequest.encode(request), this.#options.translation));
  }

  #leasingKey(key: Uint8Array): Uint8Array {
    return concatBytes([this.#options.prefix, key]);
  }

  // --- Reading

  /** Returns the response from memory, or undefined if the cluster has to be asked. */
  #read(range: Range): Uint8Array | undefined {
    const owned = this.#owned.get(latin1(range.key));
    if (owned === undefined || owned.writeCount > 0 || this.#lease?.isHeld !== true) return undefined;
    return resultOf(range, owned.response);
  }

  /**
   * Whether the cluster has recently allowed a read of the key. Any interruption since then voids that, because a
   * member also breaks the proxy's watch when authentication is enabled.
   */
  #isVerified({ verifiedMs }: Owned): boolean {
    const { clock, upstream } = this.#options;
    return clock.monotonicMs() < verifiedMs + CACHE_TTL_MS && verifiedMs > upstream.interruptedMs;
  }

  /** Reads an owned key from the cluster again, on behalf of the client. */
  async #verify(
    ask: Ask,
    owned: Owned,
    range: Range,
    request: Uint8Array,
    { translation }: ForwardOptions,
  ): Promise<Uint8Array> {
    const { key } = range;
    const askedMs = this.#options.clock.monotonicMs();
    this.#updateCached(
      key,
      owned,
      RangeResponse.decode(await ask(KV.range.path, RangeRequest.encode({ key }), translation)),
    );
    owned.verifiedMs = askedMs;
    return this.#read(range) ?? await ask(KV.range.path, request, translation);
  }

  #mayAcquire(key: Uint8Array): boolean {
    const id = latin1(key);
    const revokedMs = this.#revokedMs.get(id) ?? -Infinity;
    const isRecentlyRevoked = this.#options.clock.monotonicMs() - revokedMs < PROXY_LEASING_PAUSE_MS;
    if (!isRecentlyRevoked) this.#revokedMs.delete(id);
    return !isRecentlyRevoked && this.#lease?.isHeld === true && !this.#acquiring.has(id) && !this.#owned.has(id) &&
      this.#owned.size + this.#acquiring.size < PROXY_LEASED_KEYS_MAX;
  }

  /** Reads a key, and tries to become its owner by creating its leasing key, so that this proxy may cache it. */
  async #acquire(ask: Ask, range: Range, request: Uint8Array, options: ForwardOptions): Promise<Uint8Array> {
    const { key } = range;
    const id = latin1(key);
    const leasingKey = this.#leasingKey(key);
    const lease = this.#lease!;
    const verifiedMs = this.#options.clock.monotonicMs();
    this.#acquiring.set(id, 0n);
    try {
      const { succeeded, responses, header } = await this.#txn(ask, {
        // Acquire the key only if it has no owner and no lease: a key with a lease may expire without any write.
        compare: [
          { key: leasingKey, target: CREATE_REVISION, create_revision: 0n },
          { key, target: LEASE, lease: 0n },
        ],
        success: [{ request_range: { key } }, { request_put: { key: leasingKey, lease: lease.id } }],
        failure: [{ request_range: { key } }],
      });
      const response = { ...responses[0].response_range!, header };
      const isOurs = succeeded && lease === this.#lease && this.#acquiring.get(id)! <= header!.revision;
      if (isOurs && this.#hasRoomFor(response)) {
        this.#owned.set(id, { revision: header!.revision, response, writeCount: 0, verifiedMs });
        this.#size += sizeOf(response);
        return resultOf(range, response);
      }
      if (succeeded) void this.#release(key, header!.revision);
    } catch (error) {
      // Fall back on a plain read. If the transaction did create a leasing key, that is released when a writer asks.
      if ((error as RpcError).code !== Code.UNAVAILABLE) throw error;
    } finally {
      this.#acquiring.delete(id);
    }
    return await ask(KV.range.path, request, options.translation);
  }

  // --- Writing

  /** Writes one key. If this proxy owns the key, it keeps the ownership. */
  async #writeOne(ask: Ask, key: Uint8Array, operation: Init<RequestOp>): Promise<Responded> {
    const id = latin1(key);
    const leasingKey = this.#leasingKey(key);
    for (;;) {
      const owned = this.#owned.get(id);
      const gone = this.#whenGone(id);
      if (owned !== undefined) owned.writeCount++;
      try {
        const { succeeded, responses, header } = await this.#txn(ask, {
          compare: [{ key: leasingKey, target: CREATE_REVISION, create_revision: owned?.revision ?? 0n }],
          success: [operation, { request_range: { key } }],
          failure: [{ request_put: { key: leasingKey, value: utf8(REVOKE), ignore_lease: true } }],
        });
        if (succeeded) {
          const response = { ...responses[1].response_range!, header };
          if (owned !== undefined) this.#updateCached(key, owned, response);
          return { header, response: responses[0] };
        }
        // The comparison has failed, so this proxy does not own the key.
        if (owned !== undefined) this.#forget(id, owned);
        await gone.wait();
      } catch (error) {
        // The failed write may have changed the value, so give up the ownership and the cached value.
        const wasOurs = owned !== undefined && this.#forget(id, owned);
        if (wasOurs) await this.#release(key, owned.revision);
        // KEY_NOT_FOUND may concern a leasing key that was just deleted, or the client's own request. In the latter
        // case, the retry without ownership fails again.
        if (!wasOurs || factsOf(statusOf(error)).reason !== "KEY_NOT_FOUND") throw error;
      } finally {
        if (owned !== undefined) owned.writeCount--;
        gone.end();
      }
    }
  }

  /** Executes `operation` once no proxy owns a key of `written`. */
  async #writeMany(ask: Ask, written: readonly WrittenKeys[], operation: Init<RequestOp>): Promise<Responded> {
    const ranges = written.map(({ key, rangeEnd: end }) => ({
      key: this.#leasingKey(key),
      range_end: end.length === 0 ? end : isFromKey(end) ? prefixEnd(this.#options.prefix) : this.#leasingKey(end),
    }));
    for (;;) {
      for (const [id, owned] of this.#owned) {
        const key = bytesFromLatin1(id);
        if (written.some((range) => isIn(key, range)) && this.#forget(id, owned)) {
          await this.#release(key, owned.revision);
        }
      }
      const { succeeded, responses, header } = await this.#txn(ask, {
        compare: ranges.map((range) => ({ ...range, target: CREATE_REVISION, create_revision: 0n })),
        success: [operation],
        failure: ranges.map((range) => ({ request_range: { ...range, keys_only: true } })),
      });
      if (succeeded) return { header, response: responses[0] };
      for (const { key, create_revision } of responses.flatMap((each) => each.response_range?.kvs ?? [])) {
        const gone = this.#whenGone(latin1(key.subarray(this.#options.prefix.length)));
        try {
          const asked = await this.#txn(ask, {
            compare: [{ key, target: CREATE_REVISION, create_revision }],
            success: [{ request_put: { key, value: utf8(REVOKE), ignore_lease: true } }],
          });
          if (asked.succeeded) await gone.wait();
        } finally {
          gone.end();
        }
      }
    }
  }

  /** Updates an owned key's cached value after this proxy has written or read the key. */
  #updateCached(key: Uint8Array, owned: Owned, response: RangeResponse): void {
    if (response.header!.revision <= owned.response.header!.revision) return;
    if (!this.#forget(latin1(key), owned)) return;
    // A key with a lease may expire without any write, so it cannot stay owned.
    if (response.kvs.some(({ lease }) => lease !== 0n) || !this.#hasRoomFor(response)) {
      return void this.#release(key, owned.revision);
    }
    owned.response = response;
    this.#owned.set(latin1(key), owned);
    this.#size += sizeOf(response);
  }

  /** Starts to listen for the deletion of the leasing key of `id`. `wait` resolves on that, or after a timeout. */
  #whenGone(id: string) {
    const waiting = this.#waiting.get(id) ?? new Set();
    this.#waiting.set(id, waiting);
    let wake = () => {};
    const gone = new Promise<void>((resolve) => wake = resolve);
    waiting.add(wake);
    return {
      wait: async () => {
        const timer = this.#options.clock.after(PROXY_REVOKE_WAIT_MS, wake);
        await gone;
        timer.cancel();
      },
      end: () => {
        waiting.delete(wake);
        if (waiting.size === 0 && this.#waiting.get(id) === waiting) this.#waiting.delete(id);
      },
    };
  }

  // --- Ownership

  #hasRoomFor(response: RangeResponse): boolean {
    const size = sizeOf(response);
    return size <= PROXY_CACHED_RANGE_SIZE_MAX && this.#size + size <= PROXY_CACHE_SIZE_MAX;
  }

  /** Drops an owned key from memory. Returns whether it was still owned. */
  #forget(id: string, owned: Owned): boolean {
    if (this.#owned.get(id) !== owned) return false;
    this.#size -= sizeOf(owned.response);
    return this.#owned.delete(id);
  }

  /**
   * Deletes the leasing key that was created at `revision`. Never rejects, since the key expires with the lease anyway.
   */
  async #release(key: Uint8Array, revision: bigint): Promise<void> {
    const { client, namespace } = this.#options;
    const leasingKey = concatBytes([namespace, this.#leasingKey(key)]);
    const signal = this.#lease?.lost ?? this.#stopped.signal;
    const request = {
      compare: [{ key: leasingKey, target: CREATE_REVISION, create_revision: revision }],
      success: [{ request_delete_range: { key: leasingKey } }],
    };
    while (!signal.aborted) {
      try {
        await client.call(KV.txn, request, { signal });
        return;
      } catch {
        await sleep(this.#options.clock, CLIENT_RETRY_MS);
      }
    }
  }

  /** Keeps a lease alive, and watches the leasing keys for revocations and deletions. */
  async #run(): Promise<void> {
    const { client, namespace, prefix } = this.#options;
    const keys = concatBytes([namespace, prefix]);
    while (!this.#stopped.signal.aborted) {
      let lease: Lease | undefined;
      try {
        lease = await client.lease(PROXY_LEASING_TTL, { signal: this.#stopped.signal });
        const { header } = await client.call(KV.range, { key: keys }, { signal: lease.lost });
        const signal = AbortSignal.any([lease.lost, this.#stopped.signal]);
        const events = client.watch(keys, { fromRevision: Number(header!.revision) + 1, signal });
        this.#lease = lease;
        for await (const event of events) {
          // Events were missed, so revoke the lease, which releases all owned keys.
          if (event.type === "reset") break;
          if (event.type === "delete") {
            this.#onLeasingKeyDeleted(event.keyBytes.subarray(keys.length), BigInt(event.revision));
          } else if (event.entry.text() === REVOKE) this.#onRevokeRequested(event.entry, keys.length, lease);
        }
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
      }
      this.#lease = undefined;
      this.#owned.clear();
      this.#size = 0;
      await lease?.revoke({ signal: AbortSignal.timeout(PROXY_SYNC_TIMEOUT_MS) }).catch(() => {});
      if (!this.#stopped.signal.aborted) await sleep(this.#options.clock, PROXY_REGISTRATION_RETRY_MS);
    }
  }

  #onLeasingKeyDeleted(key: Uint8Array, revision: bigint): void {
    const id = latin1(key);
    const owned = this.#owned.get(id);
    if (owned !== undefined && owned.revision < revision) this.#forget(id, owned);
    if (this.#acquiring.has(id)) this.#acquiring.set(id, revision);
    for (const wake of this.#waiting.get(id) ?? []) wake();
  }

  #onRevokeRequested(entry: Entry, prefixSize: number, lease: Lease): void {
    if (entry.lease !== lease.id) return;
    const key = entry.keyBytes.slice(prefixSize);
    const id = latin1(key);
    if (this.#acquiring.has(id)) this.#acquiring.set(id, BigInt(entry.modRevision));
    const owned = this.#owned.get(id);
    if (owned !== undefined) this.#forget(id, owned);
    this.#revokedMs.set(id, this.#options.clock.monotonicMs());
    if (this.#revokedMs.size > PROXY_LEASED_KEYS_MAX) this.#revokedMs.delete(this.#revokedMs.keys().next().value!);
    void this.#release(key, BigInt(entry.createRevision));
  }

  /** Releases all owned keys. */
  async stop(): Promise<void> {
    this.#stopped.abort(new EtcdError("CANCELED", "the proxy ends"));
    await this.#running;
  }
}

function sizeOf({ kvs }: RangeResponse): number {
  return kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}

// These limits have no effect on a read of a single key.
type Irrelevant = "limit" | "sizeMax";
type Checked = "key" | "rangeEnd" | "revision" | "sortOrder" | "sortTarget";
true satisfies Handles<RangeOptions, Checked | "keysOnly" | "countOnly" | Irrelevant>;

/** Whether the range reads one key at the current revision. Only members evaluate filters, and check sort options. */
function isPlain(range: Range): boolean {
  const isSorted = range.sortOrder !== SortOrder.NONE || range.sortTarget !== SortTarget.KEY;
  return range.key.length > 0 && range.rangeEnd.length === 0 && range.revision <= 0 && !hasFilters(range) && !isSorted;
}

/** The encoded response to a range of one key, given the response to a plain read of that key. */
function resultOf({ countOnly, keysOnly }: Range, plain: RangeResponse): Uint8Array {
  const kvs = countOnly ? [] : plain.kvs.map((kv) => keysOnly ? { ...kv, value: EMPTY_BYTES } : kv);
  return RangeResponse.encode({ ...plain, kvs });
}

function isIn(key: Uint8Array, { key: first, rangeEnd: end }: WrittenKeys): boolean {
  if (end.length === 0) return compareBytes(key, first) === 0;
  return compareBytes(key, first) >= 0 && (isFromKey(end) || compareBytes(key, end) < 0);
}
