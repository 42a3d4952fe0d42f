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

/** Lets a bundle expire with its last CA. It may be the system's, in which some unused CA is always about to expire. */
export function byLastCa({ file, notAfterMs, lastNotAfterMs = notAfterMs }: Expiry): Expiry {
  return { file, notAfterMs: lastNotAfterMs };
}

/**
 * Returns when a certificate file expires: with its leaf, or with the intermediate CA that has signed it. A root does not
 * count, since the verifier uses its own copy. Nor does a higher CA, which may be an unused, cross-signed copy of a root.
 */
export function pairExpiry(pair: WatchedFiles<KeyPair> | undefined): Expiry[] {
  if (pair === undefined) return [];
  const [leaf, ...others] = certificatesIn(pair.current.certificate).map(readCertificateBody);
  const issuers = others.filter(({ subject, issuer }) =>
    equalBytes(subject, leaf.issuer) && !equalBytes(subject, issuer)
  );
  const issuerEndMs = issuers.length === 0 ? Infinity : Math.max(...issuers.map(({ notAfterMs }) => notAfterMs));
  return [{ file: pair.paths[0], notAfterMs: Math.min(leaf.notAfterMs, issuerEndMs) }];
}
