/**
 * A CA whose key is derived from the cluster secret, so that every holder of the secret has the same CA without an exchange.
 * The labels, the derivation and the CA's name are frozen: certificates that users hold depend on them.
 */

import { createECDH, createHash, hkdfSync } from "node:crypto";
import { isIP } from "node:net";
import type { Extension } from "@peculiar/x509";
import { loadCertificateLibrary, type MadeCertificate } from "./self_signed.ts";

/** The port that a CA is for. Their keys are independent, so a client's certificate never opens the peer port. */
export type Realm = "client" | "peer";

export interface CertificateRequest {
  readonly commonName: string;
  /** Names and IP addresses. */
  readonly hosts: readonly string[];
  readonly usages: readonly ("server" | "client")[];
  readonly lifetimeMs: number;
}

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const P256_ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;
const USAGES = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;

/** A certificate is valid from this long before it is made, for machines whose clocks are behind. */
export const CLOCK_SKEW_MS_MAX = 3_600_000;

/** The CA ends with its secret, not on a date (RFC 5280, section 4.1.2.5). */
const CA_NOT_BEFORE = new Date("2000-01-01T00:00:00Z");
const CA_NOT_AFTER = new Date("9999-12-31T23:59:59Z");

export class DerivedCa {
  /** Holds a fingerprint of the key, so that an operator can tell two secrets apart. */
  readonly name: string;
  readonly #keys: CryptoKeyPair;

  private constructor(name: string, keys: CryptoKeyPair) {
    this.name = name;
    this.#keys = keys;
  }

  static async of(secret: Uint8Array, realm: Realm): Promise<DerivedCa> {
    // FIPS 186-5, A.2.1: 64 extra bits make the bias of the reduction negligible.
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
      crypto.subtle.importKey("jwk", { ...jwk, d: d.toString("base64url") }, ALGORITHM, false, ["sign"]),
    ]);
    const fingerprint = createHash("sha256").update(point).digest("hex").slice(0, 12);
    return new DerivedCa(`Keelson ${realm} CA ${fingerprint}`, { publicKey, privateKey });
  }

  /** PEM. Two calls differ in serial number and signature, and verify the same certificates. */
  async certificate(): Promise<string> {
    const x509 = await loadCertificateLibrary();
    const certificate = await x509.X509CertificateGenerator.createSelfSigned({
      name: [{ CN: [this.name] }],
      notBefore: CA_NOT_BEFORE,
      notAfter: CA_NOT_AFTER,
      signingAlgorithm: ALGORITHM,
      keys: this.#keys,
      extensions: [
        new x509.BasicConstraintsExtension(true, 0, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(this.#keys.publicKey),
      ],
    });
    return `${certificate.toString("pem")}\n`;
  }

  /** A certificate with a new random key. */
  async issue({ commonName, hosts, usages, lifetimeMs }: CertificateRequest, nowMs: number): Promise<MadeCertificate> {
    const x509 = await loadCertificateLibrary();
    const keys = await crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]) as CryptoKeyPair;
    const extensions: Extension[] = [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(usages.map((usage) => USAGES[usage])),
      await x509.AuthorityKeyIdentifierExtension.create(this.#keys.publicKey),
    ];
    if (hosts.length > 0) {
      const names = hosts.map((value) => ({ type: isIP(value) === 0 ? "dns" as const : "ip" as const, value }));
      extensions.push(new x509.SubjectAlternativeNameExtension(names));
    }
    const certificate = await x509.X509CertificateGenerator.create({
      // As a plain string the library would interpret quotes, backslashes and a leading "#", and name another user.
      subject: new x509.Name([{ CN: [{ utf8String: commonName }] }]),
      issuer: [{ CN: [this.name] }],
      notBefore: new Date(nowMs - CLOCK_SKEW_MS_MAX),
      notAfter: new Date(nowMs + lifetimeMs),
      signingAlgorithm: ALGORITHM,
      publicKey: keys.publicKey,
      signingKey: this.#keys.privateKey,
      extensions,
    });
    const key = x509.PemConverter.encode(await crypto.subtle.exportKey("pkcs8", keys.privateKey), "PRIVATE KEY");
    return { certificate: `${certificate.toString("pem")}\n`, key: `${key}\n` };
  }
}

/** Whether a certificate with this issuer is from a secret. A member renews such a certificate by itself. */
export function isDerivedCaName(commonName: string): boolean {
  return /^Keelson (?:client|peer) CA [0-9a-f]{12}$/.test(commonName);
}

/** The certificates of the CAs of all secrets, in PEM. */
export async function derivedBundle(secrets: readonly Uint8Array[], realm: Realm): Promise<string> {
  const certificates = secrets.map(async (secret) => await (await DerivedCa.of(secret, realm)).certificate());
  return (await Promise.all(certificates)).join("");
}
