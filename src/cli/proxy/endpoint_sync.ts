import { PROXY_SYNC_TIMEOUT_MS, type Upstream } from "../../server/proxy/grpc/mod.ts";
import type { Client, Transport } from "../../client/mod.ts";
import { Cluster } from "../../client/messages/mod.ts";
import type { Logger } from "../../io/log.ts";
import { systemClock } from "../../io/system/mod.ts";

/** Periodically replaces the proxy's endpoints with the members' client URLs. Returns a function that stops this. */
export function followMembers(
  upstream: Upstream,
  client: Client,
  intervalMs: number,
  transportTo: (endpoint: string) => Transport,
  log: Logger,
): () => void {
  if (intervalMs <= 0) return () => {};
  const timer = systemClock.every(intervalMs, async () => {
    try {
      const deadline = { signal: AbortSignal.timeout(PROXY_SYNC_TIMEOUT_MS) };
      const { members } = await client.call(Cluster.memberList, { linearizable: true }, deadline);
      // A member without a name has not started yet.
      const serving = members.filter(({ name, isLearner }) => name !== "" && !isLearner);
      const endpoints = serving.flatMap(({ clientURLs }) => clientURLs);
      const known = new Map(upstream.transports.map((transport) => [transport.endpoint, transport]));
      const isSame = endpoints.length === known.size && endpoints.every((endpoint) => known.has(endpoint));
      if (endpoints.length === 0 || isSame) return;
      upstream.replace(endpoints.map((endpoint) => known.get(endpoint) ?? transportTo(endpoint)));
      log.info("the cluster's endpoints have changed", { endpoints });
    } catch (error) {
      log.info("Auto sync endpoints failed.", { error });
    }
  });
  return () => timer.cancel();
}
