/**
 * The pages for operators: /health and /metrics describe the cluster, and /proxy/health and /proxy/metrics describe the
 * proxy itself.
 */

import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { ETCD_VERSION } from "../../base/version.ts";
import { type Client, EtcdError } from "../../client/mod.ts";
import { KV, Watch } from "../../client/messages/mod.ts";
import {
  methodNotAllowed,
  type Page,
  serveHealth,
  type ServerStatus,
  textError,
  textResponse,
} from "../../http/mod.ts";
import { within } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { TlsClient } from "../../io/net.ts";
import { callUnary, CANCELED, factsOf, type Method, startStream, statusOf } from "../../transport/rpc/call/mod.ts";
import { systemClock, systemNetwork } from "../../io/system/mod.ts";
import { urlAsker } from "../../cluster/peer/mod.ts";
import type { GrpcProxy, Upstream } from "../../server/proxy/grpc/mod.ts";
import type { CertificateWatch } from "../../observability/mod.ts";
import { type Metric, metricsText } from "../../observability/prometheus/mod.ts";

/** Milliseconds that a read, and then a watch, may take for /health (etcd's values). */
const PROXY_HEALTH_MS = 1000;
const PROXY_WATCH_HEALTH_MS = 3000;

/**
 * Supplies the status for a member's standard probes. A proxy is always live, and is ready while the cluster responds.
 */
export function proxyStatus(client: Client): ServerStatus {
  return {
    conditions: () => [],
    serializableRead: () => Promise.resolve(),
    async linearizableRead() {
      const problem = await clusterProblem(client);
      if (problem !== "") throw new Error(problem);
    },
    versions: () => ({ server: ETCD_VERSION, cluster: undefined, storage: undefined }),
  };
}

/**
 * The error reasons that a health check counts as success. The proxy has no credentials of its own, so these refusals
 * show that the cluster responds.
 */
const RESPONSES: ReadonlySet<string | undefined> = new Set(["PERMISSION_DENIED", "USER_NAME_IS_EMPTY"]);

const METRICS_TYPE = { "content-type": "text/plain; version=0.0.4" };

/** The key that health checks read. It need not exist. */
const HEALTH_KEY = utf8("a");

export interface OperationsOptions {
  readonly proxy: GrpcProxy;
  readonly certificates: CertificateWatch;
  readonly client: Client;
  readonly upstream: Upstream;
  /** The TLS client for fetching metrics from members that use TLS. */
  readonly tls: TlsClient;
  /** The scheme to use for an endpoint that is given as host:port. */
  readonly scheme: "http" | "https";
  readonly log: Logger;
}

export function operationsPages(
  { proxy, certificates, client, upstream, tls, scheme, log }: OperationsOptions,
): Record<string, Page> {
  const ask = urlAsker({ network: systemNetwork, clock: systemClock, tls });
  return {
    "/health": (method) => serveHealth(method, () => clusterProblem(client), log),
    "/proxy/health": (method) => serveHealth(method, () => proxyProblem(proxy.methods), log),
    "/proxy/metrics": (method) =>
      pageOf(method, () => Promise.resolve(metricsText([...metricsOf(proxy), ...certificates.metrics()]))),
    "/metrics": (method) =>
      pageOf(method, async () => {
        const { endpoint } = upstream.next().transport;
        const url = /^https?:/.test(endpoint) ? endpoint : `${scheme}://${endpoint}`;
        const request = { method: "GET", path: "/metrics", contentType: "", body: EMPTY_BYTES } as const;
        const response = await ask(url, request, PROXY_HEALTH_MS);
        return response?.status === 200 ? utf8Text(response.body) : undefined;
      }),
  };
}

async function pageOf(method: string, text: () => Promise<string | undefined>): Promise<Response> {
  if (method !== "GET" && method !== "HEAD") return methodNotAllowed();
  const found = await text();
  return found === undefined ? textError(500, "Internal server error") : textResponse(found, METRICS_TYPE);
}

/** Reads a key from the cluster. Returns the error text, or "" if the cluster responds. */
async function clusterProblem(client: Client): Promise<string> {
  try {
    await client.get(HEALTH_KEY, { signal: AbortSignal.timeout(PROXY_HEALTH_MS) });
    return "";
  } catch (error) {
    if (error instanceof EtcdError && RESPONSES.has(error.reason)) return "";
    return `GET ERROR:${(error as Error).message}`;
  }
}

/** Tries a read and a watch through the proxy's own handlers. Returns the error text, or "" if both work. */
async function proxyProblem(methods: readonly Method[]): Promise<string> {
  const range = methods.find(({ path }) => path === KV.range.path);
  const watch = methods.find(({ path }) => path === Watch.watch.path);
  if (range?.kind !== "unary" || watch?.kind !== "bidi_streaming") return "no connection to proxy";
  try {
    const response = callUnary(range, KV.range.request.encode({ key: HEALTH_KEY }));
    if (!await within(systemClock, PROXY_HEALTH_MS, response)) return "GET ERROR:context deadline exceeded";
  } catch (error) {
    const status = statusOf(error);
    if (!RESPONSES.has(factsOf(status).reason)) return `GET ERROR:${status.message}`;
  }
  const stream = startStream(watch, undefined);
  try {
    stream.write(Watch.watch.request.encode({ create_request: { key: HEALTH_KEY } }));
    const created = stream.receive().then(() => true, () => false);
    return await within(systemClock, PROXY_WATCH_HEALTH_MS, created) ? "" : "WATCH TIMEOUT";
  } finally {
    stream.cancel(CANCELED);
  }
}

/** Returns the proxy's metrics, with the same names, types and help texts as in etcd's proxy. */
function metricsOf({ statistics }: GrpcProxy): Metric[] {
  const of = (name: string, help: string, type: Metric["type"], value: number): Metric => ({
    name: `etcd_grpc_proxy_${name}`,
    help,
    type,
    value,
  });
  return [
    of("cache_hits_total", "Total number of cache hits", "gauge", statistics.cacheHits),
    of("cache_keys_total", "Total number of keys/ranges cached", "gauge", statistics.cacheKeys),
    of("cache_misses_total", "Total number of cache misses", "gauge", statistics.cacheMisses),
    of("events_coalescing_total", "Total number of events coalescing", "counter", statistics.eventsCoalescing),
    of(
      "watchers_coalescing_total",
      "Total number of current watchers coalescing",
      "gauge",
      statistics.watchersCoalescing,
    ),
  ];
}
