/** Implements the `ls` and `history` commands. */

import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { concatBytes, latin1 } from "../../base/bytes.ts";
import { goQuoted } from "../../base/text/go_syntax.ts";
import { keyText } from "../../base/text/key_text.ts";
import { rawBytes } from "../../base/text/raw_text.ts";
import { formatSize } from "../../base/text/size.ts";
import { timeText } from "../../base/text/time_text.ts";
import { type Change, Inspect, type Item, type KeyValue, KV } from "../../client/messages/mod.ts";
import { Entry, EtcdError } from "../../client/mod.ts";
import { openSession, type Session } from "../../connection/mod.ts";
import { badArguments, badFeature, type Console, type Invocation } from "../../terminal/command_line/mod.ts";
import { alignLeft, alignRight, columnWidth, tableText } from "../../terminal/output/mod.ts";
import { type Changes, prefixChanges } from "./prefix_changes.ts";

/** The largest page that a member returns. */
const PAGE_MAX = 1000n;
/** Bytes of a value that a line of `history` shows. */
const EXCERPT_SIZE = 200;

export async function ls(invocation: Invocation): Promise<void> {
  const { arguments: args, console, flags } = invocation;
  if (args.length > 1) throw badArguments("ls takes one prefix");
  const prefix = rawBytes(args[0] ?? "");
  const session = await openInspection(invocation, prefix, "`get --prefix --keys-only` lists keys");
  // To list recursively, use a random delimiter. No key contains it, so the member groups no keys into folders.
  const delimiter = flags.boolean("recursive") ? crypto.getRandomValues(new Uint8Array(16)) : undefined;
  const items: Item[] = [];
  for (let more = true, revision = 0n; more;) {
    const page = await session.call(Inspect.listFolder, {
      prefix,
      delimiter,
      after: items.at(-1)?.name,
      limit: PAGE_MAX,
      revision,
    });
    items.push(...page.items);
    ({ more, revision } = page);
  }
  const sizes = items.some(({ key_count }) => key_count > 0n) ? await folderSizes(session, prefix, console) : undefined;
  const listed = items.map(({ name, key_count, value_size }) => ({
    name: keyText(concatBytes([prefix, name])),
    isFolder: key_count > 0n,
    keys: Number(key_count) || 1,
    size: key_count > 0n ? sizes?.get(latin1(name)) ?? null : Number(value_size),
  }));
  const rows = listed.map(({ name, isFolder, keys, size }) => [
    isFolder ? `${keys} ${keys === 1 ? "key" : "keys"}` : "",
    size === null ? "?" : formatSize(size),
    name,
  ]);
  show(session, console, listed, ["keys", "size", "name"], rows);
  if (items.length === 0 && console.isOutputTerminal) console.error(`No key begins with ${goQuoted(prefix)}.\n`);
}

/**
 * Returns the sizes of the largest folders by name. Measuring scans the whole history, so it may time out. The result
 * is then undefined, and the listing omits the sizes.
 */
async function folderSizes(
  session: Session,
  prefix: Uint8Array,
  console: Console,
): Promise<Map<string, number> | undefined> {
  try {
    const responses = session.caller.stream(Inspect.space, { prefix, limit: PAGE_MAX }, session.deadline());
    for await (const { uses, is_done } of responses) {
      if (is_done) return new Map(uses.map(({ name, live_size }) => [latin1(name), Number(live_size)]));
    }
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    const reason = error.status === "DEADLINE_EXCEEDED"
      ? "measuring them needs a longer --command-timeout"
      : error.message;
    console.error(`The sizes of folders are unknown: ${reason}\n`);
  }
  return undefined;
}

