import { DerReader, readSerialNumber, Tag } from "../../base/tls/der.ts";

/**
 * Returns the serial numbers in a CRL (DER or PEM), as `readSerialNumber` formats them. As in etcd, the signature,
 * dates and issuer are not checked, since the operator supplies the file. Throws a DerError.
 */
export function readRevocationList(file: Uint8Array): ReadonlySet<string> {
  const body = new DerReader(derOf(file)).enter(Tag.SEQUENCE).enter(Tag.SEQUENCE);
  body.takeIf(Tag.INTEGER); // version
  body.take(Tag.SEQUENCE); // signature algorithm
  body.take(Tag.SEQUENCE); // issuer
  body.next(); // thisUpdate
  if (body.nextTag === Tag.UTC_TIME || body.nextTag === Tag.GENERALIZED_TIME) body.next(); // nextUpdate
  const revoked = new Set<string>();
  if (body.nextTag !== Tag.SEQUENCE) return revoked;
  const entries = body.enter(Tag.SEQUENCE);
  while (!entries.isAtEnd) revoked.add(readSerialNumber(entries.enter(Tag.SEQUENCE).take(Tag.INTEGER)));
  return revoked;
}

/** Returns the DER bytes of a CRL file in DER or PEM. etcd accepts only DER, but CAs publish PEM too. */
function derOf(file: Uint8Array): Uint8Array {
  if (file[0] === Tag.SEQUENCE) return file;
  const text = new TextDecoder("latin1").decode(file);
  const body = /-----BEGIN X509 CRL-----([^-]*)-----END X509 CRL-----/.exec(text)?.[1];
  return body === undefined ? file : Uint8Array.fromBase64(body.replace(/\s/g, ""));
}
