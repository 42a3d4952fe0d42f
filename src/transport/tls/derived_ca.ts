/**
 * A CA whose key is derived from the cluster secret, so that every holder of the secret has the same CA without an
 * exchange. The labels, the derivation and the CA's name are frozen: certificates that users hold depend on them.
 */

import { createECDH, createHash, hkdfSync, KeyObject } from "node:crypto";
import * as x509 from "./certificate_writer.ts";
import { Tag } from "../../base/tls/der.ts";
import { qualifierOf } from "../../base/tls/revocations.ts";
import { generateKeys, type MadeCertificate } from "./self_signed.ts";

/**
 * The port that a CA is for. The two CAs have independent keys, so the peer port never accepts a client's certificate.
 */
export type Realm = "client" | "peer";

export interface CertificateRequest {
  readonly commonName: string;
  /** The user's generation. Default: 0, which is not written. */
  readonly generation?: number;
  /** The host names and IP addresses that become the certificate's SANs. */
  readonly hosts: readonly string[];
  readonly usages: readonly ("server" | "client")[];
  readonly lifetimeMs: number;
}

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const P256_ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

/** A certificate is valid from this long before it is made, for machines whose clocks are behind. */
export const CLOCK_SKEW_MS_MAX = 3_600_000;

/** The CA never expires (RFC 5280, section 4.1.2.5). It is retired by removing its secret. */
const CA_NOT_BEFORE = new Date("2000-01-01T00:00:00Z");
const CA_NOT_AFTER = new Date("9999-12-31T23:59:59Z");

export class DerivedCa {
  /** The CA's common name. It includes a fingerprint of the key, so that an operator can tell two secrets apart. */
  readonly name: string;
  readonly #publicKey: KeyObject;
  readonly #privateKey: KeyObject;
  readonly #issuer: Uint8Array;

  private constructor(name: string, keys: CryptoKeyPair) {
    this.name = name;
    this.#publicKey = KeyObject.from(keys.publicKey);
    this.#privateKey = KeyObject.from(keys.privateKey);
    this.#issuer = x509.distinguishedName("CN", Tag.PRINTABLE_STRING, name);
  }

  static async of(secret: Uint8Array, realm: Realm): Promise<DerivedCa> {
    // Derive 320 bits for a 256-bit key, so that reducing them modulo the curve's order has negligible bias (FIPS
    // 186-5, A.2.1).
    const bits = Buffer.from(hkdfSync("sha256", secret, "", `keelson ${realm} CA v1`, 40));
    const scalar = BigInt(`0x${bits.toString("hex")}`) % (P256_ORDER - 1n) + 1n;
    const d = Buffer.from(scalar.toString(16).padStart(64, "0"), "hex");
    const curve = createECDH("prime256v1");
    curve.setPrivateKey(d);
    const point = curve.getPublicKey();
    const [x, y] = [point.subarray(1, 33), point.subarray(33)].map((half) => half.toString("base64url"));
    const jwk = { kty: "EC", crv: "P-256", x, y };
    const [publicKey, privateKey] = await Promise.all([
      crypto.subtle.importKey("jwk", jwk, ALGORITHM, true, ["verify"]),
      crypto.subtle.importKey("jwk", { ...jwk, d: d.toString("base64url") }, ALGORITHM, true, ["sign"]),
    ]);
    const fingerprint = createHash("sha256").update(point).digest("hex").slice(0, 12);
    return new DerivedCa(caNameOf(realm, fingerprint), { publicKey, privateKey });
  }

  /**
   * Returns the CA certificate in PEM. Each result has a new serial number and signature, but all are interchangeable.
   */
  certificate(): string {
    return this.#sign({
      subject: this.#issuer,
      notBefore: CA_NOT_BEFORE,
      notAfter: CA_NOT_AFTER,
      publicKey: this.#publicKey,
      extensions: [
        x509.basicConstraints("ca of leaves"),
        x509.keyUsage("keyCertSign", "crlSign"),
        x509.subjectKeyId(this.#publicKey),
      ],
    });
  }

  /** Generates a random key, and returns it with a certificate for it that this CA has signed. */
  async issue(request: CertificateRequest, nowMs: number): Promise<MadeCertificate> {
    const { commonName, generation = 0, hosts, usages, lifetimeMs } = request;
    const { publicKey, key } = await generateKeys("P-256");
    const certificate = this.#sign({
      subject: generation === 0
        ? x509.distinguishedName("CN", Tag.UTF8_STRING, commonName)
        : x509.qualifiedName(commonName, qualifierOf(generation)),
      notBefore: new Date(nowMs - CLOCK_SKEW_MS_MAX),
      notAfter: new Date(nowMs + lifetimeMs),
      publicKey,
      extensions: [
        x509.basicConstraints("leaf"),
        x509.keyUsage("digitalSignature"),
        x509.extendedKeyUsage(usages),
        x509.authorityKeyId(this.#publicKey),
        ...x509.alternativeNames(hosts),
      ],
    });
    return { certificate, key };
  }

  #sign(fields: Omit<x509.CertificateFields, "issuer">): string {
    return x509.signCertificate({ ...fields, issuer: this.#issuer }, this.#privateKey, "sha256");
  }
}

export function caNameOf(realm: Realm, fingerprint: string): string {
  return `Keelson ${realm} CA ${fingerprint}`;
}

/** The certificates of the CAs of all secrets, in PEM. */
export async function derivedBundle(secrets: readonly Uint8Array[], realm: Realm): Promise<string> {
  const certificates = secrets.map(async (secret) => (await DerivedCa.of(secret, realm)).certificate());
  return (await Promise.all(certificates)).join("");
}

/** Returns the fingerprint with which a derived CA's name ends. */
export function caFingerprintOf(caName: string): string {
  return caName.slice(caName.lastIndexOf(" ") + 1);
}
