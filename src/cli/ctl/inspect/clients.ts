/** Implements the `clients` command. */

import { remoteHost } from "../../../base/addresses.ts";
import { timeText } from "../../../base/text/time_text.ts";
import { type ClientCertificate, type ClientsResponse, Inspect } from "../../../client/messages/mod.ts";
import { askAllMembers, type Session } from "../../../connection/mod.ts";
import { badArguments, type Console, type Invocation } from "../../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../../terminal/output/mod.ts";
import { cellText, openListing, showTitled, tellUnheard } from "./listing.ts";

const CERTIFICATE_TITLES = ["certificate", "serial", "ca", "expires"];

interface CertificateJson {
  readonly name: string;
  readonly serial: string;
  readonly ca: string;
  readonly expiry: string;
}

type Listing = ReturnType<typeof listingOf>;

export async function clients(invocation: Invocation): Promise<void> {
  const { console, arguments: args } = invocation;
  if (args.length > 1) throw badArguments("clients takes one user or address");
  if (args[0] === "") throw badArguments("the user or address is empty");
  const session = await openListing(invocation);
  const instead = "`ss -tn` on each member's machine lists the addresses";
  const listing = listingOf(await askAllMembers(session, Inspect.clients, { filter: filterOf(args[0]) }, instead));
  if (session.display.format === "json") console.out(`${harmlessJson(listing)}\n`);
  else showTables(session, console, listing);
  tellUnheard(console, listing.unheardMembers, "clients");
  for (const name of listing.partialMembers) {
    console.error(`Missing: some clients of ${cellText(name)}, since one of its threads did not respond.\n`);
  }
  if (listing.omittedCount > 0) {
    console.error(`${listing.omittedCount} more connections are not listed; name a user or an address to see them.\n`);
  }
}

/** Also accepts an address as the log writes it: with a port, or in brackets. */
function filterOf(text = ""): string {
  return /^(\[.+\](:\d+)?|\d+(\.\d+){3}:\d+)$/.test(text) ? remoteHost(text) : text;
}

function listingOf({ members, unheard_members, revocations }: ClientsResponse) {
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
  const { name, serial, ca, expiry_ms } = certificate;
  return { name, serial, ca, expiry: timeText(Number(expiry_ms)) };
}

function showTables(session: Session, console: Console, { connections, refusals, revocations }: Listing): void {
  const showTable = (titles: string[], rows: string[][]): void =>
    showTitled(session, console, {}, titles, rows.map((row) => row.map(cellText)));
  showTable(
    ["user", "address", "member", "protocol", "count", ...CERTIFICATE_TITLES],
    connections.map(({ user, isShared, address, member, protocol, isTls, count, certificate }) => [
      isShared ? "(several)" : user ?? "",
      address,
      member,
      isTls ? `${protocol}+TLS` : protocol,
      String(count),
      ...certificateCells(certificate),
    ]),
  );
  if (connections.length === 0 && console.isOutputTerminal) console.error("No connection matches.\n");
  let hasShown = connections.length > 0;
  const showFurther = (titles: string[], rows: string[][]): void => {
    if (rows.length === 0) return;
    if (hasShown) console.out("\n");
    hasShown = true;
    showTable(titles, rows);
  };
  showFurther(
    ["refused", "address", "member", "count", ...CERTIFICATE_TITLES, "reason"],
    refusals.map(({ time, address, member, count, certificate, reason }) => [
      time,
      address,
      member,
      String(count),
      ...certificateCells(certificate),
      reason,
    ]),
  );
  showFurther(
    ["revoked", "user", "serial", "below generation"],
    revocations.map(({ serial, user, generation }) =>
      serial === undefined ? ["user", user, "", String(generation)] : ["certificate", "", serial, ""]
    ),
  );
}

function certificateCells(certificate: CertificateJson | null): string[] {
  const { name = "", serial = "", ca = "", expiry = "" } = certificate ?? {};
  return [name, serial, ca, expiry];
}
