/**
 * Which certificate a client gets from a port that has two: one derived from the secret, and a public one from a file.
 */

import { type Condition, condition } from "../../base/conditions/condition.ts";
import type { ClientHello } from "../../io/net.ts";
import type { Certificate } from "./certificate.ts";
import { isForHost, matchesName } from "./host_names.ts";

/**
 * The server name (SNI) selects the certificate, unless both cover it. That is common: a wildcard covers the members'
 * names, or browsers and services share a load balancer. ALPN then decides. Every browser offers HTTP/1.1. gRPC clients
 * do not, and must get the derived certificate, since they trust its CA and may log in with their own certificate.
 *
 * ALPN cannot tell a browser from other HTTP clients, so `publicNames`, unless it is empty, restricts the public
 * certificate.
 */
export function getsPublicCertificate(
  { serverName, protocols }: ClientHello,
  publicCertificate: Certificate,
  derivedCertificate: Certificate,
  publicNames: readonly string[],
): boolean {
  if (!isPublic(serverName, publicCertificate, publicNames)) return false;
  return protocols.includes("http/1.1") || !isForHost(derivedCertificate, serverName);
}

/**
 * Warns of names at which clients may get a certificate that they do not trust. `derivedNames` are the derived one's
 * SANs.
 */
export function publicNameConditions(
  certificate: Certificate,
  publicNames: readonly string[],
  derivedNames: readonly string[],
): Condition[] {
  // Only an exact entry of `publicNames` shows intent. A wildcard there can cover a member's name by accident, just as
  // one in the certificate can.
  const isIntended = (host: string): boolean =>
    publicNames.some((name) => !name.startsWith("*") && matchesName(name, host));
  const covered = certificate.dnsNames.filter((host) => derivedNames.some((name) => matchesName(name, host)));
  const overlapping = [...new Set([...derivedNames, ...covered])].filter((host) =>
    isPublic(host, certificate, publicNames) && !isIntended(host)
  );
  const uncovered = publicNames
    .filter((name) => !isForHost(certificate, name) && !certificate.dnsNames.some((own) => matchesName(name, own)));
  return [
    overlapping.length > 0 && condition("PUBLIC_CERTIFICATE_OVERLAPS", { hosts: overlapping }),
    uncovered.length > 0 && condition("PUBLIC_NAMES_UNCOVERED", { hosts: uncovered }),
  ].filter((one) => one !== false);
}

function isPublic(host: string, certificate: Certificate, publicNames: readonly string[]): boolean {
  return isForHost(certificate, host) &&
    (publicNames.length === 0 || publicNames.some((name) => matchesName(name, host)));
}
