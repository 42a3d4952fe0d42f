/** Plain responses as Go's net/http gives them. */

import { Buffer } from "node:buffer";

export const TEXT_TYPE = "text/plain; charset=utf-8";

export function textResponse(text: string, headers: Record<string, string>, status = 200): Response {
  return new Response(text, { status, headers: { "content-length": String(Buffer.byteLength(text)), ...headers } });
}

/** Like Go's http.Error: the text and a line feed, with content sniffing disabled. */
export function textError(status: number, text: string, headers: Record<string, string> = {}): Response {
  return textResponse(
    `${text}\n`,
    { "content-type": TEXT_TYPE, "x-content-type-options": "nosniff", ...headers },
    status,
  );
}

export function notFound(): Response {
  return textError(404, "404 page not found");
}

export function methodNotAllowed(): Response {
  return textError(405, "Method Not Allowed", { allow: "GET" });
}

/**
 * Redirects to the cleaner form of a path, as http.ServeMux does; it never serves one path under the name of another.
 */
export function redirect(method: string, location: string): Response {
  if (method !== "GET" && method !== "HEAD") return new Response(null, { status: 307, headers: { location } });
  const text = `<a href="${htmlEscaped(location)}">Temporary Redirect</a>.\n\n`;
  return textResponse(text, { location, "content-type": "text/html; charset=utf-8" }, 307);
}

function htmlEscaped(text: string): string {
  const escapes: Record<string, string> = { "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&#34;", "'": "&#39;" };
  return text.replace(/[&<>"']/g, (character) => escapes[character]);
}
