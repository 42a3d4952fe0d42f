import { markAsHandle } from "../base/handle.ts";
import { wrongType } from "./arguments.ts";
import type { Caller, CallOptions } from "./caller.ts";
import { abortError, EtcdError, isInterruption, isThrottled } from "./error.ts";
import { Lines } from "./lines.ts";
import { KeelsonLease, Lease as LeaseService, type LeaseKeepAliveResponse } from "./messages/mod.ts";
import { CALL, SECONDS } from "./options.ts";
import { randomId } from "./transport.ts";
import { listen, pause, TIMER_MS_MAX, unlisten } from "./waiting.ts";

/** Milliseconds before a renewal that has failed is tried again. */
const RENEWAL_RETRY_MS = 250;
/** Least milliseconds before a renewal without a response is joined by another (etcd's value). */
const RENEWAL_AGAIN_MS = 500;

/**
 * The leases that `close` revokes. The revocation of an "unwanted" one has failed. A "lost" one could not be renewed, but
 * the cluster may have kept it.
 */
type OwnLeases = Map<bigint, "held" | "unwanted" | "lost">;

const ownLeases = new WeakMap<Caller, OwnLeases>();

/** Milliseconds that a closed client spends on revoking, of the two seconds that `close` promises. */
const REVOKE_MS_MAX = 1900;
/** Revocations at a time with `fetch`. Each may need a connection, and hundreds of TLS handshakes would use up that time. */
const FETCHED_REVOCATIONS_MAX = 16;

