/** Finds out who has last renewed the leases that `locks` and `leases` show. */

import { isMonitor } from "../../../base/privileges.ts";
import { formatDuration } from "../../../base/text/duration.ts";
import { Inspect, type LastRenewalsResponse } from "../../../client/messages/mod.ts";
import { EtcdError } from "../../../client/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import type { Console } from "../../../terminal/command_line/mod.ts";
import { cellText, PAGE_MAX, readerOf, tellUnheard } from "./listing.ts";

export interface RenewedBy {
  readonly user: string | null;
  readonly address: string;
  readonly member: string;
  readonly secondsAgo: number;
}

/**
 * Returns the last renewals by lease ID, and says on standard error whose are missing. The result is empty for a user
 * who is not a monitor, and for text in a pipe, whose columns a script may count.
 */
export async function readRenewers(
  session: Session,
  console: Console,
  leaseIds: readonly bigint[],
): Promise<Map<bigint, RenewedBy>> {
  const renewers = new Map<bigint, RenewedBy>();
  const ids = [...new Set(leaseIds)].filter((id) => id !== 0n);
  if (ids.length === 0 || !(console.isOutputTerminal || session.display.format === "json")) return renewers;
  const read = readerOf(session);
  const unheard = new Set<string>();
  // The listing does not depend on the renewals, so no error of theirs fails it.
  const noteMissing = (error: unknown): undefined => {
    if (!(error instanceof EtcdError)) throw error;
    unheard.add(session.caller.transport.endpoint);
  };
  // A denied call would be recorded in the audit log.
  const who = await read(Inspect.whoAmI, {}).catch(noteMissing);
  const pages: Promise<LastRenewalsResponse | undefined>[] = [];
  if (isMonitor(who)) {
    // The pages are requested at once, because each may wait for a silent member.
    while (ids.length > 0) {
      pages.push(read(Inspect.lastRenewals, { ids: ids.splice(0, Number(PAGE_MAX)) }).catch(noteMissing));
    }
  }
  for (const page of await Promise.all(pages)) {
    for (const name of page?.unheard_members ?? []) unheard.add(name);
    for (const { id, user, address, member, age_ms } of page?.renewals ?? []) {
      renewers.set(id, { user: user || null, address, member, secondsAgo: Number(age_ms / 1000n) });
    }
  }
  tellUnheard(console, [...unheard], "lease renewals");
  return renewers;
}

/** Returns, for example, "ann at 10.0.0.7, 2s ago". */
export function renewerText({ user, address, secondsAgo }: RenewedBy): string {
  return `${user === null ? "" : `${cellText(user)} at `}${cellText(address)}, ${
    formatDuration(secondsAgo * 1000)
  } ago`;
}

/** Inserts a column before the last one of a table, if any of its items has a renewer. */
export function withRenewers(
  items: readonly { readonly renewedBy: RenewedBy | null }[],
  header: string[],
  rows: string[][],
): [header: string[], rows: string[][]] {
  if (items.every(({ renewedBy }) => renewedBy === null)) return [header, rows];
  const cells = items.map(({ renewedBy }) => renewedBy === null ? "-" : renewerText(renewedBy));
  return [header.toSpliced(-1, 0, "renewed by"), rows.map((row, i) => row.toSpliced(-1, 0, cells[i]))];
}
