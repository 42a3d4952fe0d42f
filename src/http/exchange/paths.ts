/** The path by which a request is routed. */

import { percentDecoded } from "../../base/text/percent_encoding.ts";

/** All requests under /kv are routed by this one path, since a key may contain any bytes. */
export const KEYS_PATH = "/kv";
export const GATEWAY_PATH = "/v3";
/** etcd's old name of the gateway. */
const OLD_GATEWAY_PATH = "/v3beta";

const UNCLEAN_PATH = /\/\/|\/\.\.?(?:\/|$)/;

/**
 * Returns the path by which a request is routed; `sentPath` has no query. An unclean path such as `//kv//a` also goes
 * to KEYS_PATH, since redirecting it would name another key.
 */
export function routeOf(sentPath: string): string {
  if (isBelow(KEYS_PATH, sentPath) || isBelow(KEYS_PATH, cleanPath(sentPath))) return KEYS_PATH;
  // A malformed path is left undecoded, and so matches no route.
  const path = sentPath.includes("%") ? percentDecoded(sentPath) : sentPath;
  return path.startsWith(`${OLD_GATEWAY_PATH}/`) ? GATEWAY_PATH + path.slice(OLD_GATEWAY_PATH.length) : path;
}

/** Go's path.Clean, but with a trailing slash kept, as in http.ServeMux. */
export function cleanPath(path: string): string {
  if (!UNCLEAN_PATH.test(path)) return path;
  const kept: string[] = [];
  for (const part of path.split("/")) {
    if (part === "" || part === ".") continue;
    if (part === "..") kept.pop();
    else kept.push(part);
  }
  const clean = `/${kept.join("/")}`;
  return path.endsWith("/") && clean !== "/" ? `${clean}/` : clean;
}

function isBelow(root: string, path: string): boolean {
  return path.startsWith(root) && (path.length === root.length || path[root.length] === "/");
}
