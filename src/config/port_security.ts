/** Reads the TLS settings of the client port and of the peer port from the flags. */

import { openSslCiphers, type SecurityOptions, type UserField } from "../transport/tls/mod.ts";
import type { Settings } from "./flags/mod.ts";
import { publicNames } from "./secret_settings.ts";

const LOOPBACK_HOSTS: readonly string[] = ["localhost", "127.0.0.1", "::1"];

export interface PortSecurity extends SecurityOptions {
  /** Make a certificate if none is given. */
  readonly isAuto: boolean;
  /** `--cipher-suites`, by Go's names. */
  readonly cipherSuites: readonly string[];
}

/**
 * Reads one port's TLS settings. `hosts` are the hosts in the member's URLs, which a certificate derived from the
 * cluster secret must name. Throws an Error with etcd's text for an unknown cipher suite.
 */
export function readPortSecurity(settings: Settings, port: "client" | "peer", hosts: readonly string[]): PortSecurity {
  const prefix = port === "client" ? "" : "peer-";
  const maximum = settings.string("tls-max-version");
  const suites = settings.list("cipher-suites");
  const ciphers = suites.length === 0 ? undefined : openSslCiphers(suites);
  const isNewest = settings.string("tls-min-version") === "TLS1.3" || ciphers === "";
  const file = settings.string("secret-file");
  const caFile = settings.string(`${prefix}trusted-ca-file`);
  const identity = {
    file,
    commonName: settings.string("name"),
    hosts: [...hosts, ...settings.list("tls-san"), ...LOOPBACK_HOSTS],
  };
  // If only the cluster secret is trusted, a peer's address is not checked against its certificate. A holder of the
  // secret can sign for any address, so the check would only refuse members behind NAT or slow DNS.
  const hasOnlySecret = file !== "" && caFile === "";
  const isVerifying = file !== "" || caFile !== "" || settings.boolean(`${prefix}client-cert-auth`);
  if (port === "client" && !isVerifying && settings.list("client-cert-allowed-cn").length > 0) {
    settings.verdicts.doubt("client-cert-allowed-cn", "--client-cert-allowed-cn", "ineffective");
  }
  return {
    ...file !== "" && { secret: identity },
    ...port === "client" &&
      { publicNames: publicNames(settings), userField: settings.string("auth-cert-username") as UserField },
    certificateFile: settings.string(`${prefix}cert-file`),
    keyFile: settings.string(`${prefix}key-file`),
    clientCertificateFile: settings.string(`${prefix}client-cert-file`),
    clientKeyFile: settings.string(`${prefix}client-key-file`),
    caFile,
    requiresCertificate: settings.boolean(`${prefix}client-cert-auth`),
    revocationFile: settings.string(port === "client" ? "client-crl-file" : "peer-crl-file"),
    commonNames: settings.list(`${port}-cert-allowed-cn`),
    hostNames: settings.list(`${port}-cert-allowed-hostname`),
    checksAddresses: port === "peer" && !hasOnlySecret && !settings.boolean("peer-skip-client-san-verification"),
    isAuto: settings.boolean(`${prefix}auto-tls`),
    isSelfSigned: false,
    versionMin: isNewest ? "1.3" : "1.2",
    versionMax: maximum === "TLS1.2" ? "1.2" : "1.3",
    cipherSuites: suites,
    ciphers: ciphers || undefined,
  };
}
