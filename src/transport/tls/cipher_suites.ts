/** Go's names of cipher suites, which `--cipher-suites` takes, and OpenSSL's, which the runtimes take. */

import type { Logger } from "../../io/log.ts";

const OPENSSL_NAMES: Readonly<Record<string, string>> = {
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: "ECDHE-ECDSA-AES128-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: "ECDHE-ECDSA-AES256-SHA",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: "ECDHE-RSA-AES128-SHA",
  TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: "ECDHE-RSA-AES256-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: "ECDHE-ECDSA-AES128-GCM-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: "ECDHE-ECDSA-AES256-GCM-SHA384",
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: "ECDHE-RSA-AES128-GCM-SHA256",
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: "ECDHE-RSA-AES256-GCM-SHA384",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_RSA_WITH_3DES_EDE_CBC_SHA: "DES-CBC3-SHA",
  TLS_RSA_WITH_AES_128_CBC_SHA: "AES128-SHA",
  TLS_RSA_WITH_AES_256_CBC_SHA: "AES256-SHA",
  TLS_RSA_WITH_AES_128_GCM_SHA256: "AES128-GCM-SHA256",
  TLS_RSA_WITH_AES_256_GCM_SHA384: "AES256-GCM-SHA384",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: "ECDHE-ECDSA-AES128-SHA256",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: "ECDHE-RSA-AES128-SHA256",
};

/** The TLS 1.3 suites are not configurable. As in Go, all are enabled. */
const OF_VERSION_1_3 = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];

/** Suites that Go lists as insecure, and that none of our runtimes supports. */
const UNSUPPORTED_SUITES = [
  "TLS_RSA_WITH_RC4_128_SHA",
  "TLS_RSA_WITH_AES_128_CBC_SHA256",
  "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
  "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
  "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
];

/**
 * Returns the TLS 1.2 suites among `names` as an OpenSSL cipher list. If it is empty, only TLS 1.3 remains. Unsupported
 * suites are skipped. Throws if all names are unsupported, or with etcd's text if one is unknown.
 */
export function openSslCiphers(names: readonly string[]): string {
  const unknown = names.find((name) =>
    ![...Object.keys(OPENSSL_NAMES), ...OF_VERSION_1_3, ...UNSUPPORTED_SUITES].includes(name)
  );
  if (unknown !== undefined) throw new Error(`unexpected TLS cipher suite ${JSON.stringify(unknown)}`);
  if (names.length > 0 && names.every((name) => UNSUPPORTED_SUITES.includes(name))) {
    throw new Error(`TLS cipher suite ${JSON.stringify(names[0])} is insecure and not offered; name another one`);
  }
  return names.flatMap((name) => OPENSSL_NAMES[name] ?? []).join(":");
}

export function warnOfUnsupportedSuites(names: readonly string[], log: Logger): void {
  const ignored = names.filter((name) => UNSUPPORTED_SUITES.includes(name));
  if (ignored.length > 0) {
    log.warn("ignoring insecure cipher suites that are not supported", { "cipher-suites": ignored });
  }
}
