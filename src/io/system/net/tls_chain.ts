import { unreportedCertificates } from "../../../base/tls/session.ts";

/** A certificate as node:tls and Bun describe it, with a link to its issuer. A root is its own issuer. */
export interface ShownCertificate {
  readonly raw?: Uint8Array;
  readonly issuerCertificate?: ShownCertificate;
}

/**
 * Returns the peer's certificates in DER, leaf first. Runtimes append the root even if the peer did not send it, so it
 * is left out unless it is the only one. Certificates that the peer sent but the runtime omitted from the chain are
 * read from `session`, Bun's serialized TLS session, and appended.
 */
export function shownChain(own: ShownCertificate | null | undefined, session?: Uint8Array): Uint8Array[] {
  const chain: Uint8Array[] = [];
  const reported: Uint8Array[] = [];
  for (let next = own ?? undefined; next?.raw !== undefined; next = next.issuerCertificate) {
    reported.push(next.raw);
    const isRoot = next.issuerCertificate === next;
    if (!isRoot || chain.length === 0) chain.push(next.raw);
    if (isRoot) break;
  }
  return chain.concat(unreportedCertificates(session, reported));
}
