/**
 * Reads a peer's certificates from a TLS session, as Bun's `getSession` returns it. That is BoringSSL's encoding:
 *
 *     SEQUENCE { ..., [3] the peer's own certificate, ..., [19] the other certificates that it sent, ... }
 *
 * Verification tries every path, as Go does, but `getPeerCertificate` of Bun 1.5 reports only one.
 */

import { latin1 } from "../bytes.ts";
import { DerError, DerReader, Tag } from "./der.ts";

const OTHER_CERTIFICATES = 0xa0 + 19;

/**
 * The certificates that the peer sent after its own, except those in `reported`. They are copied, so that the result
 * does not refer to the session's buffer, which contains secrets.
 */
export function unreportedCertificates(session: Uint8Array | undefined, reported: readonly Uint8Array[]): Uint8Array[] {
  const sent = session === undefined ? [] : otherCertificates(session);
  if (sent.length === 0) return [];
  const known = new Set(reported.map(latin1));
  return sent.filter((der) => !known.has(latin1(der))).map((der) => new Uint8Array(der));
}

function otherCertificates(session: Uint8Array): Uint8Array[] {
  const certificates: Uint8Array[] = [];
  try {
    const fields = new DerReader(session).enter(Tag.SEQUENCE);
    while (!fields.isAtEnd && fields.nextTag !== OTHER_CERTIFICATES) fields.next();
    if (fields.isAtEnd) return [];
    const list = fields.enter(OTHER_CERTIFICATES);
    while (!list.isAtEnd) certificates.push(list.nextEncoded());
  } catch (error) {
    // Malformed bytes from the peer are ignored, since an unreadable certificate cannot be part of a valid chain.
    if (!(error instanceof DerError)) throw error;
  }
  return certificates;
}
