/** Which certificate a client gets from a port that has two: one derived from the secret, and a public one from a file. */

import type { ClientHello } from "../../io/net.ts";
import type { Certificate } from "./certificate.ts";
import { isForHost } from "./host_names.ts";

/**
 * The name that the client calls decides, unless both certificates have it. That is common: a wildcard covers the members'
 * names, or pages and services share a load balancer. ALPN then decides. Every browser offers HTTP/1.1. gRPC clients do not,
 * and must keep the derived certificate, since they trust its CA and may log in with a certificate of their own.
 */
export function getsPublicCertificate(
  { serverName, protocols }: ClientHello,
  publicCertificate: Certificate,
  derivedCertificate: Certificate,
): boolean {
  if (!isForHost(publicCertificate, serverName)) return false;
  return protocols.includes("http/1.1") || !isForHost(derivedCertificate, serverName);
}
