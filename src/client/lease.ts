import { TIMER_MS_MAX, timerDelay } from "../base/time/timers.ts";
import { markAsHandle } from "../base/handle.ts";
import { wrongType } from "./arguments.ts";
import type { Caller, CallOptions, QueuedOptions } from "./caller.ts";
import { abortError, EtcdError, isInterruption, isThrottled } from "./error.ts";
import { Lines } from "./lines.ts";
import { KeelsonLease, Lease as LeaseService, type LeaseKeepAliveResponse } from "./messages/mod.ts";
import { CALL, SECONDS } from "./options.ts";
import { randomId } from "./transport.ts";
import { listen, pause, unlisten } from "./waiting.ts";

/** Milliseconds before a renewal that has failed is tried again. */
const RENEWAL_RETRY_MS = 250;
/** The minimum wait for a renewal's response before another renewal is sent alongside it (etcd's value). */
const RENEWAL_AGAIN_MS = 500;

/**
 * The leases that `close` revokes, with their states. "unwanted" means that an earlier revocation has failed. "lost"
 * means that the lease could not be renewed, although the cluster may still have it.
 */
type OwnLeases = Map<bigint, "held" | "unwanted" | "lost">;

const ownLeases = new WeakMap<Caller, OwnLeases>();

/** The time limit for revoking leases in `close`, which promises to finish within two seconds. */
const REVOKE_MS_MAX = 1900;
/**
 * The maximum number of concurrent revocations over `fetch`. Each may need its own connection, and hundreds of TLS
 * handshakes would use up REVOKE_MS_MAX.
 */
const FETCHED_REVOCATIONS_MAX = 16;

/** Revokes the leases of a closed `caller`. A lease that cannot be revoked expires with its TTL. Never rejects. */
export async function revokeAll(caller: Caller): Promise<void> {
  const leases = leasesOf(caller);
  if (leases.size === 0) return;
  const last = caller.reopen();
  const timer = setTimeout(() => last.close(), REVOKE_MS_MAX);
  const ids = [...leases.keys()];
  const length = last.transport.isBidirectional ? ids.length : FETCHED_REVOCATIONS_MAX;
  await Promise.all(Array.from({ length }, async () => {
    while (!last.closed.aborted && ids.length > 0) {
      const id = ids.pop()!;
      await revoke(last, id).then(() => leases.delete(id), () => {});
    }
  }));
  clearTimeout(timer);
  last.close();
}

function leasesOf(caller: Caller): OwnLeases {
  if (!ownLeases.has(caller)) ownLeases.set(caller, new Map());
  return ownLeases.get(caller)!;
}

/**
 * Revokes a lease, and remembers it for a later retry if an outage prevents that. The cluster renews all leases after
 * an outage, so the lease would otherwise block a lock for another full TTL.
 */
async function revoke(caller: Caller, id: bigint, options?: CallOptions): Promise<void> {
  const leases = leasesOf(caller);
  if (!caller.closed.aborted) leases.set(id, "held");
  try {
    const call = () => caller.call(LeaseService.revoke, { ID: id }, options);
    const signal = options?.signal;
    await caller.persist(call, signal, isThrottled).catch((error) => caller.fail(error, signal));
    leases.delete(id);
  } catch (error) {
    // `close` has already revoked the lease.
    if (caller.closed.aborted && !leases.has(id)) return;
    if (isInterruption(error as EtcdError)) leases.set(id, "unwanted");
    else leases.delete(id);
    // NOT_FOUND counts as success: the lease has expired, or the response to an earlier attempt was lost.
    if ((error as EtcdError).status !== "NOT_FOUND") throw error;
  }
}

/** A lease that is renewed until it is revoked, or its client is closed. */
export class Lease implements AsyncDisposable {
  /** The ID that entries show as their `lease`. */
  readonly id: bigint;
  /** The TTL in seconds that the server has granted. */
  readonly ttl: number;
  readonly #caller: Caller;
  readonly #ended = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The `performance.now()` time until which the lease is known to be valid. */
  #untilMs = 0;
  /** Why the last renewal has failed, unless one has succeeded since. */
  #failure: unknown;
  readonly #listeners = new Set<() => void>();
  readonly #candidates = new Lines();
  readonly #keyUsers = new Lines();

