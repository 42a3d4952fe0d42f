/** CAs, certificates and CRLs for tests, created in memory. */

import "reflect-metadata";
import { isIP } from "node:net";
import {
  BasicConstraintsExtension,
  cryptoProvider,
  ExtendedKeyUsageExtension,
  type Extension,
  SubjectAlternativeNameExtension,
  X509Certificate,
  X509CertificateGenerator,
  X509CrlGenerator,
} from "@peculiar/x509";

cryptoProvider.set(crypto);

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DAY_MS = 86_400_000;
const USAGES = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;

/** A certificate and its key, both PEM. */
export interface Identity {
  readonly certificate: string;
  readonly key: string;
  /** Hexadecimal. */
  readonly serialNumber: string;
}

export interface IdentityOptions {
  /** The host names and IP addresses that the certificate is valid for. Default: none. */
  readonly names?: readonly string[];
  /** Kubernetes uses the organization as the user's group. */
  readonly organization?: string;
  readonly uris?: readonly string[];
  /** Default: yesterday and in 90 days. */
  readonly validFrom?: Date;
  readonly validUntil?: Date;
  /** Default: both. */
  readonly usages?: readonly (keyof typeof USAGES)[];
}

/** Serial numbers are unique across all CAs, because a CRL identifies a certificate only by its serial number. */
let issuedCount = 0;

export class Authority {
  readonly #keys: CryptoKeyPair;
  readonly #own: X509Certificate;
  /** The intermediate certificates that follow each issued certificate, in PEM. A root CA has none. */
  readonly #chain: string;

  private constructor(keys: CryptoKeyPair, own: X509Certificate, chain: string) {
    this.#keys = keys;
    this.#own = own;
    this.#chain = chain;
  }

  static async create(name: string): Promise<Authority> {
    const keys = await newKeys();
    const own = await X509CertificateGenerator.createSelfSigned({
      ...dates({}),
      serialNumber: "01",
      name: `CN=${name}`,
      signingAlgorithm: ALGORITHM,
      keys,
      extensions: [new BasicConstraintsExtension(true, undefined, true)],
    });
    return new Authority(keys, own, "");
  }

  /** The CA's own certificate, in PEM. */
  get certificate(): string {
    return `${this.#own.toString("pem")}\n`;
  }

  /**
   * Creates an intermediate CA. Each certificate that it issues is followed by the chain up to the root, without the
   * root.
   */
  async subordinate(name: string, options: IdentityOptions = {}): Promise<Authority> {
    const keys = await newKeys();
    const own = await this.#sign(name, keys, options, [new BasicConstraintsExtension(true, undefined, true)]);
    return new Authority(keys, own, `${own.toString("pem")}\n${this.#chain}`);
  }

  /** `name` is the common name; it may be empty. */
  async issue(name: string, options: IdentityOptions = {}): Promise<Identity> {
    const keys = await newKeys();
    const names = [
      ...(options.names ?? []).map((value) => ({
        type: isIP(value) === 0 ? "dns" as const : "ip" as const,
        value,
      })),
      ...(options.uris ?? []).map((value) => ({ type: "url" as const, value })),
    ];
    const own = await this.#sign(name, keys, options, [
      new ExtendedKeyUsageExtension((options.usages ?? ["server", "client"]).map((usage) => USAGES[usage])),
      ...(names.length > 0 ? [new SubjectAlternativeNameExtension(names)] : []),
    ]);
    return {
      certificate: `${own.toString("pem")}\n${this.#chain}`,
      key: pem("PRIVATE KEY", await crypto.subtle.exportKey("pkcs8", keys.privateKey)),
      serialNumber: own.serialNumber,
    };
  }

  /** Returns a CRL, in DER, that revokes these identities. */
  async revoke(...identities: readonly Identity[]): Promise<Uint8Array> {
    const list = await X509CrlGenerator.create({
      issuer: this.#own.subject,
      thisUpdate: new Date(Date.now() - DAY_MS),
      nextUpdate: new Date(Date.now() + DAY_MS),
      entries: identities.map(({ serialNumber }) => ({ serialNumber, revocationDate: new Date() })),
      signingAlgorithm: ALGORITHM,
      signingKey: this.#keys.privateKey,
    });
    return new Uint8Array(list.rawData);
  }

  #sign(
    name: string,
    keys: CryptoKeyPair,
    options: IdentityOptions,
    extensions: Extension[],
  ): Promise<X509Certificate> {
    return X509CertificateGenerator.create({
      ...dates(options),
      serialNumber: `4b${(++issuedCount).toString(16).padStart(4, "0")}`,
      subject: name === "" ? [] : [{ CN: [name] }, ...options.organization ? [{ O: [options.organization] }] : []],
      issuer: this.#own.subject,
      publicKey: keys.publicKey,
      signingKey: this.#keys.privateKey,
      signingAlgorithm: ALGORITHM,
      extensions,
    });
  }
}

function newKeys(): Promise<CryptoKeyPair> {
  return crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]) as Promise<CryptoKeyPair>;
}

function dates({ validFrom, validUntil }: IdentityOptions) {
  return {
    notBefore: validFrom ?? new Date(Date.now() - DAY_MS),
    notAfter: validUntil ?? new Date(Date.now() + 90 * DAY_MS),
  };
}

function pem(label: string, der: ArrayBuffer): string {
  const lines = Buffer.from(der).toString("base64").replace(/.{64}/g, "$&\n");
  return `-----BEGIN ${label}-----\n${lines.trimEnd()}\n-----END ${label}-----\n`;
}

/** The first certificate of an identity. */
export function derOf({ certificate }: Identity): Uint8Array {
  return new Uint8Array(new X509Certificate(certificate.slice(0, certificate.indexOf("-----END") + 30)).rawData);
}
