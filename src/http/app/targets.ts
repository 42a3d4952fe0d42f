import type { MiddlewareHandler } from "hono";
import { cleanPath, type HttpEnvironment, type HttpRequest, KEYS_PATH, redirect, textError } from "../exchange/mod.ts";

/** The size limit for a request's path and query. A longer target gets status 414. */
const TARGET_SIZE_MAX = 16 * 1024;

/** Refuses a request whose target is too long or is not a path, and redirects one with empty or dot segments. */
export const checkTarget: MiddlewareHandler<HttpEnvironment> = ({ env }, next) => {
  const response = responseTo(env);
  return response === undefined ? next() : Promise.resolve(response);
};

function responseTo({ method, target, sentPath, path }: HttpRequest): Response | undefined {
  if (target.length > TARGET_SIZE_MAX) return textError(414, "414 URI Too Long");
  if (!target.startsWith("/")) return method === "OPTIONS" ? new Response(null) : textError(400, "400 Bad Request");
  // A path under /kv is not redirected, because its clean form would name another key.
  const clean = path === KEYS_PATH ? sentPath : cleanPath(sentPath);
  return clean === sentPath ? undefined : redirect(method, clean + target.slice(sentPath.length));
}
