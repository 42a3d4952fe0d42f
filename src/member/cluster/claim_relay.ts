/**
 * Claims a request's idempotency key at the member whose process the key names. Behind a load balancer, a request and
 * its duplicate may reach any members, and only that process can tell which came first.
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { PREFIX_AGE_MS_MAX } from "../../base/text/idempotency.ts";
import type { PeerRequest, PeerResponse } from "../../cluster/peer/mod.ts";
import type { Clock } from "../../io/clock.ts";
import { textResponse } from "./peer_texts.ts";

/** The statuses of the peer's response (frozen). */
const CLAIMED = 200;
const REFUSED = 409;

/** How long a write waits for the member that its key names. That member responds from its memory. */
export const CLAIM_TIMEOUT_MS = 1000;
/** Allows for the time that a prefix takes to its client, and that the client's next write takes to a member. */
const TRANSIT_MS = 1000;

type ProxyClaim = (key: string) => Promise<{ readonly isFirst: boolean; readonly prefix?: string }>;
type Ask = (to: bigint, key: Uint8Array) => Promise<PeerResponse | undefined>;

export class ClaimRelay {
  #claim: (key: string) => boolean = () => false;
  #proxyClaim: ProxyClaim = () => Promise.resolve({ isFirst: false });
  #issuedMs = -Infinity;
  readonly #ask: Ask;
  readonly #clock: Clock;

  constructor(ask: Ask, clock: Clock) {
    this.#ask = ask;
    this.#clock = clock;
  }

  /** For how long peers may still claim keys with a prefix that this member has issued. */
  get neededMs(): number {
    return Math.max(0, this.#issuedMs + PREFIX_AGE_MS_MAX + TRANSIT_MS - this.#clock.monotonicMs());
  }

  noteIssuedPrefix(): void {
    this.#issuedMs = this.#clock.monotonicMs();
  }

  onProxyClaim(claim: ProxyClaim): void {
    this.#proxyClaim = claim;
  }

  /** Claims the key of a request that a gRPC proxy has received, as if this member had received it. */
  claimForProxy(key: string): ReturnType<ProxyClaim> {
    return this.#proxyClaim(key);
  }

  onClaim(claim: (key: string) => boolean): void {
    this.#claim = claim;
  }

  /** Resolves to true only if the member `to` confirms that no earlier request had `key`. */
  async send(to: bigint, key: string): Promise<boolean> {
    return (await this.#ask(to, utf8(key)))?.status === CLAIMED;
  }

  respond({ body }: PeerRequest): PeerResponse {
    return this.#claim(utf8Text(body)) ? textResponse(CLAIMED, "claimed") : textResponse(REFUSED, "refused");
  }
}
