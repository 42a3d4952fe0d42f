/** Implements the `ls` command. */

import { concatBytes, latin1 } from "../../../base/bytes.ts";
import { goQuoted } from "../../../base/text/go_syntax.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { rawBytes } from "../../../base/text/raw_text.ts";
import { formatSize } from "../../../base/text/size.ts";
import { Inspect, type Item } from "../../../client/messages/mod.ts";
import { EtcdError } from "../../../client/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import { badArguments, type Console, type Invocation } from "../../../terminal/command_line/mod.ts";
import { delimiterOf, openInspection, PAGE_MAX, show } from "./listing.ts";

export async function ls(invocation: Invocation): Promise<void> {
  const { arguments: args, console } = invocation;
  if (args.length > 1) throw badArguments("ls takes one prefix");
  const prefix = rawBytes(args[0] ?? "");
  const session = await openInspection(invocation, prefix, "`get --prefix --keys-only` lists keys");
  const delimiter = delimiterOf(invocation);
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
