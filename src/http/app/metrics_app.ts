import { createApp, type HttpApp } from "../exchange/mod.ts";
import { type OperationsOptions, operationsRoutes } from "../routes/mod.ts";
import { checkTarget } from "./targets.ts";

/** The routes of `--listen-metrics-urls`. As in etcd, they are served to any client that can reach them. */
export function createMetricsApp(options: OperationsOptions): HttpApp {
  const routes = operationsRoutes({ ...options, metrics: options.operatorMetrics ?? options.metrics });
  return createApp().use(checkTarget).route("/", routes);
}
