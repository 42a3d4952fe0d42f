/** The two ways to read PEM files: a member's, and the lenient one of etcdctl. */

import { Buffer } from "node:buffer";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { attempt } from "../../base/errors/attempt.ts";
import { type PemBlock, pemBlocksIn } from "../../base/tls/pem.ts";
import { readCertificate } from "./certificate.ts";

/** Each function returns the PEM text that is used in place of a file's text. */
export interface PemReading {
  chain(text: string): string;
  key(text: string): string;
  bundle(text: string): string;
}

/** A member uses its files as they are, so a damaged or half-written one is refused and replaces nothing. */
export const STRICT: PemReading = { chain: (text) => text, key: (text) => text, bundle: (text) => text };

/**
 * Like etcdctl, this skips damaged blocks and PEM headers, and does not rely on the label of a CA or on the format that
 * a key's label names. What remains is encoded again, since the runtime accepts fewer layouts.
 */
export const LENIENT: PemReading = {
  chain: (text) => blocksIn(text).filter(({ label }) => label === "CERTIFICATE").map(certificateText).join(""),
  key: (text) => blocksIn(text).filter(({ label }) => label.endsWith("PRIVATE KEY")).map(keyText)[0] ?? "",
  bundle: (text) => blocksIn(text).map(certificateText).join(""),
};

type Block = PemBlock & { readonly der: Uint8Array };

/** Returns the blocks that are complete and have valid base64. */
function blocksIn(text: string): Block[] {
  return pemBlocksIn(text).filter((block): block is Block => block.der !== undefined);
}

/** Returns "" unless the block is exactly one certificate. OpenSSL appends data that may forbid trusting it. */
function certificateText({ der }: Block): string {
  const certificate = attempt(() => readCertificate(der) && new X509Certificate(der));
  return certificate?.raw.length === der.length ? certificate.toString() : "";
}

/** Returns "" unless the block is a private key. */
function keyText({ der }: Block): string {
  for (const type of ["pkcs8", "pkcs1", "sec1"] as const) {
    const key = attempt(() => createPrivateKey({ key: Buffer.from(der), format: "der", type }));
    if (key !== undefined) return key.export({ format: "pem", type: "pkcs8" }).toString();
  }
  return "";
}
