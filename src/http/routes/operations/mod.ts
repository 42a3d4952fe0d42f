/**
 * Pages for operators, as etcd serves them: health, metrics, the version, /debug/vars, and profiles that
 * `go tool pprof` reads. They are ordinary routes of Hono, and use nothing but `c.req`, so a front thread can pass
 * their requests on.
 *
 * It knows nothing of members: what the pages show is given to it.
 *
 * Read: routes, health, metrics, debug, recording (what the runtime measures), profile (the format).
 */

export { type DebugOptions, debugRoutes } from "./debug.ts";
export { serveHealth, type ServerStatus, versionResponse } from "./health.ts";
export { OperationsMetrics } from "./metrics.ts";
export { type OperationsOptions, operationsRoutes } from "./routes.ts";
