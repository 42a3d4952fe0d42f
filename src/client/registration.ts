/** Service registration: a key that exists for as long as its process runs. */

import { equalBytes } from "../base/bytes.ts";
import { markAsHandle } from "../base/handle.ts";
import { rawText } from "../base/text/raw_text.ts";
import type { Caller, CallOptions, QueuedOptions } from "./caller.ts";
import { EtcdError, isInterruption } from "./error.ts";
import { grant, type Lease } from "./lease.ts";
import { type Event, KV, type ResponseHeader } from "./messages/mod.ts";
import { CALL, FUNCTION, type OptionSet, SECONDS } from "./options.ts";
import { type Bytes, toBytes } from "./range.ts";
import { Turns } from "./turns.ts";
import { pause } from "./waiting.ts";
import { EVENT_DELETE, waitForEvent } from "./watch.ts";

const TTL = 10;
/** Milliseconds before a write or watch that a member has refused is tried again. */
const REFUSED_RETRY_MS = 1000;
/** The retry delay during an outage. */
const OUTAGE_RETRY_MS = 100;
/** The put may be retried: its key is attached to the lease, so a delayed attempt cannot outlive the registration. */
const OWN_PUT = { ...KV.put, isRepeatable: true };

export interface RegisterOptions extends CallOptions {
  /** Seconds for which the key outlives a process that has died. Default: 10. */
  readonly ttl?: number;
  /** Called when the cluster refuses to write the key again, for example over its quota. It is retried every second. */
  readonly onError?: (error: EtcdError) => void;
}

/** The number of unacknowledged puts that are remembered. If an older one is applied late, that goes unnoticed. */
const UNSURE_MAX = 16;

const REGISTER: OptionSet = CALL.with({
  ttl: SECONDS,
  onError: FUNCTION,
}, { lease: "a registration has a lease of its own: pass { ttl }" });

/** A key that is kept alive, and written again if it is deleted or an outage has ended its lease. */
export class Registration implements AsyncDisposable {
  readonly #caller: Caller;
  readonly #key: Uint8Array;
  readonly #released = new AbortController();
  readonly #turns: Turns;
  #lease: Lease;
  /** The last write that was acknowledged. */
  #written: { readonly value: Uint8Array; readonly header: ResponseHeader };
  #isWritten = true;
  /** The values of recent puts that got no response, and so may still be applied. */
  #unsure: readonly Uint8Array[] = [];

  static {
    markAsHandle(this, "Registration");
  }

  /** @internal Resolves once the key is written. Rejects with an EtcdError. */
  static async open(
    caller: Caller,
    key: Uint8Array,
    value: Uint8Array,
    options: RegisterOptions = {},
  ): Promise<Registration> {
    REGISTER.check(options);
    const lease = await grant(caller, options.ttl ?? TTL, options);
    try {
      let isUnsure = false;
      const { header } = await caller.call(OWN_PUT, { key, value, lease: lease.id }, options, () => isUnsure = true);
      const registration = new Registration(caller, key, lease, value, header!);
      if (isUnsure) registration.#unsure = [value];
      void registration.#keep(options.onError);
      return registration;
    } catch (error) {
      lease.revoke().catch(() => {});
      throw error;
    }
  }

  private constructor(caller: Caller, key: Uint8Array, lease: Lease, value: Uint8Array, header: ResponseHeader) {
    this.#caller = caller;
    this.#turns = new Turns(caller);
    this.#key = key;
    this.#lease = lease;
    this.#written = { value, header };
  }

