/** The "linearizable" health check probes the cluster, so that clients leave a proxy that is cut off from it. */

import { ApiError } from "../../../api/mod.ts";
import { type EtcdError, probe } from "../../../client/mod.ts";
import { asRpcError } from "./passed_on.ts";
import type { Upstream } from "./upstream.ts";

/**
 * Returns a health check that probes the cluster, and rejects with an RpcError unless a member is serving. Concurrent
 * checks share one probe.
 */
export function clusterCheck(upstream: Upstream): () => Promise<void> {
  let running: Promise<boolean> | undefined;
  return async () => {
    running ??= probe(upstream.asTransport()).finally(() => running = undefined);
    const isServing = await running.catch((error: EtcdError) => Promise.reject(asRpcError(error)));
    if (!isServing) throw ApiError.NO_LEADER;
  };
}
