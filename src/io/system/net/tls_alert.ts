/**
 * Fatal TLS alerts for refused certificates.
 *
 * Bun completes every handshake and lets us judge the certificate afterwards, but has no call that sends an alert.
 * Without one the other side reports a reset connection, and its operator looks for a network fault. So we build the
 * record:
 *
 *     TLS 1.2, before ChangeCipherSpec:  15 03 03 00 02 | 02 CODE
 *     TLS 1.3 (RFC 8446, section 5.2):   17 03 03 00 13 | AEAD(02 CODE 15), 19 bytes, as the first record under its key
 */

import { Buffer } from "node:buffer";
import { type CipherGCMTypes, createCipheriv, createHmac } from "node:crypto";
import { latin1 } from "../../../base/bytes.ts";
import type { TlsAlert } from "../../net.ts";

const CODES: Readonly<Record<TlsAlert, number>> = {
  handshake_failure: 40,
  bad_certificate: 42,
  certificate_revoked: 44,
  certificate_expired: 45,
  unknown_ca: 48,
  certificate_required: 116,
};

const ALERT_RECORD = 0x15;
const DATA_RECORD = 0x17;
const FATAL = 2;
const IV_SIZE = 12;
const TAG_SIZE = 16;

interface Suite {
  readonly hash: string;
  readonly cipher: CipherGCMTypes;
  readonly keySize: number;
}

/** ChaCha20-Poly1305 is missing because the runtime offers it to TLS only. */
const SUITES: Readonly<Record<string, Suite>> = {
  TLS_AES_128_GCM_SHA256: { hash: "sha256", cipher: "aes-128-gcm", keySize: 16 },
  TLS_AES_256_GCM_SHA384: { hash: "sha384", cipher: "aes-256-gcm", keySize: 32 },
};

/** The alert of a TLS 1.2 server that has not sent its ChangeCipherSpec. */
export function cleartextAlert(alert: TlsAlert): Uint8Array {
  return Uint8Array.of(ALERT_RECORD, 3, 3, 0, 2, FATAL, CODES[alert]);
}

/** The alert of TLS 1.3, under a traffic secret with which nothing has been sent. Undefined for an unknown suite. */
export function sealedAlert(alert: TlsAlert, suiteName: string, secret: Uint8Array): Uint8Array | undefined {
  const suite = SUITES[suiteName];
  if (suite === undefined) return undefined;
  const content = Uint8Array.of(FATAL, CODES[alert], ALERT_RECORD);
  const header = Uint8Array.of(DATA_RECORD, 3, 3, 0, content.length + TAG_SIZE);
  const key = expand(suite, secret, "key", suite.keySize);
  // The nonce of record 0 is the IV itself.
  const cipher = createCipheriv(suite.cipher, key, expand(suite, secret, "iv", IV_SIZE));
  cipher.setAAD(header);
  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}

/** The secret in a line of the NSS key log format, if the line has this label. */
export function secretIn(line: Uint8Array, label: string): Uint8Array | undefined {
  const [name, , secret] = latin1(line).trimEnd().split(" ");
  return name === label ? Buffer.from(secret, "hex") : undefined;
}

/** HKDF-Expand-Label without a context (RFC 8446, section 7.1), for at most one block of output. */
function expand({ hash }: Suite, secret: Uint8Array, name: string, size: number): Uint8Array {
  const label = Buffer.from(`tls13 ${name}`);
  const info = Buffer.concat([Uint8Array.of(0, size, label.length), label, Uint8Array.of(0, 1)]);
  return createHmac(hash, secret).update(info).digest().subarray(0, size);
}
