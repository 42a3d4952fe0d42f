/**
 * Serves the web console at /console/. It also serves RPCs under /console/api/, where only the console may call them.
 *
 * A browser sends a cookie with every request to the server that set it, whichever page made the request. So the
 * session cookie is accepted only on these routes, and only for requests that no other page can make:
 *
 * 1. `Host` is one of this server's own names (no DNS rebinding), and `Origin` is that very host.
 * 2. The content type is one of Connect's, which a form cannot send.
 * 3. The cookie is HttpOnly and SameSite=Strict, and holds etcd's own token, which every member knows.
 *
 * Read: files (the page), session (the cookie), routes.
 */
export { type ConsoleOptions, consoleRoutes } from "./routes.ts";
export type { ConsoleFiles } from "./files.ts";
