/** Where the setting of each flag is in a configuration file. */

import { findFlag } from "./table.ts";

const DISCOVERY_CLIENT = {
  "endpoints": "discovery-endpoints",
  "dial-timeout": "discovery-dial-timeout",
  "request-timeout": "discovery-request-timeout",
  "keepalive-time": "discovery-keepalive-time",
  "keepalive-timeout": "discovery-keepalive-timeout",
};

/** The nested groups of a configuration file. Each maps its keys to the flags that they set. */
export const GROUPS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "client-transport-security": {
    "cert-file": "cert-file",
    "key-file": "key-file",
    "client-cert-file": "client-cert-file",
    "client-key-file": "client-key-file",
    "client-cert-auth": "client-cert-auth",
    "trusted-ca-file": "trusted-ca-file",
    "auto-tls": "auto-tls",
    "allowed-cn": "client-cert-allowed-cn",
    "allowed-hostname": "client-cert-allowed-hostname",
  },
  "peer-transport-security": {
    "cert-file": "peer-cert-file",
    "key-file": "peer-key-file",
    "client-cert-file": "peer-client-cert-file",
    "client-key-file": "peer-client-key-file",
    "client-cert-auth": "peer-client-cert-auth",
    "trusted-ca-file": "peer-trusted-ca-file",
    "auto-tls": "peer-auto-tls",
    "allowed-cn": "peer-cert-allowed-cn",
    "allowed-hostname": "peer-cert-allowed-hostname",
    "skip-client-san-verification": "peer-skip-client-san-verification",
  },
  "discovery-config": {
    "token": "discovery-token",
    ...DISCOVERY_CLIENT,
  },
  "socket-options": {
    "reuse-port": "socket-reuse-port",
    "reuse-address": "socket-reuse-address",
  },
};

/**
 * Further sections that etcd reads from a configuration file, by lower-case path. Each maps its keys to flag names. The
 * two "tlsinfo" sections are etcd's only way to name a CRL in a file.
 */
export const OTHER_GROUPS: typeof GROUPS = {
  "discovery-config.client": DISCOVERY_CLIENT,
  "discovery-config.client.secure": {
    "cert": "discovery-cert",
    "key": "discovery-key",
    "cacert": "discovery-cacert",
    "insecure-transport": "discovery-insecure-transport",
    "insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
  },
  "discovery-config.client.auth": { "username": "discovery-user", "password": "discovery-password" },
  "clienttlsinfo": {
    "crlfile": "client-crl-file",
    "allowedcn": "client-cert-allowed-cn",
    "allowedhostname": "client-cert-allowed-hostname",
  },
  "peertlsinfo": {
    "crlfile": "peer-crl-file",
    "allowedcn": "peer-cert-allowed-cn",
    "allowedhostname": "peer-cert-allowed-hostname",
  },
};

/**
 * Flags that etcd knows on the command line only. etcd's sample file sets discovery-fallback to a value that the flag
 * would refuse.
 */
export const NOT_IN_FILES = new Set(["config-file", "version", "discovery-fallback"]);

/**
 * Where a file holds the setting of a flag: a key, or a group and a key of it. Undefined where files do not have it.
 */
export function fileKey(flagName: string): readonly string[] | undefined {
  if (NOT_IN_FILES.has(flagName) || findFlag(flagName)?.kind === "ignored") return undefined;
  for (const [group, members] of Object.entries(GROUPS)) {
    const member = Object.keys(members).find((name) => members[name] === flagName);
    if (member !== undefined) return [group, member];
  }
  return [flagName];
}
