/** Decides which connections the filter of Inspect.Clients selects. */

import { isIP } from "node:net";
import { latin1 } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import type { ConnectionFilter } from "../../http/mod.ts";
import { type CertificateSummary, summarizeCertificate } from "../../transport/tls/mod.ts";

/** Parsing is slow, so a filter remembers up to this many certificates. */
const REMEMBERED_CERTIFICATES_MAX = 1000;

/**
 * Selects the connections whose user, address, certificate name or serial number is `text`, or all if it is empty. A
 * connection that users share may be any user's, so only an address excludes it.
 */
export function connectionFilter(text: string): ConnectionFilter {
  if (text === "") return () => true;
  const isAddress = isIP(text) !== 0;
  const matches = new Map<string, boolean>();
  const isMatch = (certificate: Uint8Array): boolean => {
    const key = latin1(certificate);
    if (!matches.has(key)) {
      if (matches.size === REMEMBERED_CERTIFICATES_MAX) matches.clear();
      matches.set(key, isCertificateOf(text, attempt(() => summarizeCertificate(certificate))));
    }
    return matches.get(key)!;
  };
  return ({ user, address, isShared, certificate }) =>
    text === user || text === address || isShared && !isAddress || certificate !== undefined && isMatch(certificate);
}

/** Whether `text` is the certificate's name or serial number. */
export function isCertificateOf(text: string, certificate: CertificateSummary | undefined): boolean {
  return text === certificate?.name || text === certificate?.serial;
}
