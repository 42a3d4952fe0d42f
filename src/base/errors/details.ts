/**
 * Decodes the details of an RPC error: the `ErrorInfo` and `RetryInfo` of google/rpc/error_details.proto. Servers and
 * the client both read them here.
 */

import { AnyField, DurationField } from "../../gen/fields/google.protobuf.ts";
import { ErrorInfoField, RetryInfoField, StatusField } from "../../gen/fields/google.rpc.ts";
import { EMPTY_BYTES, utf8Text } from "../bytes.ts";
import { WIRE_BYTES, WIRE_VARINT, WireError, WireReader } from "../varint.ts";

/** The `domain` in Keelson's `ErrorInfo`. It is sent on the wire, and must not change. */
export const ERROR_DOMAIN = "keelson";
export const ERROR_INFO = "google.rpc.ErrorInfo";
export const RETRY_INFO = "google.rpc.RetryInfo";

/** Whether the failed request has changed anything. "maybe" includes a request that may still be applied later. */
export type Applied = "no" | "maybe" | "yes";

/** Serialized messages by the names of their types. */
export type ErrorDetails = ReadonlyMap<string, Uint8Array>;

export interface ErrorFacts {
  readonly reason: string;
  readonly applied: Applied;
  /** Further facts of the `ErrorInfo`, such as the `limit` that a namespace has reached. */
  readonly metadata: Readonly<Record<string, string>>;
}

/** The details in a serialized google.rpc.Status. */
export function detailsOf(status: Uint8Array = EMPTY_BYTES): ErrorDetails {
  return new Map(
    pairsOf(status, StatusField.details).map(([url, value]) => [url.slice(url.lastIndexOf("/") + 1), value]),
  );
}

/** Decodes Keelson's `ErrorInfo`, or returns undefined if the details have none. */
export function errorInfoOf(details: ErrorDetails): ErrorFacts | undefined {
  const info = details.get(ERROR_INFO) ?? EMPTY_BYTES;
  if (utf8Text(bytesOf(info, ErrorInfoField.domain)) !== ERROR_DOMAIN) return undefined;
  const { applied, ...metadata } = Object.fromEntries(
    pairsOf(info, ErrorInfoField.metadata).map(([name, text]) => [name, utf8Text(text)]),
  );
  const reason = utf8Text(bytesOf(info, ErrorInfoField.reason));
  return { reason, applied: applied === "no" || applied === "yes" ? applied : "maybe", metadata };
}

/** Milliseconds after which the request may be repeated, if the details have a `RetryInfo`. */
export function retryDelayOf(details: ErrorDetails): number | undefined {
  const info = details.get(RETRY_INFO);
  if (info === undefined) return undefined;
  const delay = bytesOf(info, RetryInfoField.retryDelay);
  const [seconds = 0] = valuesOf(delay, DurationField.seconds, WIRE_VARINT);
  const [nanos = 0] = valuesOf(delay, DurationField.nanos, WIRE_VARINT);
  return Number(seconds) * 1000 + Number(nanos) / 1_000_000;
}

/**
 * Decodes a repeated field of map entries or of `Any` messages into [name, value] pairs. Both kinds use the same field
 * numbers.
 */
function pairsOf(message: Uint8Array, field: number): [string, Uint8Array][] {
  const pairs = valuesOf(message, field, WIRE_BYTES) as Uint8Array[];
  return pairs.map((pair) => [utf8Text(bytesOf(pair, AnyField.typeUrl)), bytesOf(pair, AnyField.value)]);
}

function bytesOf(message: Uint8Array, field: number): Uint8Array {
  return valuesOf(message, field, WIRE_BYTES).at(-1) as Uint8Array | undefined ?? EMPTY_BYTES;
}

/**
 * Returns all values of a field. Malformed details yield none instead of throwing, so the RPC error is still reported.
 */
function valuesOf(message: Uint8Array, field: number, wireType: number): (Uint8Array | number)[] {
  const reader = new WireReader(message);
  const values = [];
  try {
    for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
      if (tag !== field * 8 + wireType) reader.skip(tag);
      else values.push(wireType === WIRE_BYTES ? reader.view() : reader.int64());
    }
    return values;
  } catch (error) {
    if (error instanceof WireError) return [];
    throw error;
  }
}
