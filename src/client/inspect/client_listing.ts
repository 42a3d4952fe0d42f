/** Turns the response of Inspect.Clients into a listing, and that into tables. */

import { remoteHost } from "../../base/addresses.ts";
import { timeText } from "../../base/text/time_text.ts";
import type { ClientCertificate, ClientsResponse } from "../messages/mod.ts";

const CERTIFICATE_TITLES = ["certificate", "serial", "generation", "ca", "expires"];

interface CertificateJson {
  readonly name: string;
  readonly serial: string;
  readonly generation: number;
  readonly ca: string;
  readonly expiry: string;
}

/** This is what `keelson clients -w json` prints. */
export type ClientListing = ReturnType<typeof clientListing>;

/** The cells are not escaped, and are empty where nothing is known. */
export interface ClientTable {
  readonly label: string;
  readonly titles: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** Returns the filter of a request. It also accepts an address as the log writes it: with a port, or in brackets. */
export function clientFilter(text = ""): string {
  return /^(\[.+\](:\d+)?|\d+(\.\d+){3}:\d+)$/.test(text) ? remoteHost(text) : text;
}

export function clientListing({ members, unheard_members, revocations }: ClientsResponse) {
  const connections = members.flatMap(({ member, groups }) =>
    groups.map(({ user, is_shared, address, protocol, is_tls, certificate, count }) => ({
      user: user || null,
      isShared: is_shared,
      address,
      member,
      protocol,
      isTls: is_tls,
      certificate: certificateJson(certificate),
      count,
    }))
  );
  const refusals = members.flatMap(({ member, refusals }) => refusals.map((refusal) => ({ ...refusal, member })))
    .sort((a, b) => Number(b.time_ms - a.time_ms))
    .map(({ time_ms, address, member, reason, certificate, count }) => ({
      time: timeText(Number(time_ms)),
      address,
      member,
      reason,
      certificate: certificateJson(certificate),
      count,
    }));
  const totalCount = members.reduce((sum, { connection_count }) => sum + connection_count, 0);
  return {
    connections: connections.sort((a, b) =>
      (a.user ?? "").localeCompare(b.user ?? "", "en") || a.address.localeCompare(b.address, "en")
    ),
    omittedCount: connections.reduce((left, { count }) => left - count, totalCount),
    refusals,
    revocations: revocations.map(({ serial, user, generation }) => user === "" ? { serial } : { user, generation }),
    unheardMembers: unheard_members,
    partialMembers: members.filter(({ is_partial }) => is_partial).map(({ member }) => member),
  };
}

function certificateJson(certificate: ClientCertificate | undefined): CertificateJson | null {
  if (certificate === undefined) return null;
  const { name, serial, generation, ca, expiry_ms } = certificate;
  return { name, serial, generation, ca, expiry: timeText(Number(expiry_ms)) };
}

/** Returns the table of connections, and then those of refusals and revocations. */
export function clientTables({ connections, refusals, revocations }: ClientListing): ClientTable[] {
  return [{
    label: "Connections",
    titles: ["user", "address", "member", "protocol", "count", ...CERTIFICATE_TITLES],
    rows: connections.map(({ user, isShared, address, member, protocol, isTls, count, certificate }) => [
      isShared ? "(several)" : user ?? "",
      address,
      member,
      isTls ? `${protocol}+TLS` : protocol,
      String(count),
      ...certificateCells(certificate),
    ]),
  }, {
    label: "Refused connections",
    titles: ["refused", "address", "member", "count", ...CERTIFICATE_TITLES, "reason"],
    rows: refusals.map(({ time, address, member, count, certificate, reason }) => [
      time,
      address,
      member,
      String(count),
      ...certificateCells(certificate),
      reason,
    ]),
  }, {
    label: "Revocations",
    titles: ["revoked", "user", "serial", "below generation"],
    rows: revocations.map(({ serial, user, generation }) =>
      serial === undefined ? ["user", user, "", String(generation)] : ["certificate", "", serial, ""]
    ),
  }];
}

function certificateCells(certificate: CertificateJson | null): string[] {
  const { name = "", serial = "", generation = "", ca = "", expiry = "" } = certificate ?? {};
  return [name, serial, String(generation), ca, expiry];
}
