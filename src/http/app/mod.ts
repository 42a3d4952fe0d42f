/**
 * The Hono apps, and the middleware that runs before their routes.
 *
 * 1. Every request to the client port passes access control first. Pages of foreign origins, and foreign names for this
 *    server, are refused. The console has stricter rules of its own.
 * 2. A path with empty or dot segments is never served as its clean form. It is redirected, or refused under `/kv`.
 *
 * Read: client_app, targets, access, cors, availability; metrics_app, starting_app, refusal_app.
 */

export { AccessControl, type AccessOptions } from "./access.ts";
export { Availability, type Outage } from "./availability.ts";
export { type ClientAppParts, type ClientAppSettings, createClientApp, type Page } from "./client_app.ts";
export { createMetricsApp } from "./metrics_app.ts";
export { createRefusalApp } from "./refusal_app.ts";
export { StartingApp, type StartReport } from "./starting_app.ts";
