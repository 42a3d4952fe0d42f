/**
 * Writes the few forms of X.509 certificates (RFC 5280) that Keelson makes; the runtime signs them. A general ASN.1
 * library took a third of the CPU time of a start with a secret. The tests compare the bytes with that library's.
 */

import { Buffer } from "node:buffer";
import { createHash, type KeyObject, randomBytes, sign } from "node:crypto";
import { isIP } from "node:net";
import { DerReader, Tag } from "../../base/tls/der.ts";

const SIGNATURES = { sha256: "2a8648ce3d040302", sha512: "2a8648ce3d040304" } as const;
const ATTRIBUTES = { CN: "550403", O: "55040a", generationQualifier: "55042c" } as const;
const PURPOSES = { server: "2b06010505070301", client: "2b06010505070302" } as const;
const KEY_USAGES = { digitalSignature: 0x80, keyEncipherment: 0x20, keyCertSign: 0x04, crlSign: 0x02 } as const;
/** Context-specific DER tags. */
const Field = { VERSION: 0xa0, EXTENSIONS: 0xa3, KEY_ID: 0x80, DNS_NAME: 0x82, IP_ADDRESS: 0x87 } as const;
const TRUE = Uint8Array.of(Tag.BOOLEAN, 1, 0xff);
const YEAR_MAX = 9999;

export interface CertificateFields {
  readonly subject: Uint8Array;
  readonly issuer: Uint8Array;
  readonly notBefore: Date;
  readonly notAfter: Date;
  readonly publicKey: KeyObject;
  readonly extensions: readonly Uint8Array[];
}

/** Returns a signed certificate in PEM, with a random serial number. `key` is an ECDSA key. */
export function signCertificate(fields: CertificateFields, key: KeyObject, hash: keyof typeof SIGNATURES): string {
  const algorithm = sequence(objectId(SIGNATURES[hash]));
  const serialNumber = randomBytes(16);
  // The serial number must be positive, and DER forbids a needless leading zero byte.
  serialNumber[0] = serialNumber[0] & 0x7f | 0x40;
  const signed = sequence(
    value(Field.VERSION, value(Tag.INTEGER, Uint8Array.of(2))),
    value(Tag.INTEGER, serialNumber),
    algorithm,
    fields.issuer,
    sequence(time(fields.notBefore), time(fields.notAfter)),
    fields.subject,
    fields.publicKey.export({ type: "spki", format: "der" }),
    value(Field.EXTENSIONS, sequence(...fields.extensions)),
  );
  const whole = sequence(signed, algorithm, value(Tag.BIT_STRING, Uint8Array.of(0), sign(hash, signed, key)));
  const lines = whole.toString("base64").replace(/.{1,64}/g, "$&\n");
  return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`;
}

/**
 * Encodes a distinguished name with one attribute in DER. `tag` is the ASN.1 string type of `text`. It matters because
 * Go compares a certificate's issuer with the CA's subject byte by byte.
 */
export function distinguishedName(attribute: keyof typeof ATTRIBUTES, tag: number, text: string): Uint8Array {
  return sequence(relativeName(attribute, tag, text));
}

/** Encodes a subject with a common name and a generationQualifier. */
export function qualifiedName(commonName: string, qualifier: string): Uint8Array {
  return sequence(
    relativeName("CN", Tag.UTF8_STRING, commonName),
    relativeName("generationQualifier", Tag.UTF8_STRING, qualifier),
  );
}

function relativeName(attribute: keyof typeof ATTRIBUTES, tag: number, text: string): Uint8Array {
  return value(Tag.SET, sequence(objectId(ATTRIBUTES[attribute]), value(tag, Buffer.from(text))));
}

export function basicConstraints(role: "leaf" | "ca" | "ca of leaves"): Uint8Array {
  const fields = { "leaf": [], "ca": [TRUE], "ca of leaves": [TRUE, value(Tag.INTEGER, Uint8Array.of(0))] };
  return criticalExtension("551d13", sequence(...fields[role]));
}

export function keyUsage(...usages: (keyof typeof KEY_USAGES)[]): Uint8Array {
  const bits = usages.reduce((sum, usage) => sum | KEY_USAGES[usage], 0);
  const unusedCount = 31 - Math.clz32(bits & -bits);
  return criticalExtension("551d0f", value(Tag.BIT_STRING, Uint8Array.of(unusedCount, bits)));
}

export function extendedKeyUsage(purposes: readonly (keyof typeof PURPOSES)[]): Uint8Array {
  return extension("551d25", sequence(...purposes.map((purpose) => objectId(PURPOSES[purpose]))));
}

export function subjectKeyId(publicKey: KeyObject): Uint8Array {
  return extension("551d0e", value(Tag.OCTET_STRING, keyId(publicKey)));
}

export function authorityKeyId(publicKey: KeyObject): Uint8Array {
  return extension("551d23", sequence(value(Field.KEY_ID, keyId(publicKey))));
}

/** Encodes the subjectAltName extension for these host names and IP addresses. Without hosts, the list is empty. */
export function alternativeNames(hosts: readonly string[]): Uint8Array[] {
  const names = hosts.map((host) =>
    isIP(host) === 0 ? value(Field.DNS_NAME, Buffer.from(host)) : value(Field.IP_ADDRESS, addressBytes(host))
  );
  return names.length === 0 ? [] : [extension("551d11", sequence(...names))];
}

function addressBytes(address: string): Uint8Array {
  if (isIP(address) === 4) return Uint8Array.from(address.split("."), Number);
  // The URL parser rewrites an IPv6 address to hexadecimal groups only, even ::ffff:1.2.3.4.
  const [head, tail = ""] = new URL(`http://[${address.split("%")[0]}]`).hostname.slice(1, -1).split("::")
    .map((groups) => groups.split(":").map((group) => group.padStart(4, "0")).join(""));
  return Buffer.from(head + tail.padStart(32 - head.length, "0"), "hex");
}

