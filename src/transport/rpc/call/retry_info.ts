/**
 * When a client may try again, as clients read it. gRPC has two ways to say it, and no client knows both: the trailer
 * `grpc-retry-pushback-ms`, which the retries of gRPC's own libraries obey, and a google.rpc.RetryInfo among the details of
 * the status, which those of Google's clients do. HTTP has the header Retry-After. A handler makes the details, and each
 * transport says the rest.
 */

import { EMPTY_BYTES, equalBytes, utf8 } from "../../../base/bytes.ts";
import { CLIENT_WAIT_MS } from "../../admission/mod.ts";
import { WIRE_BYTES, WIRE_VARINT, WireError, WireReader, wireTag, WireWriter } from "../../../base/varint.ts";
import { Code, RpcError } from "./call.ts";

const TYPE = utf8("type.googleapis.com/google.rpc.RetryInfo");

/** The client has too much of something, or the server too much to do: it may come back after `waitMs`. */
export function tryLater(
  message: string,
  waitMs: number = CLIENT_WAIT_MS,
  code: Code = Code.RESOURCE_EXHAUSTED,
): RpcError {
  const ms = Math.ceil(waitMs);
  const duration = new WireWriter(16);
  duration.integerField(1, Math.floor(ms / 1000));
  duration.integerField(2, ms % 1000 * 1_000_000);
  const info = new WireWriter(32);
  info.messageField(1, duration.view());
  const any = new WireWriter(96);
  any.bytesField(1, TYPE);
  any.bytesField(2, info.view());
  const status = new WireWriter(256);
  status.integerField(1, code);
  status.bytesField(2, utf8(message));
  status.messageField(3, any.view());
  return new RpcError(code, message, status.finish());
}

/** Milliseconds to wait that the details of an error speak of; undefined where they do not, or are none of this form. */
export function retryAfterMs(details: Uint8Array | undefined): number | undefined {
  try {
    return details && readRetryInfo(details);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

function readRetryInfo(details: Uint8Array): number | undefined {
  const any = fieldOf(details, 3);
  if (!equalBytes(fieldOf(any, 1), TYPE)) return undefined;
  const duration = new WireReader(fieldOf(fieldOf(any, 2), 1));
  let ms = 0;
  for (let tag = duration.nextTag(); tag !== 0; tag = duration.nextTag()) {
    if (tag === wireTag(1, WIRE_VARINT)) ms += duration.int64() * 1000;
    else if (tag === wireTag(2, WIRE_VARINT)) ms += duration.int64() / 1_000_000;
    else duration.skip(tag);
  }
  return ms;
}

/** The value of an HTTP header Retry-After, which counts in whole seconds. */
export function retryAfterHeader(waitMs: number): string {
  return String(Math.max(1, Math.ceil(waitMs / 1000)));
}

/** A field of bytes; empty where the message has none. */
function fieldOf(message: Uint8Array, field: number): Uint8Array {
  const reader = new WireReader(message);
  let found = EMPTY_BYTES;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === wireTag(field, WIRE_BYTES)) found = reader.view();
    else reader.skip(tag);
  }
  return found;
}
