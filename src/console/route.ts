/**
 * Routes by the URL fragment, as in `#/keys?key=app/theme`. Browsers never send the fragment, so key names stay out of
 * the logs of proxies.
 */

import { signal } from "@preact/signals";
import { keyBytes } from "../base/text/key_text.ts";
import { shownKey } from "./parts/names.ts";

export type Params = Readonly<Record<string, string | number | undefined>>;

export interface Route {
  readonly screen: string;
  /** The whole URL fragment, including the "#". */
  readonly hash: string;
  /** Returns a query parameter of the fragment, or "" if it is missing. */
  readonly get: (name: string) => string;
  /** Returns a parameter that names a key or a prefix, as `shownKey` formats it. */
  readonly getKey: (name: string) => string;
  /** Returns a parameter as plain digits, "" if it is missing or 0, or undefined if it is no revision. */
  readonly getRevision: (name: string) => string | undefined;
}

function read(): Route {
  const { hash } = location;
  const [screen, query = ""] = hash.replace(/^#\/?/, "").split("?", 2);
  const params = new URLSearchParams(query);
  const get = (name: string) => params.get(name) ?? "";
  return {
    screen: screen || "overview",
    hash,
    get,
    getKey: (name) => shownKey(keyBytes(get(name))),
    getRevision: (name) => revisionOf(get(name)),
  };
}

/** Commas are accepted, because the screens show revisions with them. */
function revisionOf(text: string): string | undefined {
  const digits = text.replaceAll(",", "");
  return /^\d*$/.test(digits) && Number.isSafeInteger(Number(digits)) ? digits.replace(/^0+/, "") : undefined;
}

export const route = signal(read());
addEventListener("hashchange", () => route.value = read());

export function href(screen: string, params: Params = {}): string {
  const query = Object.entries(params)
    .filter(([, value]) => value !== undefined && value !== "")
    // Slashes and colons are valid in a fragment, and easier to read unescaped.
    .map(([name, value]) => `${name}=${encodeURIComponent(value!).replace(/%2F/g, "/").replace(/%3A/g, ":")}`);
  return `#/${screen}${query.length === 0 ? "" : `?${query.join("&")}`}`;
}

export function go(screen: string, params?: Params): void {
  location.hash = href(screen, params);
}

/** Like `go`, but `route` changes at once, so that the next keystroke already sees it. */
export function push(screen: string, params?: Params): void {
  history.pushState(null, "", href(screen, params));
  route.value = read();
}

/** Navigates without adding a history entry, for state that changes with every keystroke. */
export function replace(screen: string, params?: Params): void {
  history.replaceState(null, "", href(screen, params));
  route.value = read();
}
