/**
 * Forwards a client's request to change its watch stream to the member that holds the stream. Behind a load balancer,
 * the request may reach a different member.
 */

import type { PeerRequest, PeerResponse } from "../../cluster/peer/mod.ts";
import { textResponse } from "./peer_texts.ts";

/** The statuses of the peer's response (frozen). */
const STATUSES = { done: 200, invalid_auth_token: 401, gone: 404, busy: 429 } as const;

export type WatchChangeOutcome = keyof typeof STATUSES;

/** Applies a change to a watch stream on this member. The relay passes both arguments on without decoding them. */
type Apply = (change: Uint8Array, credentials: string) => Promise<WatchChangeOutcome>;
type Ask = (to: bigint, change: Uint8Array, credentials: string) => Promise<PeerResponse | undefined>;

export class WatchRelay {
  #apply: Apply = () => Promise.resolve("gone");
  readonly #ask: Ask;

  constructor(ask: Ask) {
    this.#ask = ask;
  }

  onChange(apply: Apply): void {
    this.#apply = apply;
  }

  /**
   * Forwards an encoded WatchChangeRequest to the member `to`, which holds the watch stream, and returns the outcome.
   */
  async send(to: bigint, body: Uint8Array, authorization: string): Promise<WatchChangeOutcome> {
    const response = await this.#ask(to, body, authorization);
    return (Object.keys(STATUSES) as WatchChangeOutcome[]).find((name) => STATUSES[name] === response?.status) ??
      "gone";
  }

  async respond({ body, authorization = "" }: PeerRequest): Promise<PeerResponse> {
    const outcome = await this.#apply(body, authorization).catch(() => "gone" as const);
    return textResponse(STATUSES[outcome], outcome);
  }
}
