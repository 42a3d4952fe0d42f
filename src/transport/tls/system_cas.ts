import { getCACertificates } from "node:tls";

/**
 * Returns the CAs that this machine trusts, each in PEM; the list may be empty. As in Go, they come from SSL_CERT_FILE
 * and SSL_CERT_DIR, or from the system's default locations.
 *
 * They must be passed to the runtime explicitly. Otherwise it trusts its built-in CAs, and ignores those that the
 * operator has added to or removed from the machine.
 */
export function systemCas(): readonly string[] {
  return getCACertificates("system");
}
