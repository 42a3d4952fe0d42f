/**
 * Linearizable reads out of this proxy's memory: the protocol of etcd's `client/v3/leasing`, so that its proxies can take part.
 *
 * A proxy that serves reads of a key by itself owns it, and says so by a leasing key, the prefix in front of the key, which hangs
 * on the owner's lease. Keys are written only while no other proxy owns them, in one transaction with the look at that. If another
 * does, the writer puts "REVOKE" into the leasing key, and waits until the owner has forgotten the value and deleted it.
 *
 * All clients have to use the proxies of a prefix. A write that bypasses them, or the enabling of authentication, is noticed
 * only because an owned key is read from the cluster again every CACHE_TTL_MS.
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

/** Keys whose reads a proxy with --experimental-leasing-prefix serves by itself. */
const PROXY_LEASED_KEYS_MAX = 16 * 1024;
/** Seconds for which these stay its own after its end (etcd's value). */
const PROXY_LEASING_TTL = 60;
/** Milliseconds for which it leaves a key to others after a client has written it (etcd's value). */
const PROXY_LEASING_PAUSE_MS = 2000;
/** Milliseconds after which a writer looks again whether a key is free, if it has not heard of it. */
const PROXY_REVOKE_WAIT_MS = 500;

/** What a writer puts into a leasing key (frozen: etcd's proxies look for it). */
const REVOKE = "REVOKE";
const { CREATE: CREATE_REVISION, LEASE } = CompareTarget;

/** A key that this proxy owns. */
interface Owned {
  /** At which the leasing key was made. */
  readonly revision: bigint;
  /** What the cluster would return for a plain read. */
  response: RangeResponse;
  /** Writes that are under way: what they make of the value is not known yet. */
  writeCount: number;
  /** When the request was sent by which the cluster last allowed a read of it. */
  verifiedMs: number;
}

export type Write = Exclude<Operation, { kind: "range" | "none" }>;

/** A client's write becomes an operation of our transaction: its RPC, and its fields in RequestOp and ResponseOp. */
const OPERATIONS: Record<Write["kind"], [Method<unknown, unknown>, keyof RequestOp, keyof ResponseOp]> = {
  put: [KV.put, "request_put", "response_put"],
  delete: [KV.deleteRange, "request_delete_range", "response_delete_range"],
  txn: [KV.txn, "request_txn", "response_txn"],
};

/** What a transaction of ours has returned for the client's own operation. */
interface Responded {
  readonly header: ResponseHeader | undefined;
  readonly response: ResponseOp;
}

export interface LeasingOptions {
  readonly upstream: Upstream;
  /** For the proxy's own lease. */
  readonly client: Client;
  readonly clock: Clock;
  readonly prefix: Uint8Array;
  /** In front of all keys, as `client` sees them. */
  readonly namespace: Uint8Array;
  /** Of transactions into that namespace. */
  readonly translation: Translation | undefined;
}

export class Leasing {
  readonly #options: LeasingOptions;
  /** Undefined: nothing can be owned at present. */
  #lease: Lease | undefined;
  readonly #owned = new Map<string, Owned>();
  /** Bytes of their keys and values. */
  #size = 0;
  /** Keys that are being acquired, with the last revision at which another proxy wanted them or their leasing keys went. */
  readonly #acquiring = new Map<string, bigint>();
  /** When a key was taken from us: others write it, so it is not worth owning for a while. */
  readonly #left = new Map<string, number>();
  /** Writers that wait until a leasing key is gone. */
  readonly #waiting = new Map<string, Set<() => void>>();
  readonly #stopped = new AbortController();
  readonly #running: Promise<void>;

  constructor(options: LeasingOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** As `forwardCall`; `range` is the decoded `request`. */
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

  /** As `forwardCall`; `write` is the decoded `request`. */
  write(call: UnaryCall, request: Uint8Array, write: Write, options: ForwardOptions): void | Promise<void> {
    const written = writtenBy(write), isTxn = write.kind === "txn";
    // The cluster refuses an empty key.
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

  // Reading

  /** Undefined: the cluster has to be asked. */
  #read(range: Range): Uint8Array | undefined {
    const owned = this.#owned.get(latin1(range.key));
    if (owned === undefined || owned.writeCount > 0 || this.#lease?.isHeld !== true) return undefined;
    return resultOf(range, owned.response);
  }

  /** A member also breaks our watch when authentication is enabled, so an interruption ends the trust early. */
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
    this.#renew(key, owned, RangeResponse.decode(await ask(KV.range.path, RangeRequest.encode({ key }), translation)));
    owned.verifiedMs = askedMs;
    return this.#read(range) ?? await ask(KV.range.path, request, translation);
  }

  #mayAcquire(key: Uint8Array): boolean {
    const id = latin1(key);
    const leftMs = this.#left.get(id) ?? -Infinity;
    const isLeft = this.#options.clock.monotonicMs() - leftMs < PROXY_LEASING_PAUSE_MS;
    if (!isLeft) this.#left.delete(id);
    return !isLeft && this.#lease?.isHeld === true && !this.#acquiring.has(id) && !this.#owned.has(id) &&
      this.#owned.size + this.#acquiring.size < PROXY_LEASED_KEYS_MAX;
  }

