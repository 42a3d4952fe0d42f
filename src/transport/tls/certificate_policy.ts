/** Checks of a certificate that a CA has signed: names, addresses and CRLs, with etcd's rules and error texts. */

import { lookup, reverse } from "node:dns/promises";
import { revocationReason, type Revocations } from "../../base/tls/revocations.ts";
import { TlsError } from "../../io/net.ts";
import { type Certificate, readCertificate, type UserField, userIn } from "./certificate.ts";
import { isForHost } from "./host_names.ts";

export interface CertificatePolicy {
  /** The certificate must have one of these common names. An empty list allows any. */
  readonly commonNames: readonly string[];
  /** The certificate must be valid for one of these names or addresses. An empty list allows any. */
  readonly hostNames: readonly string[];
  /** The serial numbers of revoked certificates. */
  readonly revoked: ReadonlySet<string>;
}

/** Checks the other side's chain (DER, leaf first) and returns its leaf. Throws if the policy refuses it. */
export function checkChain(chain: readonly Uint8Array[], policy: CertificatePolicy): Certificate | undefined {
  if (chain.length === 0) return undefined;
  const [own, ...others] = chain.map(readCertificate);
  const { commonNames, hostNames, revoked } = policy;
  const isNamed = commonNames.length > 0
    ? commonNames.includes(own.commonName)
    : hostNames.length === 0 || hostNames.some((name) => isForHost(own, name));
  if (!isNamed) throw new Error("client certificate authentication failed");
  for (const { serialNumber } of [own, ...others]) {
    if (!revoked.has(serialNumber)) continue;
    const text = `transport: certificate serial ${serialNumber} revoked`;
    throw new TlsError("REFUSED", text, { certificate: chain[0], alert: "certificate_revoked" });
  }
  return own;
}

/** Throws if the cluster has revoked a client's certificate. `own` is the parsed form of `der`. */
export function checkRevocations(der: Uint8Array, own: Certificate, revocations: Revocations, field: UserField): void {
  const reason = revocationReason(revocations, own, userIn(own, field));
  if (reason !== undefined) throw new TlsError("REFUSED", reason, { certificate: der, alert: "certificate_revoked" });
}

/**
 * Checks that a peer's certificate, if it has IP or DNS SANs, is valid for `host`, the IP address from which the peer
 * connects. A certificate stolen from one machine is then useless on another.
 */
export async function checkAddress(certificate: Certificate, host: string): Promise<void> {
  const { addresses, dnsNames } = certificate;
  if (addresses.length === 0 && dnsNames.length === 0) return;
  if (addresses.length > 0) {
    if (isForHost(certificate, host)) return;
    if (dnsNames.length === 0) {
      throw new Error(`x509: certificate is valid for ${addresses.join(", ")}, not ${host}`);
    }
  }
  const problem = await whyNotIn(dnsNames, host);
  if (problem === undefined) return;
  throw new Error(`tls: ${JSON.stringify(host)} does not match any of DNSNames ${quoted(dnsNames)}${problem}`);
}

/** Returns undefined if `host` matches a name by reverse or else forward DNS lookup, and otherwise an error suffix. */
async function whyNotIn(dnsNames: readonly string[], host: string): Promise<string | undefined> {
  let problem = "";
  const names = dnsNames.filter((name) => !name.startsWith("*."));
  const endings = dnsNames.filter((name) => name.startsWith("*.")).map((name) => name.slice(1));
  try {
    for (const found of await reverse(host)) {
      if (names.includes(found) || endings.some((ending) => found.endsWith(ending))) return undefined;
    }
  } catch (error) {
    problem = ` (${(error as Error).message})`;
  }
  for (const name of names) {
    try {
      const found = await lookup(name, { all: true });
      if (found.some(({ address }) => address === host)) return undefined;
    } catch (error) {
      problem = ` (${(error as Error).message})`;
    }
  }
  return problem;
}

/** Formats a list of strings as Go's %q does. */
export function quoted(texts: readonly string[]): string {
  return `[${texts.map((text) => JSON.stringify(text)).join(" ")}]`;
}
