/** Pages for operators: metrics and health. They are served on the client port and on ports of their own. */

import { gzip } from "node:zlib";
import { promisify } from "node:util";
import { Hono, type HonoRequest } from "hono";
import { accepts } from "../../../base/text/header_values.ts";
import type { Clock } from "../../../io/clock.ts";
import { CHECK_ROOTS, checkResponse, type HealthOptions, healthResponse } from "./health.ts";

export interface OperationsOptions extends HealthOptions {
  readonly clock: Clock;
  /** The page of /metrics, in Prometheus' text format. */
  metrics(): Promise<Uint8Array<ArrayBuffer>>;
  /**
   * The /metrics page for `--listen-metrics-urls`, which may include data that clients must not see. Default:
   * `metrics`.
   */
  readonly operatorMetrics?: () => Promise<Uint8Array<ArrayBuffer>>;
}

const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";

const packed = promisify(gzip);

export function operationsRoutes(options: OperationsOptions): Hono {
  const routes = new Hono();
  routes.all("/metrics", ({ req }) => metricsResponse(req.raw, options));
  routes.all("/health", ({ req }) => healthResponse(req.method, queryOf(req), options));
  for (const root of CHECK_ROOTS) {
    routes.all(`${root}/*`, ({ req }) => checkResponse(req.method, root, req.path, queryOf(req), options));
  }
  return routes;
}

function queryOf({ url }: HonoRequest): URLSearchParams {
  return new URL(url).searchParams;
}

/** As in etcd, /metrics responds to every HTTP method. */
async function metricsResponse(
  { headers }: Request,
  { metrics, statistics }: OperationsOptions,
): Promise<Response> {
  statistics.scrapesInFlight++;
  let status: 200 | 500 = 500;
  try {
    const text = await metrics();
    const isPacked = accepts(headers.get("accept-encoding"), "gzip", "*");
    const body = isPacked ? await packed(text) : text;
    status = 200;
    return new Response(body, {
      headers: {
        "content-type": METRICS_TYPE,
        "content-length": String(body.length),
        ...(isPacked && { "content-encoding": "gzip" }),
      },
    });
  } finally {
    statistics.scrapesInFlight--;
    statistics.scraped(status);
  }
}
