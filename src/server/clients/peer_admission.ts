/** Describes which certificates the peer port accepts. It ignores revocations, so that members always reach each other. */

import { X509Certificate } from "node:crypto";
import { attempt } from "../../base/errors/attempt.ts";
import type { ClientsReport } from "../../member/mod.ts";
import { type Security, summarizeCertificate } from "../../transport/tls/mod.ts";
import { shortened } from "./report.ts";

/** Returns undefined without a filter, if the peer port trusts only a secret, or if its CRL lists `filter` as a serial. */
export function peerAdmission(
  filter: string,
  peer: Security,
  client: Security | undefined,
): ClientsReport["peerAdmission"] {
  if (filter === "" || peer.listsInCrl(filter)) return undefined;
  const ofPeers = casOf(peer);
  if (ofPeers.length === 0) return undefined;
  const ofClients = client === undefined ? [] : casOf(client);
  const clientNames = new Set(ofClients.map(nameOf));
  return {
    sharesCa: ofPeers.some((one) => ofClients.some((other) => vouchesFor(one, other) || vouchesFor(other, one))),
    peerOnlyCas: ofPeers.map(nameOf).filter((name) => !clientNames.has(name)),
    commonNames: [...peer.options.commonNames],
    hostNames: [...peer.options.hostNames],
    isUserCommonName: (client?.options.userField ?? "cn") === "cn",
  };
}

function casOf(port: Security): X509Certificate[] {
  return port.givenCas().flatMap((der) => attempt(() => new X509Certificate(der)) ?? []);
}

function nameOf({ raw }: X509Certificate): string {
  return shortened(attempt(() => summarizeCertificate(raw).name) ?? "");
}

/** Compares keys as well as names, since two CAs may have one name, and a renewed CA has another certificate. */
function vouchesFor(ca: X509Certificate, other: X509Certificate): boolean {
  return (ca.subject === other.subject && ca.publicKey.equals(other.publicKey)) ||
    (ca.subject === other.issuer && other.verify(ca.publicKey));
}
