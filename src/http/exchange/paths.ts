/** The path by which a request is routed. */

/** The route of all keys, since a key is any bytes. */
export const KEYS_PATH = "/kv";
export const GATEWAY_PATH = "/v3";
/** etcd's old name of the gateway. */
const OLD_GATEWAY_PATH = "/v3beta";

const UNCLEAN_PATH = /\/\/|\/\.\.?(?:\/|$)/;

/** `sentPath` has no query. A path such as `//kv//a` goes to the keys too, since its redirect would name another key. */
export function routeOf(sentPath: string): string {
  if (isBelow(KEYS_PATH, sentPath) || isBelow(KEYS_PATH, cleanPath(sentPath))) return KEYS_PATH;
  const path = sentPath.includes("%") ? decoded(sentPath) : sentPath;
  return path.startsWith(`${OLD_GATEWAY_PATH}/`) ? GATEWAY_PATH + path.slice(OLD_GATEWAY_PATH.length) : path;
}

/** path.Clean with the last slash kept, as http.ServeMux does it. */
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

function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    // No route matches it as it is.
    return path;
  }
}