  /** Reads a key, and owns it from then on if no other proxy does. */
  async #acquire(ask: Ask, range: Range, request: Uint8Array, options: ForwardOptions): Promise<Uint8Array> {
    const { key } = range;
    const id = latin1(key), leasingKey = this.#leasingKey(key), lease = this.#lease!;
    const verifiedMs = this.#options.clock.monotonicMs();
    this.#acquiring.set(id, 0n);
    try {
      const { succeeded, responses, header } = await this.#txn(ask, {
        // A key with a lease of its own may expire without any write.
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
      // A read may be made again; what the transaction has left is given back when another proxy asks for it.
      if ((error as RpcError).code !== Code.UNAVAILABLE) throw error;
    } finally {
      this.#acquiring.delete(id);
    }
    return await ask(KV.range.path, request, options.translation);
  }

  // Writing

  /** Changes one key, which stays ours if it is. */
  async #writeOne(ask: Ask, key: Uint8Array, operation: Init<RequestOp>): Promise<Responded> {
    const id = latin1(key), leasingKey = this.#leasingKey(key);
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
          if (owned !== undefined) this.#renew(key, owned, response);
          return { header, response: responses[0] };
        }
        // It is not ours any more.
        if (owned !== undefined) this.#forget(id, owned);
        await gone.wait();
      } catch (error) {
        // It is unknown whether the value has changed.
        const wasOurs = owned !== undefined && this.#forget(id, owned);
        if (wasOurs) await this.#release(key, owned.revision);
        // The leasing key has gone a moment ago, or the request itself asks for what is not there: it shows without us.
        if (!wasOurs || factsOf(statusOf(error)).reason !== "KEY_NOT_FOUND") throw error;
      } finally {
        if (owned !== undefined) owned.writeCount--;
        gone.end();
      }
    }
  }

  /** Changes whatever `operation` does, once no proxy owns a key of `written`. */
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
        const asked = await this.#txn(ask, {
          compare: [{ key, target: CREATE_REVISION, create_revision }],
          success: [{ request_put: { key, value: utf8(REVOKE), ignore_lease: true } }],
        }).finally(() => gone.end());
        if (asked.succeeded) await gone.wait();
      }
    }
  }

  /** After a write or a read of our own. */
  #renew(key: Uint8Array, owned: Owned, response: RangeResponse): void {
    if (response.header!.revision <= owned.response.header!.revision) return;
    if (!this.#forget(latin1(key), owned)) return;
    // With a lease it may expire without any write.
    if (response.kvs.some(({ lease }) => lease !== 0n) || !this.#hasRoomFor(response)) {
      return void this.#release(key, owned.revision);
    }
    owned.response = response;
    this.#owned.set(latin1(key), owned);
    this.#size += sizeOf(response);
  }

  /** Resolves when the leasing key of `id` was deleted since this call, or may have been. */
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

  // Owning

  #hasRoomFor(response: RangeResponse): boolean {
    const size = sizeOf(response);
    return size <= PROXY_CACHED_RANGE_SIZE_MAX && this.#size + size <= PROXY_CACHE_SIZE_MAX;
  }

  /** Whether it was still ours. */
  #forget(id: string, owned: Owned): boolean {
    if (this.#owned.get(id) !== owned) return false;
    this.#size -= sizeOf(owned.response);
    return this.#owned.delete(id);
  }

  /** Deletes our leasing key, made at `revision`. Never rejects: with our lease it goes in any case. */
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

  /** Keeps a lease, and hears of those who want our keys. */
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
          // Something was missed: the lease takes all that is ours with it.
          if (event.type === "reset") break;
          if (event.type === "delete") this.#hearGone(event.keyBytes.subarray(keys.length), BigInt(event.revision));
          else if (event.entry.text() === REVOKE) this.#hearWanted(event.entry, keys.length, lease);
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

  #hearGone(key: Uint8Array, revision: bigint): void {
    const id = latin1(key);
    const owned = this.#owned.get(id);
    if (owned !== undefined && owned.revision < revision) this.#forget(id, owned);
    if (this.#acquiring.has(id)) this.#acquiring.set(id, revision);
    for (const wake of this.#waiting.get(id) ?? []) wake();
  }

  #hearWanted(entry: Entry, prefixSize: number, lease: Lease): void {
    if (entry.lease !== lease.id) return;
    const key = entry.keyBytes.slice(prefixSize);
    const id = latin1(key);
    if (this.#acquiring.has(id)) this.#acquiring.set(id, BigInt(entry.modRevision));
    const owned = this.#owned.get(id);
    if (owned !== undefined) this.#forget(id, owned);
    this.#left.set(id, this.#options.clock.monotonicMs());
    if (this.#left.size > PROXY_LEASED_KEYS_MAX) this.#left.delete(this.#left.keys().next().value!);
    void this.#release(key, BigInt(entry.createRevision));
  }

  /** Gives all keys back. */
  async stop(): Promise<void> {
    this.#stopped.abort(new EtcdError("CANCELED", "the proxy ends"));
    await this.#running;
  }
}

function sizeOf({ kvs }: RangeResponse): number {
  return kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}

// Limits do not affect one key.
type Irrelevant = "limit" | "sizeMax";
type Checked = "key" | "rangeEnd" | "revision" | "sortOrder" | "sortTarget";
true satisfies Handles<RangeOptions, Checked | "keysOnly" | "countOnly" | Irrelevant>;

/** Whether it reads one key as it is now. Only members evaluate filters, and check sort options. */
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