/** Computes a key identifier (section 4.2.1.2, method 1). It only helps to find a CA, so SHA-1 is sufficient. */
function keyId(publicKey: KeyObject): Uint8Array {
  const info = new DerReader(publicKey.export({ type: "spki", format: "der" })).enter(Tag.SEQUENCE);
  info.take(Tag.SEQUENCE);
  return createHash("sha1").update(info.take(Tag.BIT_STRING).subarray(1)).digest();
}

/** Encodes a validity date as UTCTime or GeneralizedTime (section 4.1.2.5). */
function time(date: Date): Uint8Array {
  const year = date.getUTCFullYear();
  if (!(year <= YEAR_MAX)) throw new Error(`a certificate cannot be valid beyond the year ${YEAR_MAX}`);
  const text = Buffer.from(date.toISOString().replace(/[-T:]|\.\d+/g, ""));
  return year < 2050 ? value(Tag.UTC_TIME, text.subarray(2)) : value(Tag.GENERALIZED_TIME, text);
}

function extension(id: string, content: Uint8Array): Uint8Array {
  return sequence(objectId(id), value(Tag.OCTET_STRING, content));
}

function criticalExtension(id: string, content: Uint8Array): Uint8Array {
  return sequence(objectId(id), TRUE, value(Tag.OCTET_STRING, content));
}

function objectId(hex: string): Uint8Array {
  return value(Tag.OBJECT_ID, Buffer.from(hex, "hex"));
}

function sequence(...parts: Uint8Array[]): Buffer {
  return value(Tag.SEQUENCE, ...parts);
}

function value(tag: number, ...parts: Uint8Array[]): Buffer {
  const size = parts.reduce((sum, { length }) => sum + length, 0);
  const digits: number[] = [];
  for (let rest = size; rest > 0; rest >>>= 8) digits.unshift(rest & 0xff);
  return Buffer.concat([Uint8Array.of(tag, ...size < 0x80 ? [size] : [0x80 | digits.length, ...digits]), ...parts]);
}
