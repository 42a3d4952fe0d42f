/**
 * Hono's apps, and the middleware that stands before their routes.
 *
 * 1. Every request to the client port passes access control first. Pages of foreign origins, and foreign names for this
 *    server, are refused. The console has stricter rules of its own.
 * 2. No path is served under the name of another: one that is not clean is redirected.
 *
 * Read: client_app, targets, access, cors, availability; metrics_app, starting_app, refusal_app.
 */

export { AccessControl, type AccessOptions } from "./access.ts";
export { Availability, type Outage } from "./availability.ts";
export { type ClientAppParts, type ClientAppSettings, createClientApp, type Page } from "./client_app.ts";
export { createMetricsApp } from "./metrics_app.ts";
export { createRefusalApp } from "./refusal_app.ts";
export { StartingApp, type StartReport } from "./starting_app.ts";
