/**
 * The web console at /console/, and under /console/api/ the usual services, which only the console may call there.
 *
 * A browser sends a cookie with every request to the server that set it, whichever page made the request. So the cookie
 * counts only here, and only for requests that no other page can make:
 *
 * 1. `Host` is one of this server's own names (no DNS rebinding), and `Origin` is that very host.
 * 2. The content type is one of Connect's, which a form cannot send.
 * 3. The cookie is HttpOnly and SameSite=Strict, and holds etcd's own token, which every member knows.
 *
 * Read: files (the page), session (the cookie), routes.
 */
export { type ConsoleOptions, consoleRoutes } from "./routes.ts";
export type { ConsoleFile, ConsoleFiles } from "./files.ts";