  static {
    markAsHandle(this, "Lease");
  }

  /** `askedMs` is the `performance.now()` time at which the lease was requested. */
  constructor(caller: Caller, id: bigint, ttl: number, askedMs: number) {
    this.#caller = caller;
    this.id = id;
    this.ttl = ttl;
    this.#lastUntil(askedMs, ttl);
    leasesOf(caller).set(id, "held");
    if (caller.closed.aborted) this.#end(abortError(caller.closed));
    else listen(caller.closed, this.#onClosed);
    // The renewal loop never rejects. It reports the end of the lease through `lost`.
    void this.#keepAlive();
  }

  readonly #onClosed = () => this.#end(abortError(this.#caller.closed));

  /**
   * Aborted when the lease was revoked, or could not be renewed within its TTL. Its keys are then gone, or soon will
   * be. If a renewal has failed, as with an expired token, its error is the `cause` of the signal's reason.
   */
  get lost(): AbortSignal {
    return this.#ended.signal;
  }

  /** False once `lost` is aborted, or the TTL has passed while this process was paused and `lost` could not fire. */
  get isHeld(): boolean {
    return !this.lost.aborted && performance.now() < this.#untilMs;
  }

  /** @internal The `performance.now()` time until which the lease is known to be valid. */
  get untilMs(): number {
    return this.#untilMs;
  }

  /** @internal Calls `listener` after each renewal, and when the lease ends. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #end(reason: EtcdError): void {
    clearTimeout(this.#timer);
    unlisten(this.#caller.closed, this.#onClosed);
    if (!this.lost.aborted) leasesOf(this.#caller).set(this.id, "lost");
    this.#ended.abort(reason);
    for (const listener of this.#listeners) listener();
  }

  /**
   * Sets the local expiry to `ttl` seconds after the request was sent. The server starts counting later, so the lease
   * never expires there before it does here.
   */
  #lastUntil(askedMs: number, ttl: number): void {
    clearTimeout(this.#timer);
    this.#failure = undefined;
    this.#untilMs = askedMs + ttl * 1000;
    this.#awaitExpiry();
    for (const listener of this.#listeners) listener();
  }

  /** A timer waits for at most 24 days, so a longer TTL takes several. */
  #awaitExpiry(): void {
    const leftMs = this.#untilMs - performance.now();
    const onDue = () => leftMs > TIMER_MS_MAX ? this.#awaitExpiry() : this.#end(gone(this.#failure));
    this.#timer = setTimeout(onDue, timerDelay(leftMs));
  }

  async #keepAlive(): Promise<void> {
    const { signal } = this.#ended;
    const dueMs = () => this.#untilMs - this.ttl * 2000 / 3 - performance.now();
    try {
      for (;;) {
        await pause(dueMs(), signal);
        // Send another renewal if the response is late: a follower that has forwarded one to a silent leader may wait
        // for longer than the TTL. The first is not canceled, because a cluster that is merely slow still responds to
        // it.
        for (const untilMs = this.#untilMs; untilMs === this.#untilMs;) {
          await Promise.race([this.#renew(), pause(Math.max(RENEWAL_AGAIN_MS, this.ttl * 100), signal)]);
        }
      }
    } catch {
      // The lease has ended, which aborts `pause`.
    }
  }

  async #renew(): Promise<void> {
    const { signal } = this.#ended;
    const askedMs = performance.now();
    try {
      const { TTL } = await renew(this.#caller, this.id, { signal, requiresLeader: true });
      if (TTL <= 0n) this.#end(gone());
      else if (!signal.aborted && askedMs + Number(TTL) * 1000 > this.#untilMs) this.#lastUntil(askedMs, Number(TTL));
    } catch (error) {
      // Retry after any error. The expiry timer ends the lease if no renewal succeeds in time.
      this.#failure = error;
      await pause(RENEWAL_RETRY_MS, signal);
    }
  }

  /**
   * @internal Waits until no other candidate in this process uses the lock `name` with this lease, because both would
   * have the same key. Returns a function that admits the next candidate. Rejects with an EtcdError.
   */
  async stepInLine(name: string, signal: AbortSignal): Promise<() => void> {
    const leave = await this.#candidates.enter(name, signal);
    const giveBack = await this.takeKey(name, signal).catch((error) => {
      leave();
      throw error;
    });
    return () => {
      giveBack();
      leave();
    };
  }

  /**
   * @internal Acquires the in-process mutex for this lease's key of the lock `name`, without counting as a candidate
   * for the lock. Resolves to a function that releases the mutex.
   */
  takeKey(name: string, signal: AbortSignal): Promise<() => void> {
    return this.#keyUsers.enter(name, signal);
  }

  /** @internal Whether this client holds or waits for the lock or election `name` with this lease. */
  hasLine(name: string): boolean {
    return this.#candidates.isTaken(name);
  }

  /** Ends the lease, which deletes all its keys. If an outage prevents that, the client's next grant tries again. */
  async revoke(options?: CallOptions): Promise<void> {
    CALL.check(options);
    this.#end(new EtcdError("CANCELED", "the lease was revoked"));
    await revoke(this.#caller, this.id, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.lost.aborted) await this.revoke();
  }
}

function gone(cause?: unknown): EtcdError {
  return new EtcdError("NOT_FOUND", "etcdserver: requested lease not found", { cause });
}

/** Renews a lease once. The response has a TTL of 0 if the lease no longer exists. */
export function renew(caller: Caller, id: bigint, options?: QueuedOptions): Promise<LeaseKeepAliveResponse> {
  const method = caller.transport.isBidirectional ? LeaseService.keepAlive : KeelsonLease.keepAlive;
  return caller.call(method, { ID: id }, options);
}

/** Rounds a TTL up and caps it, so that the server refuses a huge one instead of getting an overflowed, short one. */
export function wholeSeconds(ttl: number): bigint {
  return BigInt(Math.min(Math.ceil(ttl), Number.MAX_SAFE_INTEGER));
}

/** Grants a lease that is not renewed. The client chooses its ID, so that a repeated request grants no second one. */
export async function grantOnce(
  caller: Caller,
  TTL: bigint,
  options?: CallOptions,
): Promise<{ ID: bigint; TTL: bigint }> {
  const ID = new DataView(randomId().buffer).getBigUint64(0) >> 1n;
  try {
    return await caller.call(LeaseService.grant, { ID, TTL }, options);
  } catch (error) {
    if ((error as EtcdError).reason !== "LEASE_ALREADY_EXISTS") throw error;
    const renewed = await renew(caller, ID, options);
    return renewed.TTL > 0n ? renewed : grantOnce(caller, TTL, options);
  }
}

/** Grants a lease of `ttl` seconds that renews itself. */
export async function grant(caller: Caller, ttl: number, options?: CallOptions): Promise<Lease> {
  // A TTL of 0 is allowed, and the server then grants its minimum TTL.
  if (ttl !== 0 && !SECONDS[1](ttl)) throw wrongType("the TTL", SECONDS[0], ttl);
  let askedMs = performance.now();
  const { ID, TTL } = await grantOnce(caller, wholeSeconds(ttl), options);
  for (const [id, state] of caller.closed.aborted ? [] : leasesOf(caller)) {
    if (state === "unwanted") revoke(caller, id).catch(() => {});
    else if (state === "lost") leasesOf(caller).delete(id);
  }
  // Renew after a slow grant, as during a failover. The wait counts against the TTL and could end the lease at once.
  if (performance.now() - askedMs > Number(TTL) * 1000 / 3) {
    askedMs = performance.now();
    if ((await renew(caller, ID, options)).TTL <= 0n) throw gone();
  }
  return new Lease(caller, ID, Number(TTL), askedMs);
}
