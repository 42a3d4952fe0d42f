/**
 * HTTP requests to outside services: object stores and identity providers. Unlike `fetch`, it behaves alike in Bun and
 * Deno, and takes its CAs per client instead of per process. It knows nothing of what is requested, and never retries.
 *
 * Invariants
 * 1. The server's certificate is always verified, whatever NODE_TLS_REJECT_UNAUTHORIZED says.
 * 2. Redirects are not followed, so credentials reach only the host that the caller named.
 *
 * Read: proxy, client.
 */
export { HttpClient, type HttpRequest, type HttpResponse } from "./client.ts";
export { type Environment, proxyFor } from "./proxy.ts";
