/** The fields of a certificate that chain verification needs (RFC 5280, sections 4.1 and 4.2.1). */

import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { type Certificate, certificateOf, type Extension, readCertificateBody } from "./certificate.ts";
import { DerReader, Tag } from "../../base/tls/der.ts";
import { type NameConstraints, readNameConstraints } from "./name_constraints.ts";

/** Object identifiers, as the hexadecimal form of their bytes. */
const SUBJECT_KEY_ID = "551d0e";
const KEY_USAGE = "551d0f";
const BASIC_CONSTRAINTS = "551d13";
const NAME_CONSTRAINTS = "551d1e";
const AUTHORITY_KEY_ID = "551d23";
const POLICY_CONSTRAINTS = "551d24";
const EXTENDED_KEY_USAGE = "551d25";
const ANY_USAGE = "551d2500";
const USAGES = { server: "2b06010505070301", client: "2b06010505070302" } as const;

/** The extensions that Go understands. Any other makes a certificate invalid if it is marked critical. */
const KNOWN_EXTENSIONS: ReadonlySet<string> = new Set([
  KEY_USAGE,
  BASIC_CONSTRAINTS,
  NAME_CONSTRAINTS,
  POLICY_CONSTRAINTS,
  EXTENDED_KEY_USAGE,
  "551d11", // subjectAltName
  "551d1f", // cRLDistributionPoints
  "551d20", // certificatePolicies
  "551d21", // policyMappings
  "551d36", // inhibitAnyPolicy
]);

/** The signature algorithms that Go accepts in certificates. MD5, SHA-1 and DSA are not among them. */
const SECURE_SIGNATURES: ReadonlySet<string> = new Set([
  "2a864886f70d01010a", // RSASSA-PSS, which the runtime accepts with SHA-2 only
  "2a864886f70d01010b", // RSA with SHA-256
  "2a864886f70d01010c", // RSA with SHA-384
  "2a864886f70d01010d", // RSA with SHA-512
  "2a8648ce3d040302", // ECDSA with SHA-256
  "2a8648ce3d040303", // ECDSA with SHA-384
  "2a8648ce3d040304", // ECDSA with SHA-512
  "2b6570", // Ed25519
]);

/** The field keyIdentifier of authorityKeyIdentifier. */
const KEY_IDENTIFIER_TAG = 0x80;

const RSA_BITS_MIN = 1024;

/** The keyCertSign bit in the first byte of keyUsage. */
const CERTIFICATE_SIGNING = 0x04;

export type Usage = keyof typeof USAGES;

export class ChainCertificate {
  /** The subject's names and the validity period. */
  readonly holder: Certificate;
  /** Distinguished names in hexadecimal. Like Go, we compare them byte for byte. */
  readonly subject: string;
  readonly issuer: string;
  /** The identifiers of its own key and of its issuer's, in hexadecimal; empty if it has none. They are only hints. */
  readonly keyId: string;
  readonly issuerKeyId: string;
  /** Whether basicConstraints says CA:TRUE. */
  readonly isCa: boolean;
  /**
   * Whether basicConstraints and keyUsage allow signing certificates. A version 1 certificate has neither, and may
   * sign.
   */
  readonly maySign: boolean;
  /** The maximum number of intermediate CAs below it. */
  readonly pathLengthMax: number;
  readonly nameConstraints: NameConstraints | undefined;
  readonly hasPolicyConstraints: boolean;
  readonly hasUnknownCriticalExtension: boolean;
  readonly hasSecureSignature: boolean;
  readonly #der: Uint8Array;
  /** Extended key usages; empty if it has none and so allows all. */
  readonly #usages: string[] = [];
  /**
   * The runtime's form of this certificate. It is parsed on first use, since most CAs of a system bundle never verify
   * anything.
   */
  #parsed: X509Certificate | undefined;
  /** The certificates whose keys are known to have signed it. */
  readonly #signers = new WeakSet<ChainCertificate>();

  /** Parses a DER certificate. Throws a DerError if it is malformed. */
  constructor(der: Uint8Array) {
    const body = readCertificateBody(der);
    const { extensions } = body;
    this.#der = der;
    this.holder = certificateOf(body);
    this.subject = body.subject.toHex();
    this.issuer = body.issuer.toHex();
    const keyId = extensions.get(SUBJECT_KEY_ID);
    const issuerKeyId = extensions.get(AUTHORITY_KEY_ID);
    this.keyId = keyId === undefined ? "" : new DerReader(keyId.value).take(Tag.OCTET_STRING).toHex();
    this.issuerKeyId = sequenceOf(issuerKeyId)?.takeIf(KEY_IDENTIFIER_TAG)?.toHex() ?? "";
    this.hasSecureSignature = SECURE_SIGNATURES.has(body.signatureAlgorithm);

    const basic = sequenceOf(extensions.get(BASIC_CONSTRAINTS));
    this.isCa = Boolean(basic?.takeIf(Tag.BOOLEAN)?.[0]);
    this.pathLengthMax = basic?.takeIf(Tag.INTEGER)?.reduce((sum, byte) => sum * 256 + byte, 0) ?? Infinity;
    this.maySign = (this.isCa || !body.isVersion3) && allowsSigning(extensions.get(KEY_USAGE));

    const usages = sequenceOf(extensions.get(EXTENDED_KEY_USAGE));
    while (usages !== undefined && !usages.isAtEnd) this.#usages.push(usages.take(Tag.OBJECT_ID).toHex());

    const constraints = sequenceOf(extensions.get(NAME_CONSTRAINTS));
    this.nameConstraints = constraints && readNameConstraints(constraints);
    this.hasPolicyConstraints = extensions.has(POLICY_CONSTRAINTS);
    this.hasUnknownCriticalExtension = [...extensions].some(([id, { isCritical }]) =>
      isCritical && (!KNOWN_EXTENSIONS.has(id) || (id === NAME_CONSTRAINTS && this.nameConstraints!.hasOtherForms))
    );
  }

  equals(other: ChainCertificate): boolean {
    return Buffer.compare(this.#der, other.#der) === 0;
  }

  allows(usage: Usage): boolean {
    return this.#usages.length === 0 || this.#usages.includes(USAGES[usage]) || this.#usages.includes(ANY_USAGE);
  }

  /**
   * Whether the key of `parent` made this certificate's signature. False also for a key that the runtime cannot use.
   */
  isSignedBy(parent: ChainCertificate): boolean {
    if (this.#signers.has(parent)) return true;
    try {
      const key = parent.#x509.publicKey;
      const isSigned = (key.asymmetricKeyDetails?.modulusLength ?? Infinity) >= RSA_BITS_MIN && this.#x509.verify(key);
      if (isSigned) this.#signers.add(parent);
      return isSigned;
    } catch {
      return false;
    }
  }

  get #x509(): X509Certificate {
    return this.#parsed ??= new X509Certificate(this.#der);
  }
}

function sequenceOf(extension: Extension | undefined): DerReader | undefined {
  return extension && new DerReader(extension.value).enter(Tag.SEQUENCE);
}

/** Whether keyUsage permits signing certificates. As in Go, it also does if it is absent or has no bit set. */
function allowsSigning(keyUsage: Extension | undefined): boolean {
  if (keyUsage === undefined) return true;
  const bits = new DerReader(keyUsage.value).take(Tag.BIT_STRING).subarray(1);
  return bits.every((byte) => byte === 0) || (bits[0] & CERTIFICATE_SIGNING) !== 0;
}
