/** The requests of the write in progress. Cancel or a deadline ends them, so the write cannot continue later. */

import { EtcdError, isOutcomeUnknown } from "../../client/mod.ts";
import type { Cluster } from "../../client/rollback/mod.ts";
import { etcd, learnWho } from "../session.ts";

let canceled: AbortSignal;
let isReading = false;

/** Begins a write that `signal` cancels. The page runs one write at a time. */
export function beginWrite(signal: AbortSignal): void {
  canceled = signal;
  isReading = false;
}

/** Returns the signal for a request that changes the store. Throws if the write has been canceled. */
export function writeSignal(limit?: AbortSignal): AbortSignal {
  canceled.throwIfAborted();
  isReading = false;
  return limit ? AbortSignal.any([canceled, limit]) : canceled;
}

/** Like `writeSignal`, for a read that prepares the write. */
export function readSignal(): AbortSignal {
  const signal = writeSignal();
  isReading = true;
  return signal;
}

/** Sends requests with a `writeSignal`. */
export const writer: Cluster = {
  async call(method, request, options) {
    return await etcd.call(method, request, { ...options, signal: writeSignal(options?.signal) });
  },
};

/** Reloads the user after a write that may have ended its login. A failure does not make the write a failed one. */
export async function relearnWho(): Promise<void> {
  await learnWho().catch(() => {});
}

/** Whether the store may have executed the request with which the write has failed, or may still do so. */
export function mayBeWritten(error: unknown): boolean {
  if (isReading || !(error instanceof EtcdError)) return false;
  // The client doubts even a refusal, because a browser may resend a request. The refusal itself is then the cause.
  return isOutcomeUnknown(error.cause instanceof EtcdError ? error.cause : error);
}
