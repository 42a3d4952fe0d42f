/** Implements the `clients` command. */

import {
  clientFilter,
  type ClientListing,
  clientListing,
  type ClientTable,
  clientTables,
} from "../../../client/inspect/mod.ts";
import { Inspect } from "../../../client/messages/mod.ts";
import { askAllMembers, type Session } from "../../../connection/mod.ts";
import { badArguments, type Console, type Invocation } from "../../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../../terminal/output/mod.ts";
import { cellText, openListing, showTitled, tellUnheard } from "./listing.ts";

export async function clients(invocation: Invocation): Promise<void> {
  const { console, arguments: args } = invocation;
  if (args.length > 1) throw badArguments("clients takes one user or address");
  if (args[0] === "") throw badArguments("the user or address is empty");
  const session = await openListing(invocation);
  const instead = "`ss -tn` on each member's machine lists the addresses";
  const listing = clientListing(
    await askAllMembers(session, Inspect.clients, { filter: clientFilter(args[0]) }, instead),
  );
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

function showTables(session: Session, console: Console, listing: ClientListing): void {
  const showTable = ({ titles, rows }: ClientTable): void =>
    showTitled(session, console, {}, [...titles], rows.map((row) => row.map(cellText)));
  const [connections, ...further] = clientTables(listing);
  showTable(connections);
  if (connections.rows.length === 0 && console.isOutputTerminal) console.error("No connection matches.\n");
  for (const [i, table] of further.filter(({ rows }) => rows.length > 0).entries()) {
    if (i > 0 || connections.rows.length > 0) console.out("\n");
    showTable(table);
  }
}
