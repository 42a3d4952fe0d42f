/** Finds the members whose peer ports may still accept what `cert revoke` has revoked. */

import type { MemberClients, PeerAdmission } from "../../client/messages/mod.ts";
import { type Certificate, isDerivedCaName, isForHost } from "../../transport/tls/mod.ts";
import { type Described, nameText } from "./revoke_text.ts";

/** What is known of the revoked certificates. Whatever is unknown counts as accepted. */
export interface Revoked {
  readonly user?: string;
  readonly certificate?: Pick<Described, "name" | "ca"> | undefined;
  /** The whole certificate, if it was given as a file. */
  readonly parsed?: Certificate | undefined;
}

export interface OpenPeerPorts {
  /** The members' names. */
  readonly names: readonly string[];
  readonly failure: string | undefined;
}

export function openPeerPorts(members: readonly MemberClients[], revoked: Revoked): OpenPeerPorts {
  const names = members.filter(({ peer_admission: port }) => port && hasIssuer(port, revoked) && hasName(port, revoked))
    .map(({ member }) => member);
  const failure =
    `the revocation is recorded, but the peer port of ${names.map(nameText).join(", ")} may still accept ` +
    "a revoked certificate, whose holder could act as a member\n" +
    "Peer ports ignore revocations. On every member, list the certificate in --peer-crl-file, or allow only the " +
    "members' names with --peer-cert-allowed-cn.";
  return { names, failure: names.length === 0 ? undefined : failure };
}

function hasIssuer(port: PeerAdmission, { certificate }: Revoked): boolean {
  if (certificate === undefined) return port.shares_ca;
  return !isDerivedCaName(certificate.ca) && (port.shares_ca || port.peer_only_cas.includes(certificate.ca));
}

function hasName(port: PeerAdmission, { user, certificate, parsed }: Revoked): boolean {
  if (port.common_names.length > 0) {
    const name = certificate?.name ?? (port.is_user_common_name ? user : undefined);
    return name === undefined || port.common_names.includes(name);
  }
  return port.host_names.length === 0 || parsed === undefined || port.host_names.some((one) => isForHost(parsed, one));
}
