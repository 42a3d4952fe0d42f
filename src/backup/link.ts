/**
 * Identifies a log by its content. An index and a term name an entry only within one log: after a restore or a
 * rolled-back disk, the same index and term name another entry.
 *
 * Every request in the log carries an ID that no other request has (member, start time, counter). So the newest request
 * and the entries after it identify the whole log up to there. Their digest is the link of that position. It does not
 * depend on where chunks were cut, any member can compute it from the end of its WAL, and it costs one hash per chunk
 * rather than one per entry.
 */

import { concatBytes, utf8 } from "../base/bytes.ts";
import type { Crypto } from "../io/crypto.ts";
import { type Entry, EntryType } from "../cluster/raft/mod.ts";

/** The link of a position before which no request is known. It proves nothing, and contradicts nothing. */
export const NO_LINK = "";

/** Hexadecimal digits of a link (frozen). */
const LINK_DIGITS = 32;

export interface ChainPosition {
  readonly index: number;
  readonly term: number;
  readonly link: string;
}

/** The position after `entries`, which follow `from` without a gap. */
export function positionAfter(crypto: Crypto, from: ChainPosition, entries: readonly Entry[]): ChainPosition {
  const last = entries.at(-1);
  if (last === undefined) return from;
  const start = entries.findLastIndex(isRequest);
  if (start === -1 && from.link === NO_LINK) return { index: last.index, term: last.term, link: NO_LINK };
  let link = start === -1 ? from.link : "";
  for (const { index, term, type, data } of entries.slice(Math.max(0, start))) {
    link = crypto.sha256(concatBytes([utf8(`${link} ${index} ${term} ${type}\n`), data])).toHex().slice(0, LINK_DIGITS);
  }
  return { index: last.index, term: last.term, link };
}

/** Compares two positions with the same index. */
export function comparePositions(a: ChainPosition, b: ChainPosition): "same" | "different" | "unknown" {
  if (a.term !== b.term) return "different";
  if (a.link === NO_LINK || b.link === NO_LINK) return "unknown";
  return a.link === b.link ? "same" : "different";
}

/** Only requests identify a log. Empty entries and configuration changes can be equal in two incarnations. */
function isRequest({ type, data }: Entry): boolean {
  return type === EntryType.NORMAL && data.length > 0;
}
