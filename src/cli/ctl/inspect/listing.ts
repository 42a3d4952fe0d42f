/** Connects the commands that inspect keys to a member, and prints their tables. */

import { firstKey, utf8 } from "../../../base/bytes.ts";
import { INSPECT_PAGE_MAX } from "../../../base/limits.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { timeoutSignal } from "../../../io/system/clock/mod.ts";
import type { Reader } from "../../../client/inspect/mod.ts";
import { Inspect, KV } from "../../../client/messages/mod.ts";
import { EtcdError } from "../../../client/mod.ts";
import { KeelsonEndpoints, openSession, type Session } from "../../../connection/mod.ts";
import { badFeature, type Console, type Invocation } from "../../../terminal/command_line/mod.ts";
import { alignLeft, alignRight, columnWidth, harmlessJson, tableText } from "../../../terminal/output/mod.ts";

/** The largest page that a member returns. */
export const PAGE_MAX = BigInt(INSPECT_PAGE_MAX);
/** How many reads a command has open at once, so that it does not wait for one round trip per row. */
export const CONCURRENT_READS_MAX = 32;
/** In the simple format, these columns are aligned to the left, and the others to the right. */
const TEXT_COLUMNS = [
  "key",
  "lock",
  "state",
  "lease",
  "holder",
  "user",
  "address",
  "member",
  "protocol",
  "certificate",
  "serial",
  "ca",
  "expires",
  "refused",
  "revoked",
  "renewed by",
];

export async function openListing(invocation: Invocation): Promise<Session> {
  const session = await openSession(invocation);
  const { format } = session.display;
  if (["simple", "table", "json"].includes(format)) return session;
  throw badFeature(`${format} not supported as output format`);
}

/**
 * Opens a session with a Keelson member. If there is none, the error suggests `instead`, a command that works with
 * etcd. The Inspect service reads local state, so a linearizable read first makes the member apply all earlier writes.
 */
export async function openInspection(invocation: Invocation, key: Uint8Array, instead: string): Promise<Session> {
  const first = await openListing(invocation);
  const request = { key: firstKey(key), count_only: true };
  const catchUp = (session: Session) =>
    session.checked(
      session.caller.call(KV.range, request, session.deadline()).catch((error: EtcdError) => {
        // Ignore a denial, since a user who may not read this key may still read some keys that begin with it.
        if (error.status !== "PERMISSION_DENIED") throw error;
      }),
    );
  const ask = ({ caller, settings }: Session) =>
    caller.call(Inspect.whoAmI, {}, { signal: timeoutSignal(settings.commandTimeoutMs) });
  await catchUp(first);
  const keelson = new KeelsonEndpoints(first, instead);
  await keelson.call(ask).catch((error) => {
    // The command's own call reports any other failure.
    if (!(error instanceof EtcdError)) throw error;
  });
  if (keelson.session !== first) await catchUp(keelson.session);
  return keelson.session;
}

export function show(session: Session, console: Console, json: object, header: string[], rows: string[][]): void {
  if (session.display.format === "json") console.out(`${harmlessJson(json)}\n`);
  else showRows(session, console, header, rows);
}

export function showRows({ display }: Session, console: Console, header: string[], rows: string[][]): void {
  if (display.format === "table") return console.out(tableText(header, rows));
  const widths = header.slice(0, -1).map((_, i) => columnWidth(rows.map((row) => row[i])));
  const padded = (cell: string, i: number) =>
    TEXT_COLUMNS.includes(header[i]) ? alignLeft(cell, widths[i] ?? 0) : alignRight(cell, widths[i] ?? 0);
  console.out(rows.map((row) => `${row.map(padded).join("  ")}\n`).join(""));
}

/** Like `show`, but the simple format has the header too, unless there are no rows. */
export function showTitled(session: Session, console: Console, json: object, header: string[], rows: string[][]): void {
  const hasTitles = session.display.format === "simple" && rows.length > 0;
  show(session, console, json, header, hasTitles ? [header.map((title) => title.toUpperCase()), ...rows] : rows);
}

/** Escapes a text that a client may have chosen, so that it stays on its line and cannot control the terminal. */
export function cellText(text: string): string {
  return text === "" ? "-" : keyText(utf8(text));
}

/** Warns that the result lacks `what` of some members. */
export function tellUnheard(console: Console, names: readonly string[], what: string): void {
  if (names.length === 0) return;
  console.error(`Missing: the ${what} of ${names.map(cellText).join(", ")} (down, etcd, or an older Keelson).\n`);
}

/** With `--recursive`, returns a random delimiter. No key contains it, so the member forms no folders. */
export function delimiterOf({ flags }: Invocation): Uint8Array | undefined {
  return flags.boolean("recursive") ? crypto.getRandomValues(new Uint8Array(16)) : undefined;
}

/** Returns `--limit`, for which 0 means none. */
export function limitOf({ flags }: Invocation): number {
  return Number(flags.integer("limit")) || Infinity;
}

export function readerOf(session: Session): Reader {
  return (method, request) => session.caller.call(method, request, session.deadline());
}
