/** The `StreamFormat` of a watch as Server-Sent Events. events.ts defines the text of each event. */

import { EMPTY_BYTES, utf8 } from "../../../base/bytes.ts";
import type { HttpField } from "../../../io/net.ts";
import { retryAfterMs, type RpcError } from "../../../transport/rpc/call/mod.ts";
import { STREAM_FIELDS, type StreamFormat } from "../../call/mod.ts";
import type { Content } from "../../exchange/mod.ts";
import { problemContent, problemOf } from "./errors.ts";
import { endText, isTransient } from "./events.ts";
import { responsePieces } from "./large_events.ts";
import { INERT_FIELDS } from "./unary_format.ts";
import { encodeUpdate } from "./updates.ts";

/**
 * A client reconnects after one to two times this delay, so that a failed member's clients do not all arrive at once.
 */
const RETRY_MS = 1000;
/**
 * The reconnect delay for a refused guest (an unauthenticated client). It is longer, since there may be thousands of
 * guests, and each attempt may cost a TLS handshake.
 */
const GUEST_RETRY_MS = 10_000;

const FIELDS: readonly HttpField[] = [...INERT_FIELDS, ["content-type", "text/event-stream; charset=utf-8"]];

export const EVENT_FORMAT: StreamFormat = {
  fields: FIELDS,
  // A stopping server aborts the response, because the SSE clients fetch-event-source and r3labs/sse do not reconnect
  // after a complete one.
  abortsAtStop: true,
  opening: () => utf8(retryText()),
  encode: encodeUpdate,
  pieces: responsePieces,
  end: (error) => error === undefined ? EMPTY_BYTES : utf8(endText(error)),
  empty: (error) => error && earlyErrorContent(error),
};

/** Returns an SSE `retry` field with jitter. It has no blank line, so an event must follow it. */
function retryText(waitMs = 0, retryMs: number = RETRY_MS): string {
  return `retry: ${Math.round(waitMs + retryMs * (1 + Math.random()))}\n`;
}

/** Any status but 200 closes an `EventSource` permanently, so a transient error is sent as an event with status 200. */
function earlyErrorContent(error: RpcError): Content {
  if (!isTransient(error)) return problemContent(error, "GET");
  const retryMs = problemOf(error).reason === "GUEST_LIMIT_EXCEEDED" ? GUEST_RETRY_MS : RETRY_MS;
  const body = utf8(retryText(retryAfterMs(error.details), retryMs) + endText(error));
  return { fields: [...FIELDS, ...STREAM_FIELDS], body };
}
