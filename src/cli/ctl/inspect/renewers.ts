/** Finds out who has last renewed the leases that `locks` and `leases` show. */

import { formatDuration } from "../../../base/text/duration.ts";
import { Inspect } from "../../../client/messages/mod.ts";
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
 * Returns the last renewals by lease ID, and says on standard error whose are missing. Only monitors may see other
 * clients, so the result is empty for other users.
 */
export async function readRenewers(
  session: Session,
  console: Console,
  leaseIds: readonly bigint[],
): Promise<Map<bigint, RenewedBy>> {
  const renewers = new Map<bigint, RenewedBy>();
  const unheard = new Set<string>();
  const left = [...new Set(leaseIds)].filter((id) => id !== 0n);
  const unlessUnavailable = (error: unknown): undefined => {
    if (!(error instanceof EtcdError)) throw error;
    if (error.status === "UNIMPLEMENTED") unheard.add(session.caller.transport.endpoint);
    else if (error.status !== "PERMISSION_DENIED" && error.reason !== "USER_NAME_IS_EMPTY") throw error;
  };
  while (left.length > 0) {
    const request = { ids: left.splice(0, Number(PAGE_MAX)) };
    const page = await session.checked(readerOf(session)(Inspect.lastRenewals, request).catch(unlessUnavailable));
    if (page === undefined) break;
    for (const name of page.unheard_members) unheard.add(name);
    for (const { id, user, address, member, age_ms } of page.renewals) {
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
