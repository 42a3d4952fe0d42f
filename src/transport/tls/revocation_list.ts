import { DerError, DerReader, readSerialNumber, Tag } from "../../base/tls/der.ts";
import { pemBlocksIn } from "../../base/tls/pem.ts";

/** Whatever is skipped could be a CRL, whose certificates would then be accepted. */
const MIXED_ENCODINGS = "the file mixes binary data and text; convert each CRL to PEM in ASCII, and join those";

/**
 * Returns the serial numbers in all CRLs of a file (DER or PEM), as `readSerialNumber` formats them. As in etcd, the
 * signature, dates and issuer are not checked, since the operator supplies the file. Throws a DerError.
 */
export function readRevocationList(file: Uint8Array): ReadonlySet<string> {
  const revoked = new Set<string>();
  for (const der of file[0] === Tag.SEQUENCE ? [file] : pemListsIn(file)) {
    const lists = new DerReader(der);
    do addSerialNumbers(lists.enter(Tag.SEQUENCE), revoked); while (lists.nextTag === Tag.SEQUENCE);
    if (new TextDecoder().decode(lists.rest).trim() !== "") throw new DerError(MIXED_ENCODINGS);
  }
  return revoked;
}

function addSerialNumbers(list: DerReader, revoked: Set<string>): void {
  const body = list.enter(Tag.SEQUENCE);
  body.takeIf(Tag.INTEGER); // version
  body.take(Tag.SEQUENCE); // signature algorithm
  body.take(Tag.SEQUENCE); // issuer
  body.next(); // thisUpdate
  if (body.nextTag === Tag.UTC_TIME || body.nextTag === Tag.GENERALIZED_TIME) body.next(); // nextUpdate
  if (body.nextTag !== Tag.SEQUENCE) return;
  const entries = body.enter(Tag.SEQUENCE);
  while (!entries.isAtEnd) revoked.add(readSerialNumber(entries.enter(Tag.SEQUENCE).take(Tag.INTEGER)));
}

/**
 * Returns each CRL of a PEM file in DER. etcd accepts only DER, but CAs publish PEM too. A damaged block is refused
 * whatever its label says, since it may be a CRL whose certificates would be accepted again.
 */
function pemListsIn(file: Uint8Array): Uint8Array[] {
  // Every CRL in DER has the tag of object identifiers, and every one in UTF-16 has zeros. Plain text has neither.
  if (file.includes(Tag.OBJECT_ID) || file.includes(0)) throw new DerError(MIXED_ENCODINGS);
  const text = new TextDecoder().decode(file);
  const lists = pemBlocksIn(text).flatMap(({ label, der }, index) => {
    if (der === undefined) throw new DerError(`PEM block ${index + 1} is incomplete or damaged`);
    return label === "X509 CRL" ? [der] : [];
  });
  if (text.split("END X509 CRL").length - 1 > lists.length) throw new DerError("the first line of a CRL is damaged");
  if (lists.length === 0) throw new DerError("the file has no CRL in DER or PEM");
  return lists;
}
