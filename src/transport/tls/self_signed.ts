/** Makes the certificates of `--auto-tls` and `--peer-auto-tls`. */

import { KeyObject } from "node:crypto";
import * as x509 from "./certificate_writer.ts";
import { Tag } from "../../base/tls/der.ts";

export interface MadeCertificate {
  /** The certificate and its private key are both in PEM. */
  readonly certificate: string;
  readonly key: string;
}

const YEAR_MS = 365 * 24 * 3600 * 1000;

/** A new random ECDSA key. `key` is the private one, in PEM. */
export async function generateKeys(
  namedCurve: "P-256" | "P-521",
): Promise<{ publicKey: KeyObject; privateKey: KeyObject; key: string }> {
  const pair = await crypto.subtle.generateKey({ name: "ECDSA", namedCurve }, true, ["sign", "verify"]);
  const publicKey = KeyObject.from(pair.publicKey);
  const privateKey = KeyObject.from(pair.privateKey);
  return { publicKey, privateKey, key: privateKey.export({ type: "pkcs8", format: "pem" }) as string };
}

/** Generates a self-signed certificate as etcd does. It is valid for `hosts`, starting at `nowMs`. */
export async function makeCertificate(
  hosts: readonly string[],
  years: number,
  nowMs: number,
): Promise<MadeCertificate> {
  const { publicKey, privateKey, key } = await generateKeys("P-521");
  const name = x509.distinguishedName("O", Tag.PRINTABLE_STRING, "etcd");
  const fields = {
    subject: name,
    issuer: name,
    notBefore: new Date(nowMs),
    notAfter: new Date(nowMs + years * YEAR_MS),
    publicKey,
    extensions: [
      x509.keyUsage("keyEncipherment", "digitalSignature", "crlSign"),
      x509.extendedKeyUsage(["server"]),
      x509.basicConstraints("ca"),
      ...x509.alternativeNames(hosts),
    ],
  };
  return { certificate: x509.signCertificate(fields, privateKey, "sha512"), key };
}
