/** Matches certificates to hosts by Go's rules, since the certificates of etcd's users were made for those rules. */

import { isIP } from "node:net";
import { type Certificate, normalAddress } from "./certificate.ts";

/**
 * Whether one of the certificate's SANs matches `host`: a DNS name, or an IP address with or without brackets. The
 * common name is ignored. "*" is a wildcard only as the whole first label of a name.
 */
export function isForHost({ dnsNames, addresses }: Certificate, host: string): boolean {
  const bare = /^\[(.+)\]$/.exec(host)?.[1] ?? host;
  if (isIP(bare) !== 0) return addresses.includes(normalAddress(bare));
  return dnsNames.some((pattern) => matchesName(pattern, host));
}

/** Go's text for a certificate that is not valid for `host`; undefined if it is. */
export function hostMismatch(certificate: Certificate, host: string): string | undefined {
  if (isForHost(certificate, host)) return undefined;
  const { addresses, dnsNames, commonName } = certificate;
  const valid = isIP(host) === 0 ? dnsNames : addresses;
  if (valid.length > 0) return `x509: certificate is valid for ${valid.join(", ")}, not ${host}`;
  if (isIP(host) !== 0) return `x509: cannot validate certificate for ${host} because it doesn't contain any IP SANs`;
  if (matchesName(commonName, host)) return "x509: certificate relies on legacy Common Name field, use SANs instead";
  return `x509: certificate is not valid for any names, but wanted to match ${host}`;
}

export function matchesName(pattern: string, host: string): boolean {
  const patternLabels = labelsOf(pattern);
  const hostLabels = labelsOf(host.endsWith(".") ? host.slice(0, -1) : host);
  if (patternLabels === undefined || hostLabels === undefined || patternLabels.length !== hostLabels.length) {
    return false;
  }
  return patternLabels.every((label, i) => (i === 0 && label === "*") || label === hostLabels[i]);
}

/** Splits a name into lowercase labels. Returns undefined if a label is empty. */
function labelsOf(name: string): string[] | undefined {
  const labels = name.toLowerCase().split(".");
  return labels.includes("") ? undefined : labels;
}
