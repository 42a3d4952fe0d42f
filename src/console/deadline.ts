/**
 * The deadline of every unary request. Without one, a request could wait for ever, for a quorum or on a dead
 * connection: a screen would look current although it is not, and a write would block all later ones.
 */

import { type Init, Inspect, KV, type Method, type RangeRequest, type TxnRequest } from "../client/messages/mod.ts";

const RESPONSE_MS_MAX = 10_000;
/** The slowest link whose transfer time is added to the deadline: 256 kbit/s. */
const BYTES_PER_MS_MIN = 32;
/** A response with values is assumed to be as large as the default of --max-request-bytes. */
const VALUES_SIZE = 1.5 * 1024 * 1024;

/** Returns the milliseconds that a call may take. */
export function deadlineMs<Request>(method: Method<Request, unknown>, request: Init<Request>): number {
  const { keys_only, count_only, success = [] } = request as Init<RangeRequest & TxnRequest>;
  const readsValues = method.path === Inspect.history.path || success.some(({ request_range }) => request_range) ||
    (method.path === KV.range.path && !keys_only && !count_only);
  return transferDeadlineMs(method.request.encode(request).length + (readsValues ? VALUES_SIZE : 0));
}

/** Returns the milliseconds that a request may take if it transfers `size` bytes. */
export function transferDeadlineMs(size: number): number {
  return RESPONSE_MS_MAX + Math.floor(size / BYTES_PER_MS_MIN);
}

/** Returns a signal that aborts with `signal`, or after `ms`. */
export function within(ms: number, signal?: AbortSignal): AbortSignal {
  return AbortSignal.any([AbortSignal.timeout(ms), ...signal ? [signal] : []]);
}
