/** Finds when the certificates in a file stop being usable. */

import { equalBytes } from "../../base/bytes.ts";
import type { WatchedFiles } from "../../io/watched/mod.ts";
import { readCertificateBody } from "./certificate.ts";
import { type CaBundle, certificatesIn, type KeyPair } from "./pem_files.ts";

/** When the certificates in a file expire. */
export interface Expiry {
  readonly file: string;
  /** The earliest expiry that matters, in milliseconds since 1970. */
  readonly notAfterMs: number;
  /** The latest expiry in the file. It is set only for a CA bundle. */
  readonly lastNotAfterMs?: number;
}

/** Returns the expiry of a CA bundle, or nothing if none is configured. */
export function bundleExpiry(cas: WatchedFiles<CaBundle> | undefined): Expiry[] {
  if (cas === undefined) return [];
  const ends = cas.current.certificates.map(({ notAfterMs }) => notAfterMs);
  return [{ file: cas.paths[0], notAfterMs: Math.min(...ends), lastNotAfterMs: Math.max(...ends) }];
}

/**
 * Returns when a certificate file expires: with its leaf, or with an intermediate CA on the way to the root. Of two
 * certificates of one CA, the later one counts. A root does not, since the verifier uses its own copy.
 */
export function pairExpiry(pair: WatchedFiles<KeyPair> | undefined): Expiry[] {
  if (pair === undefined) return [];
  const [leaf, ...others] = certificatesIn(pair.current.certificate).map(readCertificateBody);
  others.sort((a, b) => b.notAfterMs - a.notAfterMs);
  const path = new Set([leaf]);
  // A set also visits what is added meanwhile, and nothing twice, so CAs that sign each other cause no endless loop.
  for (const { issuer } of path) {
    const next = others.find(({ subject }) => equalBytes(subject, issuer));
    if (next !== undefined && !equalBytes(next.subject, next.issuer)) path.add(next);
  }
  return [{ file: pair.paths[0], notAfterMs: Math.min(...[...path].map(({ notAfterMs }) => notAfterMs)) }];
}