  /** The registered key. */
  get key(): string {
    return rawText(this.#key);
  }

  /** False from when the key may be gone until it is written again, and after `release`. */
  get isRegistered(): boolean {
    return this.#isWritten && this.#lease.isHeld;
  }

  /** Changes the value, and keeps the lease. If this rejects, the registration keeps or restores its previous value. */
  async put(value: Bytes, options: CallOptions = {}): Promise<void> {
    CALL.check(options);
    const bytes = toBytes(value, "value");
    await this.#turns.run(options, (queued) => this.#write(bytes, queued));
  }

  async #keep(onError: RegisterOptions["onError"]): Promise<void> {
    const signal = AbortSignal.any([this.#released.signal, this.#caller.closed]);
    for (let outage = this.#caller.newTokenOutage(); !signal.aborted;) {
      const written = this.#written;
      if (this.#isWritten) await this.#untilChanged(written.header);
      const leave = await this.#turns.enter("");
      try {
        // If `put` has written the key meanwhile, watch from that write instead of restoring the old value.
        if (written !== this.#written) continue;
        this.#isWritten = false;
        await this.#write(written.value, { signal }).finally(leave);
        outage = this.#caller.newTokenOutage();
      } catch (error) {
        if (signal.aborted) return;
        const isRefused = !isInterruption(error as EtcdError);
        // An exception of the callback must not end the registration.
        if (isRefused) queueMicrotask(() => onError?.(error as EtcdError));
        const ownMs = isRefused ? REFUSED_RETRY_MS : OUTAGE_RETRY_MS;
        await (outage.isBlamed(error as EtcdError) ? outage.pause(signal) : pause(ownMs, signal)).catch(() => {});
      } finally {
        leave();
      }
    }
  }

  /**
   * Waits until the key is deleted, or a delayed put of this registration has overwritten it with an old value. If the
   * user may write the key but not watch it, this waits only for the end of the lease.
   */
  async #untilChanged(since: ResponseHeader): Promise<void> {
    const { lost, id } = this.#lease;
    const isChange = async ({ type, kv }: Event) => {
      if (type === EVENT_DELETE) return true;
      if (kv!.lease !== id || !this.#unsure.some((own) => equalBytes(own, kv!.value))) return false;
      // Wait for any put in flight, because its event may arrive before its response. Taking that event for a stale
      // write would needlessly restart the watch.
      (await this.#turns.enter(""))();
      return kv!.mod_revision > this.#written.header.revision && !equalBytes(kv!.value, this.#written.value);
    };
    while (!lost.aborted) {
      try {
        return await waitForEvent(this.#caller, this.#key, since, lost, isChange);
      } catch (error) {
        const waitMs = (error as EtcdError).status === "PERMISSION_DENIED" ? Infinity : REFUSED_RETRY_MS;
        await pause(waitMs, lost).catch(() => {});
      }
    }
  }

  /**
   * Puts the key, with a new lease if the old one is lost. The old lease is left to expire: if the cluster still has
   * it, revoking it would briefly delete the key.
   */
  async #write(value: Uint8Array, options: QueuedOptions): Promise<void> {
    const caller = this.#caller;
    const released = this.#released.signal;
    for (;;) {
      if (this.#lease.lost.aborted && !released.aborted) {
        this.#lease = await grant(caller, this.#lease.ttl, options);
        if (released.aborted) this.#lease.revoke().catch(() => {});
      }
      if (released.aborted) throw new EtcdError("FAILED_PRECONDITION", "the registration was released");
      // Record the value before sending, because the put's watch event may arrive before its outcome is known.
      const before = this.#unsure;
      const request = { key: this.#key, value, lease: this.#lease.id };
      let isUnsure = false;
      this.#unsure = [value, ...before.filter((other) => other !== value)].slice(0, UNSURE_MAX);
      try {
        const { header } = await caller.call(OWN_PUT, request, options, () => isUnsure = true);
        this.#written = { value, header: header! };
        this.#isWritten = true;
        return;
      } catch (error) {
        if ((error as EtcdError).status !== "NOT_FOUND") throw error;
        // The cluster has ended the lease before this client could notice.
        this.#lease.revoke().catch(() => {});
      } finally {
        if (!isUnsure) this.#unsure = before;
      }
    }
  }

  /** Deletes the key, unless another client has overwritten it, and stops writing it. */
  async release(options?: CallOptions): Promise<void> {
    CALL.check(options);
    this.#released.abort();
    await this.#lease.revoke(options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#caller.closed.aborted) await this.release();
  }
}
