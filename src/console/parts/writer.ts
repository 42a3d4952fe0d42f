/** The requests of the write in progress. Cancel or a deadline ends them, so the write cannot continue later. */

import { EtcdError } from "../../client/mod.ts";
import type { Cluster } from "../../client/rollback/mod.ts";
import { etcd, learnWho } from "../session.ts";

/**
 * A request may wait without end, for a quorum or on a dead connection, and would block all later writes of the page.
 * The deadline is for each request, because restoring a large folder takes longer as a whole.
 */
const DEADLINE_MS = 10_000;

let canceled: AbortSignal, isReading = false;

/** Begins a write that `signal` cancels. The page runs one write at a time. */
export function beginWrite(signal: AbortSignal): void {
  [canceled, isReading] = [signal, false];
}

/** Returns the signal for a request that changes the store. Throws if the write has been canceled. */
export function writeSignal(limit = AbortSignal.timeout(DEADLINE_MS)): AbortSignal {
  canceled.throwIfAborted();
  isReading = false;
  return AbortSignal.any([canceled, limit]);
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
  await learnWho(AbortSignal.timeout(DEADLINE_MS)).catch(() => {});
}

/** Whether the store may have executed the request with which the write has failed, or may still do so. */
export function mayBeWritten(error: unknown): boolean {
  return !isReading && error instanceof EtcdError && error.applied === "maybe";
}
