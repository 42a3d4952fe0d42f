import { unreportedCertificates } from "../../../base/tls/session.ts";

/** A certificate as node:tls and Bun describe it, and the one that signed it; a root names itself. */
export interface ShownCertificate {
  readonly raw?: Uint8Array;
  readonly issuerCertificate?: ShownCertificate;
}

/**
 * What the other side has shown, in DER, its own certificate first. Runtimes put the root behind it, whether it was sent or
 * not; it is left out, unless it is all there is. Bun's `session` adds the certificates that are not on that path.
 */
export function shownChain(own: ShownCertificate | null | undefined, session?: Uint8Array): Uint8Array[] {
  const chain: Uint8Array[] = [], reported: Uint8Array[] = [];
  for (let next = own ?? undefined; next?.raw !== undefined; next = next.issuerCertificate) {
    reported.push(next.raw);
    const isRoot = next.issuerCertificate === next;
    if (!isRoot || chain.length === 0) chain.push(next.raw);
    if (isRoot) break;
  }
  return chain.concat(unreportedCertificates(session, reported));
}
