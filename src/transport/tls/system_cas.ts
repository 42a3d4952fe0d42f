import { getCACertificates } from "node:tls";

/**
 * The CAs that this machine trusts, each as PEM, where Go finds them too: SSL_CERT_FILE and SSL_CERT_DIR, or the system's own
 * places. Empty: it trusts none.
 *
 * A runtime that is given no CAs trusts those that it was built with, whatever the operator has removed from the
 * machine or added to it.
 */
export function systemCas(): readonly string[] {
  return getCACertificates("system");
}
