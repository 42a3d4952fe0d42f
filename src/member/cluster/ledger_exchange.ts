/**
 * Asks peers which items their copy of the users file has (member/provisioning). 0.11.0 responds with those that it has
 * applied, and its new members ask too. The response is a JSON array of item IDs (frozen).
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import type { PeerResponse } from "../../cluster/peer/mod.ts";
import { JSON_TYPE, textResponse } from "./peer_texts.ts";

export interface LedgerExchangeParts {
  readonly ask: (to: bigint) => Promise<PeerResponse | undefined>;
  readonly isConnected: (id: bigint) => boolean;
}

export class LedgerExchange {
  readonly #parts: LedgerExchangeParts;
  #itemIds: (() => Iterable<string> | undefined) | undefined;

  constructor(parts: LedgerExchangeParts) {
    this.#parts = parts;
  }

  /** Starts to respond to peers. Until then, this member has not read its ledger, and must not claim to have none. */
  serve(itemIds: () => Iterable<string> | undefined): void {
    this.#itemIds = itemIds;
  }

  isConnected(id: bigint): boolean {
    return this.#parts.isConnected(id);
  }

  respond(): PeerResponse {
    const ids = this.#itemIds?.();
    if (ids === undefined) return textResponse(503, "this member has not read its users file yet");
    return { status: 200, contentType: JSON_TYPE, body: utf8(JSON.stringify([...ids])) };
  }

  /** Resolves to a peer's item IDs, or to undefined if it does not say. */
  async ask(id: bigint): Promise<string[] | undefined> {
    return this.isConnected(id) ? idsIn(await this.#parts.ask(id)) : undefined;
  }
}

function idsIn(response: PeerResponse | undefined): string[] | undefined {
  // etcd keeps no ledger.
  if (response?.status === 404) return [];
  if (response?.status !== 200) return undefined;
  const ids: unknown = attempt(() => JSON.parse(utf8Text(response.body)));
  return Array.isArray(ids) && ids.every((id) => typeof id === "string") ? ids : undefined;
}
