/** Reads the limits on clients' resource use from the `--max-*` flags that Keelson adds to etcd's. */

import {
  type Budget,
  BUFFERED_BYTES_MIN,
  type ClientLimits,
  RPC_BUFFERED_BYTES_MAX,
} from "../transport/admission/mod.ts";
import { REQUEST_SIZE_MAX } from "../base/limits.ts";
import type { Logger } from "../io/log.ts";
import type { Settings } from "./flags/mod.ts";

/**
 * The memory that the result of one transaction operation may take: a copy of its records, and the operation itself.
 */
const OPERATION_RESULT_SIZE = 72 * 1024;

export interface BudgetSettings {
  readonly bytesMax: number;
  readonly limits: Required<ClientLimits>;
}

/**
 * Reads the flags that limit clients' memory, connections, calls and request rates. Throws an Error for a limit that
 * cannot be honored.
 */
export function readBudget(settings: Settings): BudgetSettings {
  const limitOf = (name: string) => settings.number(name) || Infinity;
  const bytesMax = settings.number("max-buffered-bytes") || RPC_BUFFERED_BYTES_MAX;
  if (bytesMax < BUFFERED_BYTES_MIN) {
    throw new Error(`--max-buffered-bytes must be at least ${BUFFERED_BYTES_MIN}, or 0 for its default`);
  }
  const requestSizeMax = settings.number("max-request-bytes");
  if (requestSizeMax > REQUEST_SIZE_MAX) {
    throw new Error(
      `--max-request-bytes must be at most ${REQUEST_SIZE_MAX}: members cannot replicate larger requests`,
    );
  }
  return {
    bytesMax,
    limits: {
      // Allow enough memory for the largest value with its copies, and for the results of the longest transaction.
      resultExcessMax: 4 * requestSizeMax + OPERATION_RESULT_SIZE * settings.number("max-txn-ops"),
      connectionsMax: limitOf("max-connections"),
      callsMax: limitOf("max-calls"),
      requestsMax: limitOf("max-requests-per-second"),
      clientConnectionsMax: limitOf("max-client-connections"),
      clientCallsMax: limitOf("max-client-calls"),
      clientRequestsMax: limitOf("max-client-requests-per-second"),
      clientBytesMax: limitOf("max-client-buffered-bytes"),
      hasGuests: settings.string("auth-guest-role") !== "",
    },
  };
}

/** Caps the connection limit at `descriptorsMax`, which leaves enough file descriptors for the member's own files. */
export function withinDescriptors(
  { bytesMax, limits }: BudgetSettings,
  descriptorsMax: number,
  log: Logger,
): BudgetSettings {
  const { connectionsMax } = limits;
  if (connectionsMax < Infinity && connectionsMax > descriptorsMax) {
    log.warn("the file descriptor limit allows fewer connections than --max-connections", {
      limit: descriptorsMax,
    });
  }
  return { bytesMax, limits: { ...limits, connectionsMax: Math.min(connectionsMax, descriptorsMax) } };
}

const CONNECTION_REFUSALS = {
  total: "too many connections; closed a new one",
  address: "too many connections from one address, which must leave the last ones to others; closed a new one",
  guests: "too many connections without a known user, which must leave the last ones to users; closed a new one",
} as const;

export function tellConnectionRefused(budget: Budget, remoteAddress: string, log: Logger): void {
  const { connections: { used, limit }, refusedConnectionLimit } = budget;
  log.warn(CONNECTION_REFUSALS[refusedConnectionLimit], { "remote-addr": remoteAddress, connections: used, limit });
}
