/**
 * Asks peers which items of the users file they have applied (member/provisioning). 0.11.0 keeps that on each member's
 * disk, so a new member must ask while its cluster has no record yet, and a new member of 0.11.0 always asks. The
 * response is a JSON array of item IDs (frozen).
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
  #appliedIds: (() => Iterable<string>) | undefined;

  constructor(parts: LedgerExchangeParts) {
    this.#parts = parts;
  }

  /** Starts to respond to peers. Until then, this member has not read its ledger, and must not claim to have none. */
  serve(appliedIds: () => Iterable<string>): void {
    this.#appliedIds = appliedIds;
  }

  isConnected(id: bigint): boolean {
    return this.#parts.isConnected(id);
  }

  respond(): PeerResponse {
    if (this.#appliedIds === undefined) return textResponse(503, "this member is starting");
    return { status: 200, contentType: JSON_TYPE, body: utf8(JSON.stringify([...this.#appliedIds()])) };
  }

  /**
   * Returns the IDs of the items that any connected member has applied. Returns undefined if that is not known yet,
   * because one has not responded and no other has applied anything.
   */
  async collect(memberIds: readonly bigint[]): Promise<ReadonlySet<string> | undefined> {
    const { ask, isConnected } = this.#parts;
    const lists = await Promise.all(memberIds.filter(isConnected).map(async (id) => idsIn(await ask(id))));
    const ids = new Set(lists.flatMap((list) => list ?? []));
    return ids.size === 0 && lists.includes(undefined) ? undefined : ids;
  }
}

function idsIn(response: PeerResponse | undefined): string[] | undefined {
  // etcd keeps no ledger.
  if (response?.status === 404) return [];
  if (response?.status !== 200) return undefined;
  const ids: unknown = attempt(() => JSON.parse(utf8Text(response.body)));
  return Array.isArray(ids) && ids.every((id) => typeof id === "string") ? ids : undefined;
}
