import { wrongType } from "./arguments.ts";
import type { Caller, CallOptions } from "./caller.ts";
import { abortError, EtcdError } from "./error.ts";
import { KeelsonLease, Lease as LeaseService, type LeaseKeepAliveResponse } from "./messages/mod.ts";
import { CALL, SECONDS } from "./options.ts";
import { pause, TIMER_MS_MAX, unlessAborted } from "./waiting.ts";

/** Milliseconds before a lease whose renewal has failed is renewed again (etcd's value). */
const CLIENT_LEASE_RETRY_MS = 500;

/** A lease that is renewed until it is given back. */
export class Lease implements AsyncDisposable {
  readonly id: bigint;
  /** Seconds that the server has granted. */
  readonly ttl: number;
  readonly #caller: Caller;
  readonly #ended = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** By `performance.now()`. */
  #untilMs = 0;
  /** By name: settled when the last one in line for a lock with this lease has released it. */
  readonly #lines = new Map<string, Promise<void>>();

  /** `askedMs`: by `performance.now()`, before the lease was granted. */
  constructor(caller: Caller, id: bigint, ttl: number, askedMs: number) {
    this.#caller = caller;
    this.id = id;
    this.ttl = ttl;
    this.#lastUntil(askedMs, ttl);
    if (caller.closed.aborted) this.#end(abortError(caller.closed));
    else caller.closed.addEventListener("abort", this.#onClosed);
    // How it ends is told by `lost`.
    void this.#keepAlive();
  }

  readonly #onClosed = () => this.#end(abortError(this.#caller.closed));

  /** Aborted when the lease has run out or was given back: what it holds is then gone, or soon will be. */
  get lost(): AbortSignal {
    return this.#ended.signal;
  }

  /** As `lost`, but also right after this process has stood still, when no timer has run yet. */
  get isHeld(): boolean {
    return !this.lost.aborted && performance.now() < this.#untilMs;
  }

  #end(reason: EtcdError): void {
    clearTimeout(this.#timer);
    this.#caller.closed.removeEventListener("abort", this.#onClosed);
    this.#ended.abort(reason);
  }

  /** The server counts from when it has heard of us, which was later than `askedMs`: so it never ends a lease earlier. */
  #lastUntil(askedMs: number, ttl: number): void {
    clearTimeout(this.#timer);
    this.#untilMs = askedMs + ttl * 1000;
    const leftMs = Math.min(TIMER_MS_MAX, this.#untilMs - performance.now());
    this.#timer = setTimeout(() => this.#end(gone()), leftMs);
  }

  async #keepAlive(): Promise<void> {
    const { signal } = this.#ended;
    for (let waitMs = this.ttl * 1000 / 3; !signal.aborted;) {
      try {
        await pause(waitMs, signal);
        const askedMs = performance.now();
        const { TTL } = await renew(this.#caller, this.id, { signal, requiresLeader: true });
        if (TTL <= 0n) return this.#end(gone());
        this.#lastUntil(askedMs, Number(TTL));
        waitMs = Number(TTL) * 1000 / 3;
      } catch {
        // The timer tells when it is too late.
        waitMs = CLIENT_LEASE_RETRY_MS;
      }
    }
  }

  /**
   * Waits until no other candidate in this program holds `name` with this lease: on the server both would be the same. Returns a
   * function that lets the next one in. Rejects with an EtcdError.
   */
  async stepInLine(name: string, signal: AbortSignal): Promise<() => void> {
    const before = this.#lines.get(name);
    let leave = () => {};
    const turn = new Promise<void>((resolve) => leave = resolve);
    const end = before === undefined ? turn : before.then(() => turn);
    this.#lines.set(name, end);
    void end.then(() => this.#lines.get(name) === end && this.#lines.delete(name));
    try {
      if (before !== undefined) await unlessAborted(before, signal);
      return leave;
    } catch (error) {
      leave();
      throw error;
    }
  }

  /** Gives the lease and all its keys back. */
  async revoke(options?: CallOptions): Promise<void> {
    CALL.check(options);
    this.#end(new EtcdError("CANCELED", "the lease was revoked"));
    try {
      await this.#caller.call(LeaseService.revoke, { ID: this.id }, options);
    } catch (error) {
      // It has run out, or the response to a first attempt was lost.
      if (!(error instanceof EtcdError) || error.status !== "NOT_FOUND") throw error;
    }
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

/** `ttl` in seconds. */
export async function grant(caller: Caller, ttl: number, options?: CallOptions): Promise<Lease> {
  // For 0 the server grants its minimum.
  if (ttl !== 0 && !SECONDS[1](ttl)) throw wrongType("the TTL", SECONDS[0], ttl);
  const askedMs = performance.now();
  const { ID, TTL } = await caller.call(LeaseService.grant, { TTL: BigInt(Math.ceil(ttl)) }, options);
  return new Lease(caller, ID, Number(TTL), askedMs);
}
