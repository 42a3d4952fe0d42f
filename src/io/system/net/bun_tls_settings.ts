/** TLS settings in the forms that Bun takes. */

import { createSecureContext } from "node:tls";
import { utf8 } from "../../../base/bytes.ts";
import type { TlsSettings } from "../../net.ts";

/**
 * OpenSSL's SSL_OP_NO_TICKET. A session ticket from a port without mTLS would be accepted by a port that requires it.
 */
const NO_TICKETS = 0x4000;

/**
 * The runtime's defaults plus P-521 and Ed25519, which Go accepts and `--auto-tls` uses. SHA-1 is left out, as in Go.
 */
const SIGNATURE_ALGORITHMS = [
  "ecdsa_secp256r1_sha256",
  "ecdsa_secp384r1_sha384",
  "ecdsa_secp521r1_sha512",
  "ed25519",
  "rsa_pss_rsae_sha256",
  "rsa_pss_rsae_sha384",
  "rsa_pss_rsae_sha512",
  "rsa_pkcs1_sha256",
  "rsa_pkcs1_sha384",
  "rsa_pkcs1_sha512",
].join(":");

const VERSIONS = { "1.2": 0x0303, "1.3": 0x0304 } as const;

const contexts = new WeakMap<TlsSettings, unknown>();

/**
 * Returns the cached TLS context for `settings`, which connections share. Given the settings themselves, `upgradeTLS`
 * would parse the key and the CA bundle again for each connection, and keep a copy with it: 7 ms for a system's bundle.
 */
export function contextOf(settings: TlsSettings): unknown {
  if (!contexts.has(settings)) {
    const versions = { minVersion: `TLSv${settings.versionMin}`, maxVersion: `TLSv${settings.versionMax}` } as const;
    contexts.set(settings, createSecureContext({ ...optionsOf(settings), ...versions }).context);
  }
  return contexts.get(settings);
}

export function optionsOf(settings: TlsSettings): Record<string, unknown> {
  const { certificate, key, caBundle, versionMin, versionMax, ciphers } = settings;
  return {
    cert: certificate,
    key,
    ca: caBundle,
    minVersion: VERSIONS[versionMin],
    maxVersion: VERSIONS[versionMax],
    ciphers,
    sigalgs: SIGNATURE_ALGORITHMS,
    secureOptions: NO_TICKETS,
  };
}

/** Encodes an ALPN list, in which each name is prefixed by its length. */
export function protocolList(names: readonly string[]): Uint8Array {
  return utf8(names.map((name) => String.fromCharCode(name.length) + name).join(""));
}
