/**
 * Several steps need the request of an entry: the check of a forwarded proposal, the prefetch of its values, and
 * applying. The first of them decodes a short write of keys, and the entry carries the result until it is applied.
 */
import { RaftOperation, type RaftRequest, TxnDecoder } from "../../transport/wire/mod.ts";
import { decodeRequest, type EntryRequest } from "./request.ts";

/** The most comparisons and operations of a short transaction, whose decoded form takes little memory while it waits. */
const SHORT_TXN_FIELDS_MAX = 8;

/** The part of a log entry that this file uses. */
export interface DecodedCarrier {
  readonly data: Uint8Array;
  decoded?: unknown;
}

export class DecodedWrite {
  readonly envelope: RaftRequest;
  readonly request: EntryRequest;

  constructor(envelope: RaftRequest, request: EntryRequest) {
    this.envelope = envelope;
    this.request = request;
  }
}

/**
 * Decodes a short write of keys, and keeps it with its entry. Returns undefined for any other request. `envelope` must
 * be the entry's. Throws WireError.
 */
export function keepShortWrite(entry: DecodedCarrier, envelope: RaftRequest): EntryRequest | undefined {
  const request = decodeShortWrite(envelope);
  if (request !== undefined) entry.decoded = new DecodedWrite(envelope, request);
  return request;
}

export function keptWrite({ decoded }: DecodedCarrier): DecodedWrite | undefined {
  return decoded instanceof DecodedWrite ? decoded : undefined;
}

/** Like `keptWrite`, but the entry forgets the write, since it stays in the log long after it is applied. */
export function takeKeptWrite(entry: DecodedCarrier): DecodedWrite | undefined {
  const write = keptWrite(entry);
  if (write !== undefined) entry.decoded = undefined;
  return write;
}

function decodeShortWrite({ operation, body }: RaftRequest): EntryRequest | undefined {
  if (operation === RaftOperation.PUT || operation === RaftOperation.DELETE_RANGE) {
    return decodeRequest(operation, body);
  }
  if (operation !== RaftOperation.TXN) return undefined;
  const decoder = new TxnDecoder(body);
  return decoder.step(SHORT_TXN_FIELDS_MAX + 1) ? { kind: "txn", txn: decoder.request } : undefined;
}
