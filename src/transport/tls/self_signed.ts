/** Makes the certificates of `--auto-tls` and `--peer-auto-tls`. */

import type { Extension } from "@peculiar/x509";

export interface MadeCertificate {
  /** PEM. */
  readonly certificate: string;
  readonly key: string;
}

const ALGORITHM = { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" };
const SERVER_AUTHENTICATION = "1.3.6.1.5.5.7.3.1";
const YEAR_MS = 365 * 24 * 3600 * 1000;

/** Loaded on demand: a process that makes no certificate does not pay for it at its start. */
export async function loadCertificateLibrary(): Promise<typeof import("@peculiar/x509")> {
  await import("reflect-metadata");
  const x509 = await import("@peculiar/x509");
  x509.cryptoProvider.set(crypto);
  return x509;
}

/** A self-signed certificate, as etcd makes it: for these names and addresses, from now on. */
export async function makeCertificate(
  hosts: readonly string[],
  years: number,
  nowMs: number,
): Promise<MadeCertificate> {
  const x509 = await loadCertificateLibrary();
  const { isIP } = await import("node:net");
  const keys = await crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]) as CryptoKeyPair;
  const { KeyUsageFlags } = x509;
  const extensions: Extension[] = [
    new x509.KeyUsagesExtension(
      KeyUsageFlags.keyEncipherment | KeyUsageFlags.digitalSignature | KeyUsageFlags.cRLSign,
      true,
    ),
    new x509.ExtendedKeyUsageExtension([SERVER_AUTHENTICATION]),
    new x509.BasicConstraintsExtension(true, undefined, true),
  ];
  if (hosts.length > 0) {
    const names = hosts.map((value) => ({ type: isIP(value) === 0 ? "dns" as const : "ip" as const, value }));
    extensions.push(new x509.SubjectAlternativeNameExtension(names));
  }
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: "O=etcd",
    notBefore: new Date(nowMs),
    notAfter: new Date(nowMs + years * YEAR_MS),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions,
  });
  const key = x509.PemConverter.encode(await crypto.subtle.exportKey("pkcs8", keys.privateKey), "PRIVATE KEY");
  return { certificate: `${certificate.toString("pem")}\n`, key: `${key}\n` };
}