/** Revokes the leases of a `caller` that is closed. Those that are left end with their TTL. Never rejects. */
export async function revokeAll(caller: Caller): Promise<void> {
  const leases = leasesOf(caller);
  if (leases.size === 0) return;
  const last = caller.reopen(), timer = setTimeout(() => last.close(), REVOKE_MS_MAX);
  const ids = [...leases.keys()], length = last.transport.isBidirectional ? ids.length : FETCHED_REVOCATIONS_MAX;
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

/** A cluster renews all leases when it returns from an outage. One that could not be revoked would then block a lock for a whole TTL. */
async function revoke(caller: Caller, id: bigint, options?: CallOptions): Promise<void> {
  const leases = leasesOf(caller);
  if (!caller.closed.aborted) leases.set(id, "held");
  try {
    const call = () => caller.call(LeaseService.revoke, { ID: id }, options), signal = options?.signal;
    await caller.persist(call, signal, isThrottled).catch((error) => caller.fail(error, signal));
    leases.delete(id);
  } catch (error) {
    // `close` has revoked it.
    if (caller.closed.aborted && !leases.has(id)) return;
    if (isInterruption(error as EtcdError)) leases.set(id, "unwanted");
    else leases.delete(id);
    // It has run out, or the response to a first attempt was lost.
    if ((error as EtcdError).status !== "NOT_FOUND") throw error;
  }
}

/** A lease that is renewed until it is revoked, or its client is closed. */
export class Lease implements AsyncDisposable {
  /** The ID that entries show as their `lease`. */
  readonly id: bigint;
  /** Seconds that the server has granted. */
  readonly ttl: number;
  readonly #caller: Caller;
  readonly #ended = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** By `performance.now()`. */
  #untilMs = 0;
  readonly #candidates = new Lines();
  readonly #keyUsers = new Lines();

  static {
    markAsHandle(this, "Lease");
  }

  /** `askedMs`: by `performance.now()`, before the lease was granted. */
  constructor(caller: Caller, id: bigint, ttl: number, askedMs: number) {
    this.#caller = caller;
    this.id = id;
    this.ttl = ttl;
    this.#lastUntil(askedMs, ttl);
    leasesOf(caller).set(id, "held");
    if (caller.closed.aborted) this.#end(abortError(caller.closed));
    else listen(caller.closed, this.#onClosed);
    // How it ends is told by `lost`.
    void this.#keepAlive();
  }

  readonly #onClosed = () => this.#end(abortError(this.#caller.closed));

  /** Aborted when the lease was revoked, or could not be renewed within its TTL. Its keys are then gone, or soon will be. */
  get lost(): AbortSignal {
    return this.#ended.signal;
  }

  /** False once `lost` is aborted, and also right after a pause of this process, when no timer has run yet. */
  get isHeld(): boolean {
    return !this.lost.aborted && performance.now() < this.#untilMs;
  }

  #end(reason: EtcdError): void {
    clearTimeout(this.#timer);
    unlisten(this.#caller.closed, this.#onClosed);
    if (!this.lost.aborted) leasesOf(this.#caller).set(this.id, "lost");
    this.#ended.abort(reason);
  }

  /** The server counts from when it has heard of us, which was later than `askedMs`: so it never ends a lease earlier. */
  #lastUntil(askedMs: number, ttl: number): void {
    clearTimeout(this.#timer);
    this.#untilMs = askedMs + ttl * 1000;
    const leftMs = Math.min(TIMER_MS_MAX, this.#untilMs - performance.now());
    this.#timer = setTimeout(() => this.#end(gone()), Math.max(0, leftMs));
  }

  async #keepAlive(): Promise<void> {
    const { signal } = this.#ended;
    const dueMs = () => this.#untilMs - this.ttl * 2000 / 3 - performance.now();
    try {
      for (;;) {
        await pause(dueMs(), signal);
        // A follower that has forwarded a renewal to a silent leader may wait for longer than the TTL. A cluster that is
        // only slow still responds to the first one, so that is not canceled.
        for (const untilMs = this.#untilMs; untilMs === this.#untilMs;) {
          await Promise.race([this.#renew(), pause(Math.max(RENEWAL_AGAIN_MS, this.ttl * 100), signal)]);
        }
      }
    } catch {
      // It has ended.
    }
  }

  async #renew(): Promise<void> {
    const { signal } = this.#ended, askedMs = performance.now();
    try {
      const { TTL } = await renew(this.#caller, this.id, { signal, requiresLeader: true });
      if (TTL <= 0n) this.#end(gone());
      else if (!signal.aborted && askedMs + Number(TTL) * 1000 > this.#untilMs) this.#lastUntil(askedMs, Number(TTL));
    } catch {
      // The timer tells when it is too late.
      await pause(RENEWAL_RETRY_MS, signal);
    }
  }

  /**
   * @internal Waits until no other candidate in this program holds `name` with this lease: on the server both would be the
   * same. Returns a function that lets the next one in. Rejects with an EtcdError.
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

  /** @internal As `stepInLine`, for a task that uses the key of `name` without being a candidate. */
  takeKey(name: string, signal: AbortSignal): Promise<() => void> {
    return this.#keyUsers.enter(name, signal);
  }

  /** @internal Whether a candidate holds or awaits `name` with this lease. */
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

function gone(): EtcdError {
  return new EtcdError("NOT_FOUND", "etcdserver: requested lease not found");
}

/** Renews a lease once. Its TTL is 0 where the lease is gone. */
export function renew(caller: Caller, id: bigint, options?: CallOptions): Promise<LeaseKeepAliveResponse> {
  const method = caller.transport.isBidirectional ? LeaseService.keepAlive : KeelsonLease.keepAlive;
  return caller.call(method, { ID: id }, options);
}

/** A larger number would overflow on the wire into a short TTL. The server refuses this one as too large. */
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

/** `ttl` in seconds. */
export async function grant(caller: Caller, ttl: number, options?: CallOptions): Promise<Lease> {
  // For 0 the server grants its minimum.
  if (ttl !== 0 && !SECONDS[1](ttl)) throw wrongType("the TTL", SECONDS[0], ttl);
  let askedMs = performance.now();
  const { ID, TTL } = await grantOnce(caller, wholeSeconds(ttl), options);
  for (const [id, state] of caller.closed.aborted ? [] : leasesOf(caller)) {
    if (state === "unwanted") revoke(caller, id).catch(() => {});
    else if (state === "lost") leasesOf(caller).delete(id);
  }
  // The time that the request has waited for a failover would count against the lease, and might end it at once.
  if (performance.now() - askedMs > Number(TTL) * 1000 / 3) {
    askedMs = performance.now();
    if ((await renew(caller, ID, options)).TTL <= 0n) throw gone();
  }
  return new Lease(caller, ID, Number(TTL), askedMs);
}
