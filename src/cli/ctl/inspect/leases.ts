/** Implements the `leases` command. */

import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { formatDuration } from "../../../base/text/duration.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { keysText, type Reader, readLease } from "../../../client/inspect/mod.ts";
import { Inspect, type ListedLease } from "../../../client/messages/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import { badArguments, type Console, failed, type Invocation } from "../../../terminal/command_line/mod.ts";
import { harmlessJson, leaseIdText } from "../../../terminal/output/mod.ts";
import { parseLeaseId } from "../numbers.ts";
import { limitOf, openInspection, openListing, PAGE_MAX, readerOf, showTitled } from "./listing.ts";
import { readRenewers, renewerText, withRenewers } from "./renewers.ts";

export async function leases(invocation: Invocation): Promise<void> {
  const { arguments: args } = invocation;
  if (args.length > 1) throw badArguments("leases takes one lease ID");
  await (args.length === 0 ? showAll(invocation) : showOne(invocation, parseLeaseId(args[0])));
}

/** Reads pages until it has `limit` leases. `count` is the number of all. */
export async function listLeases(
  read: Reader,
  kind: "all" | "of locks",
  limit: number,
): Promise<{ readonly listed: ListedLease[]; readonly count: number }> {
  const listed: ListedLease[] = [];
  let count = 0;
  for (;;) {
    const page = await read(Inspect.listLeases, {
      after: listed.at(-1)?.id,
      limit: BigInt(Math.min(Number(PAGE_MAX), limit - listed.length)),
      only_locks: kind === "of locks",
      without_count: listed.length > 0 || limit === Infinity,
    });
    if (listed.length === 0) count = Number(page.lease_count);
    listed.push(...page.leases);
    if (!page.more) return { listed, count: listed.length };
    if (listed.length >= limit) return { listed, count };
  }
}

/** Says that the list may be incomplete, also in a pipe, where an empty one would otherwise mean that there is none. */
export async function tellHidden(session: Session, console: Console, what: "Leases" | "Locks"): Promise<void> {
  const { is_admin } = await session.call(Inspect.whoAmI, {});
  if (!is_admin) console.error(`${what} whose keys you may not read are hidden; root sees all.\n`);
}

export function ttlText(seconds: number | null): string {
  return seconds === null ? "-" : formatDuration(Math.max(0, seconds) * 1000);
}

async function showAll(invocation: Invocation): Promise<void> {
  const { console } = invocation;
  const session = await openInspection(invocation, EMPTY_BYTES, "`lease list` lists the leases");
  const { listed, count } = await session.checked(listLeases(readerOf(session), "all", limitOf(invocation)));
  const renewers = await readRenewers(session, console, listed.map(({ id }) => id));
  const json = listed.map(({ id, ttl, granted_ttl, key_count, keys }) => ({
    id: leaseIdText(id),
    ttl: Number(ttl),
    grantedTtl: Number(granted_ttl),
    keyCount: Number(key_count),
    keys: keys.map(keyText),
    renewedBy: renewers.get(id) ?? null,
  }));
  const rows = json.map(({ id, ttl, grantedTtl, keyCount }, i) => [
    id,
    ttlText(ttl),
    ttlText(grantedTtl),
    keysText(listed[i].keys, keyCount),
  ]);
  showTitled(session, console, json, ...withRenewers(json, ["lease", "ttl", "granted", "keys"], rows));
  if (count > listed.length) console.error(`There are ${count} leases; --limit 0 shows all.\n`);
  else if (count === 0 && console.isOutputTerminal) console.error("There is no lease that you may see.\n");
  await tellHidden(session, console, "Leases");
}

async function showOne(invocation: Invocation, leaseId: bigint): Promise<void> {
  const { console } = invocation;
  const session = await openListing(invocation);
  const lease = await session.checked(readLease(readerOf(session), leaseId));
  const { ttl, grantedTtl, keyCount, isShared } = lease;
  const id = leaseIdText(leaseId);
  if (ttl < 0) throw failed(`lease ${id} does not exist; it may have expired or been revoked`);
  const keys = lease.keys.slice(0, limitOf(invocation)).map(keyText);
  const renewedBy = (await readRenewers(session, console, [leaseId])).get(leaseId) ?? null;
  if (session.display.format === "json") {
    console.out(`${harmlessJson({ id, ttl, grantedTtl, keyCount, keys, hasOtherKeys: isShared, renewedBy })}\n`);
  } else {
    const count = `${keyCount} ${keyCount === 1 ? "key" : "keys"}`;
    const renewal = renewedBy === null ? "" : `; renewed by ${renewerText(renewedBy)}`;
    console.out(`lease ${id}: ${ttlText(ttl)} left of ${ttlText(grantedTtl)}, ${count}${renewal}\n`);
    console.out(keys.map((key) => `${key}\n`).join(""));
  }
  if (isShared) console.error("The lease also has keys that you may not read, so only your first key is listed.\n");
  else if (keyCount > keys.length) console.error("There are more keys; --limit 0 shows all.\n");
}
