/**
 * Claims a request's idempotency key at the member whose process the key names. Behind a load balancer, a request and
 * its duplicate may reach any members, and only that process can tell which came first.
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import type { PeerRequest, PeerResponse } from "../../cluster/peer/mod.ts";
import { textResponse } from "./peer_texts.ts";

/** The statuses of the peer's response (frozen). */
const CLAIMED = 200;
const REFUSED = 409;

type Ask = (to: bigint, key: Uint8Array) => Promise<PeerResponse | undefined>;

export class ClaimRelay {
  #claim: (key: string) => boolean = () => false;
  readonly #ask: Ask;

  constructor(ask: Ask) {
    this.#ask = ask;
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
