/** The handle of an acquired lock or leadership. */

import { markAsHandle } from "../../base/handle.ts";
import { rawText } from "../../base/text/raw_text.ts";
import { wrongType } from "../arguments.ts";
import type { Caller, CallOptions } from "../caller.ts";
import { grant, type Lease } from "../lease.ts";
import { Candidacy } from "./lock.ts";
import { CALL, SECONDS } from "../options.ts";
import { type Bytes, toBytes } from "../range.ts";
import type { Condition } from "../txn.ts";

/** Seconds for which a lock or a leadership outlives a client that is gone (etcdctl's value). */
const TTL = 10;

export interface HoldOptions extends CallOptions {
  /** The lock or leadership ends with this lease. Default: a lease of its own, which is revoked with it. */
  readonly lease?: Lease;
  /** Seconds for which the lock outlives a process that has died. It is ignored with `lease`. Default: 10. */
  readonly ttl?: number;
}

const HOLD = CALL.with({
  lease: ["the result of `await client.lease(ttl)`", (given) => typeof (given as Lease).stepInLine === "function"],
  ttl: SECONDS,
}, {
  "wait noWait nonBlocking try retries": "use tryLock, or pass { signal: AbortSignal.timeout(ms) } to limit the wait",
});

/** A lock that is held, or a leadership. */
export class Held implements AsyncDisposable {
  readonly #candidacy: Candidacy;
  readonly #ownsLease: boolean;
  /**
   * A transaction condition that is true only while the lock is held. A process that was paused for longer than the TTL
   * learns of the loss too late; a transaction with this condition then fails.
   */
  readonly condition: Condition;

  static {
    markAsHandle(this, "Held");
  }

  constructor(candidacy: Candidacy, ownsLease: boolean) {
    this.#candidacy = candidacy;
    this.#ownsLease = ownsLease;
    this.condition = candidacy.condition;
    // Release a lost lock too, so that its own lease is revoked and other candidates stop waiting.
    this.lost.addEventListener("abort", () => {
      if (this.lost.reason.status !== "CANCELED") this.release().catch(() => {});
    });
  }

  /** The key of the lock or leadership: its name, a slash and the lease's ID. */
  get key(): string {
    return rawText(this.#candidacy.key);
  }

  /** Aborted when it is no longer held: its key was deleted, its lease has ended, or it was released. */
  get lost(): AbortSignal {
    return this.#candidacy.lost;
  }

  /** Changes the value of the lock's or leader's key, which other clients see. */
  async proclaim(value: Bytes, options?: CallOptions): Promise<void> {
    CALL.check(options);
    await this.#candidacy.proclaim(toBytes(value, "value"), options);
  }

  /**
   * Releases the lock or leadership. With the option `lease`, it waits through an outage until the key is deleted or
   * the lease ends.
   */
  async release(): Promise<void> {
    // Revoking the lease also deletes the key.
    if (this.#ownsLease) await this.#candidacy.afterProclamations(() => this.#candidacy.lease.revoke());
    else await this.#candidacy.leave();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.lost.aborted) await this.release();
  }
}

/** Resolves once this client holds the lock or leadership. Rejects with an EtcdError. */
export async function hold(caller: Caller, name: string, value: Bytes, options: HoldOptions = {}): Promise<Held> {
  const bytes = toBytes(value, "value");
  return (await compete(caller, name, options, (candidacy) => candidacy.win(bytes, options)))!;
}

/** Resolves to undefined if another candidate holds `name`. Rejects with an EtcdError. */
export function tryHold(caller: Caller, name: string, options: HoldOptions = {}): Promise<Held | undefined> {
  return compete(caller, name, options, (candidacy) => candidacy.tryWin(options));
}

async function compete(
  caller: Caller,
  name: string,
  options: HoldOptions,
  wins: (candidacy: Candidacy) => Promise<unknown>,
): Promise<Held | undefined> {
  if (typeof name !== "string") throw wrongType("the name", "a string", name);
  HOLD.check(options);
  const lease = options.lease ?? await grant(caller, options.ttl ?? TTL, options);
  const ownsLease = lease !== options.lease;
  let held: Held | undefined;
  try {
    const candidacy = new Candidacy(caller, name, lease);
    return held = await wins(candidacy) ? new Held(candidacy, ownsLease) : undefined;
  } catch (error) {
    await caller.untilEnded(options.signal);
    throw error;
  } finally {
    if (held === undefined && ownsLease) lease.revoke().catch(() => {});
  }
}
