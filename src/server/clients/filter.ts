/** Decides which connections the filter of Inspect.Clients selects. */

import { isIP } from "node:net";
import { latin1 } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import type { ConnectionFilter } from "../../http/mod.ts";
import { summarizeCertificate } from "../../transport/tls/mod.ts";

/** Parsing is slow, so a filter remembers the names of up to this many certificates. */
const REMEMBERED_NAMES_MAX = 1000;

/**
 * Selects the connections whose user, address or certificate name is `text`, or all if it is empty. A connection that
 * users share may be any user's, so only an address excludes it.
 */
export function connectionFilter(text: string): ConnectionFilter {
  if (text === "") return () => true;
  const isAddress = isIP(text) !== 0;
  const names = new Map<string, string | undefined>();
  const nameOf = (certificate: Uint8Array): string | undefined => {
    const key = latin1(certificate);
    if (!names.has(key)) {
      if (names.size === REMEMBERED_NAMES_MAX) names.clear();
      names.set(key, attempt(() => summarizeCertificate(certificate))?.name);
    }
    return names.get(key);
  };
  return ({ user, address, isShared, certificate }) =>
    text === user || text === address || isShared && !isAddress ||
    certificate !== undefined && text === nameOf(certificate);
}
