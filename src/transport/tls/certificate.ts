/**
 * Parses a certificate's names and validity (RFC 5280). The names are read from the DER bytes, because the runtime's
 * text form cannot be split safely: a name may contain the separator.
 */

import { DerError, DerReader, type DerValue, readSerialNumber, Tag } from "../../base/tls/der.ts";
import { generationOf } from "../../base/tls/revocations.ts";

export interface Certificate {
  /** The serial number in hexadecimal, without leading zero bytes. */
  readonly serialNumber: string;
  /** The subject's common name; empty where it has none. */
  readonly commonName: string;
  /** The generation of its user at which it was issued. See base/tls/revocations.ts. */
  readonly generation: number;
  /** The subject's alternative names. */
  readonly dnsNames: readonly string[];
  readonly uris: readonly string[];
  readonly emails: readonly string[];
  /** The IP SANs, such as "10.0.0.1" or "2001:db8::1". */
  readonly addresses: readonly string[];
  /** The start of the validity period, in milliseconds since 1970. */
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** Object identifiers, as the hexadecimal form of their bytes. */
const COMMON_NAME = "550403";
const GENERATION_QUALIFIER = "55042c";
const SUBJECT_ALTERNATIVE_NAME = "551d11";

/** Tags of a GeneralName. */
export const NameTag = { EMAIL: 0x81, DNS_NAME: 0x82, URI: 0x86, IP_ADDRESS: 0x87 } as const;

/** The DER tags of the optional fields in a certificate's body. */
const VERSION = 0xa0;
const EXTENSIONS = 0xa3;

export interface Extension {
  readonly isCritical: boolean;
  /** The extension's value in DER. */
  readonly value: Uint8Array;
}

/**
 * The signed part of a certificate. Object identifiers are in hexadecimal; names are the content of their DER sequence.
 */
export interface CertificateBody {
  readonly isVersion3: boolean;
  readonly serialNumber: string;
  readonly signatureAlgorithm: string;
  readonly issuer: Uint8Array;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly subject: Uint8Array;
  readonly extensions: ReadonlyMap<string, Extension>;
}

/** Reads a certificate in DER. Throws a DerError. */
export function readCertificate(der: Uint8Array): Certificate {
  return certificateOf(readCertificateBody(der));
}

/** What identifies a certificate to an operator. It is plain data, because front threads send it to the core thread. */
export interface CertificateSummary {
  readonly name: string;
  readonly serial: string;
  /** The issuer's common name. */
  readonly ca: string;
  readonly generation?: number;
  readonly notAfterMs: number;
}

/** Summarizes a certificate in DER. Throws a DerError. */
export function summarizeCertificate(der: Uint8Array): CertificateSummary {
  const body = readCertificateBody(der);
  const { subject, issuer, serialNumber: serial, notAfterMs } = body;
  const [name, ca] = [subject, issuer].map((one) => readAttribute(one, COMMON_NAME));
  return { name, serial, ca, generation: readGeneration(body), notAfterMs };
}

/** Parses the signed part (TBSCertificate) of a DER certificate. Throws a DerError if it is malformed. */
export function readCertificateBody(der: Uint8Array): CertificateBody {
  const body = new DerReader(der).enter(Tag.SEQUENCE).enter(Tag.SEQUENCE);
  const isVersion3 = body.takeIf(VERSION)?.at(-1) === 2;
  const serialNumber = readSerialNumber(body.take(Tag.INTEGER));
  const signatureAlgorithm = body.enter(Tag.SEQUENCE).take(Tag.OBJECT_ID).toHex();
  const issuer = body.take(Tag.SEQUENCE);
  const validity = body.enter(Tag.SEQUENCE);
  const notBeforeMs = readTime(validity.next());
  const notAfterMs = readTime(validity.next());
  const subject = body.take(Tag.SEQUENCE);
  body.take(Tag.SEQUENCE); // subjectPublicKeyInfo
  while (!body.isAtEnd && body.nextTag !== EXTENSIONS) body.next();
  const extensions = body.isAtEnd ? new Map() : readExtensions(body.enter(EXTENSIONS).enter(Tag.SEQUENCE));
  if (extensions.size > 0 && !isVersion3) throw new DerError("extensions in a certificate older than version 3");
  return { isVersion3, serialNumber, signatureAlgorithm, issuer, notBeforeMs, notAfterMs, subject, extensions };
}

/** Extracts a certificate's serial number, names and validity period. Throws a DerError if a name is malformed. */
export function certificateOf(body: CertificateBody): Certificate {
  const { serialNumber, notBeforeMs, notAfterMs, subject, extensions } = body;
  const names = readAlternativeNames(extensions.get(SUBJECT_ALTERNATIVE_NAME));
  const commonName = readAttribute(subject, COMMON_NAME);
  return { serialNumber, commonName, generation: readGeneration(body), notBeforeMs, notAfterMs, ...names };
}

/** The field of a certificate that names its user: `--auth-cert-username`. */
export type UserField = "cn" | "uri" | "dns";

/** Returns the user name in a certificate. Several URIs or DNS names are ambiguous, and so name no user. */
export function userIn({ commonName, uris, dnsNames }: Certificate, field: UserField): string | undefined {
  if (field === "cn") return commonName;
  const names = field === "uri" ? uris : dnsNames;
  return names.length === 1 ? names[0] : undefined;
}

function readExtensions(list: DerReader): Map<string, Extension> {
  const extensions = new Map<string, Extension>();
  while (!list.isAtEnd) {
    const extension = list.enter(Tag.SEQUENCE);
    const id = extension.take(Tag.OBJECT_ID).toHex();
    if (extensions.has(id)) throw new DerError("duplicate extension");
    const isCritical = Boolean(extension.takeIf(Tag.BOOLEAN)?.[0]);
    extensions.set(id, { isCritical, value: extension.take(Tag.OCTET_STRING) });
  }
  return extensions;
}

function readGeneration({ subject, issuer }: CertificateBody): number {
  const qualifier = readAttribute(subject, GENERATION_QUALIFIER);
  return qualifier === "" ? 0 : generationOf(qualifier, readAttribute(issuer, COMMON_NAME));
}

/** Returns an attribute of a distinguished name, or "". If there are several, the last one is used, as in Go. */
function readAttribute(name: Uint8Array, id: string): string {
  const subject = new DerReader(name);
  let text = "";
  while (!subject.isAtEnd) {
    const attributes = subject.enter(Tag.SET);
    while (!attributes.isAtEnd) {
      const attribute = attributes.enter(Tag.SEQUENCE);
      if (attribute.take(Tag.OBJECT_ID).toHex() !== id) continue;
      const { tag, content } = attribute.next();
      // Keep a byte order mark. If it were stripped, a certificate for a different name could pass as "root".
      text = new TextDecoder(tag === Tag.BMP_STRING ? "utf-16be" : "utf-8", { ignoreBOM: true }).decode(content);
    }
  }
  return text;
}

type AlternativeNames = Record<"dnsNames" | "uris" | "emails" | "addresses", string[]>;

function readAlternativeNames(extension: Extension | undefined): AlternativeNames {
  const names: AlternativeNames = { dnsNames: [], uris: [], emails: [], addresses: [] };
  if (extension === undefined) return names;
  const entries = new DerReader(extension.value).enter(Tag.SEQUENCE);
  while (!entries.isAtEnd) {
    const { tag, content } = entries.next();
    if (tag === NameTag.DNS_NAME) names.dnsNames.push(asciiOf(content));
    else if (tag === NameTag.URI) names.uris.push(asciiOf(content));
    else if (tag === NameTag.EMAIL) names.emails.push(asciiOf(content));
    else if (tag === NameTag.IP_ADDRESS) names.addresses.push(addressText(content));
  }
  return names;
}

/**
 * Decodes one character per byte, so that non-ASCII bytes stay visible and match no name that an operator configures.
 */
export function asciiOf(content: Uint8Array): string {
  return new TextDecoder("latin1").decode(content);
}

export function addressText(content: Uint8Array): string {
  if (content.length === 4) return content.join(".");
  if (content.length !== 16) throw new DerError(`an address of ${content.length} bytes`);
  const groups: string[] = [];
  for (let i = 0; i < 16; i += 2) groups.push((content[i] * 256 + content[i + 1]).toString(16));
  return normalAddress(groups.join(":"));
}

/** Returns the canonical form of an IP address, for comparisons. */
export function normalAddress(text: string): string {
  if (!text.includes(":")) return text;
  const bare = text.split("%")[0];
  const { hostname } = new URL(`http://[${bare}]`);
  const mapped = /^\[::ffff:([0-9a-f]+):([0-9a-f]+)\]$/.exec(hostname);
  if (mapped === null) return hostname.slice(1, -1);
  const high = parseInt(mapped[1], 16);
  const low = parseInt(mapped[2], 16);
  return [high >> 8, high & 255, low >> 8, low & 255].join(".");
}

/** Whether a certificate has a common name or a URI, such as a SPIFFE ID. Those of proxies and gateways do not. */
export function namesUser(certificate: Uint8Array): boolean {
  const { commonName, uris } = readCertificate(certificate);
  return commonName !== "" || uris.length > 0;
}

/** Milliseconds since 1970 of a UTCTime or GeneralizedTime in UTC, the only form that certificates may have. */
function readTime({ tag, content }: DerValue): number {
  const text = String.fromCharCode(...content.subarray(0, 16));
  const match = tag === Tag.GENERALIZED_TIME
    ? /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(text)
    : /^(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(text);
  if (match === null) throw new DerError(`${JSON.stringify(text)} is no time`);
  const [year, month, day, hour, minute, second] = match.slice(1).map(Number);
  // The two-digit year of a UTCTime stands for 1950 to 2049 (RFC 5280, section 4.1.2.5.1).
  const century = tag === Tag.GENERALIZED_TIME ? 0 : year < 50 ? 2000 : 1900;
  return Date.UTC(century + year, month - 1, day, hour, minute, second);
}