export async function history(invocation: Invocation): Promise<void> {
  const { arguments: [text], flags, console } = invocation;
  const key = rawBytes(text);
  const limit = Number(flags.integer("limit")) || Infinity;
  const isPrefix = flags.boolean("prefix");
  const session = isPrefix
    ? await openListing(invocation)
    : await openInspection(invocation, key, "`history --prefix` shows changes, without their times");
  const { changes, more, compact_revision } = await (isPrefix ? prefixChanges : keyChanges)(session, key, limit);
  const listed = changes.map(({ kv, is_delete, time_ms }) => ({
    type: is_delete ? "DELETE" : "PUT",
    revision: Number(kv!.mod_revision),
    time: time_ms === 0n ? null : timeText(Number(time_ms)),
    ...is_delete ? isPrefix && keyField(kv!) : new Entry(kv!).toJSON(),
  }));
  const rows = listed.map(({ type, revision, time }, i) => [
    String(revision),
    time ?? "-",
    type,
    ...isPrefix ? [keyText(changes[i].kv!.key)] : [],
    excerpt(changes[i].kv!.value),
  ]);
  show(session, console, listed, ["revision", "time", "type", ...isPrefix ? ["key"] : [], "value"], rows);
  if (changes.length === 0 && console.isOutputTerminal) {
    const subject = isPrefix ? `The prefix ${goQuoted(key)}` : goQuoted(key);
    console.error(`${subject} has ${compact_revision > 0n ? "no retained history" : "never existed"}.\n`);
  }
  if (more) console.error("There are older changes; --limit 0 shows all.\n");
  else if (compact_revision > 0n) console.error(`Changes before revision ${compact_revision} have been compacted.\n`);
}

async function keyChanges(session: Session, key: Uint8Array, limit: number): Promise<Changes> {
  const changes: Change[] = [];
  let more = true;
  let compact_revision = 0n;
  while (more && changes.length < limit) {
    const page = await session.call(Inspect.history, {
      key,
      before_revision: changes.at(-1)?.kv?.mod_revision,
      limit: BigInt(Math.min(Number(PAGE_MAX), limit - changes.length)),
    });
    changes.push(...page.changes);
    ({ more, compact_revision } = page);
  }
  return { changes, more, compact_revision };
}

/** Returns the key as the field `key` or `keyBase64`, as in the JSON form of an Entry. */
function keyField(kv: KeyValue): object {
  const contents = new Entry(kv).toJSON();
  return "key" in contents ? { key: contents.key } : { keyBase64: contents.keyBase64 };
}

function excerpt(value: Uint8Array): string {
  const text = keyText(value.subarray(0, EXCERPT_SIZE));
  return value.length > EXCERPT_SIZE ? `${text}... (${formatSize(value.length)})` : text;
}

async function openListing(invocation: Invocation): Promise<Session> {
  const session = await openSession(invocation);
  const { format } = session.display;
  if (["simple", "table", "json"].includes(format)) return session;
  throw badFeature(`${format} not supported as output format`);
}

/**
 * Opens a session with a Keelson member. If there is none, the error suggests `instead`, a command that works with
 * etcd. The Inspect service reads local state, so a linearizable read first makes the member apply all earlier writes.
 */
async function openInspection(invocation: Invocation, key: Uint8Array, instead: string): Promise<Session> {
  const first = await openListing(invocation);
  const { endpoints } = first.settings;
  const request = { key: key.length > 0 ? key : Uint8Array.of(0), count_only: true };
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
  if (await ask(first).then(() => true, (error: EtcdError) => error.status !== "UNIMPLEMENTED")) return first;
  const others = endpoints.map((endpoint) => first.at(endpoint));
  const session = await Promise.any(others.map((other) => ask(other).then(() => other))).catch(() => {
    throw badFeature(
      `this command needs Keelson, and ${first.caller.transport.endpoint} is etcd or a proxy\n` +
        `Pass a Keelson member in --endpoints. With etcd, ${instead}.`,
    );
  });
  await catchUp(session);
  return session;
}

/** In the simple format, every column but the key and the last is aligned to the right. */
function show({ display }: Session, console: Console, json: object, header: string[], rows: string[][]): void {
  if (display.format === "json") return console.out(`${JSON.stringify(json)}\n`);
  if (display.format === "table") return console.out(tableText(header, rows));
  const widths = header.slice(0, -1).map((_, i) => columnWidth(rows.map((row) => row[i])));
  const padded = (cell: string, i: number) =>
    header[i] === "key" ? alignLeft(cell, widths[i] ?? 0) : alignRight(cell, widths[i] ?? 0);
  console.out(rows.map((row) => `${row.map(padded).join("  ")}\n`).join(""));
}
