/** Implements the `history` command. */

import { goQuoted } from "../../../base/text/go_syntax.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { rawBytes } from "../../../base/text/raw_text.ts";
import { timeText } from "../../../base/text/time_text.ts";
import { type Change, Inspect, type KeyValue } from "../../../client/messages/mod.ts";
import { Entry } from "../../../client/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import { badArguments, type Invocation } from "../../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../../terminal/output/mod.ts";
import { differenceFields, differenceText, readDifference } from "./change_difference.ts";
import { limitOf, openInspection, openListing, PAGE_MAX, showRows } from "./listing.ts";
import { type Changes, prefixChanges } from "./prefix_changes.ts";
import { entryFields, excerptOf } from "./value_text.ts";

export async function history(invocation: Invocation): Promise<void> {
  const { arguments: [text], flags, console } = invocation;
  const key = rawBytes(text);
  const limit = limitOf(invocation);
  if (flags.boolean("show-managed-fields") && !flags.boolean("diff")) {
    throw badArguments("--show-managed-fields needs --diff");
  }
  const isPrefix = flags.boolean("prefix");
  const session = isPrefix
    ? await openListing(invocation)
    : await openInspection(invocation, key, "`history --prefix` shows changes, without their times");
  const pages = isPrefix ? prefixChanges(session, key, limit) : keyChanges(session, key, limit);
  let [count, more, compact_revision] = [0, false, 0n];
  /** Holds one page at a time, since all values of a key may not fit in memory. */
  async function* changes(): AsyncGenerator<Change> {
    for await (const page of pages) {
      ({ more, compact_revision } = page);
      count += page.changes.length;
      yield* page.changes;
    }
  }
  const isDifference = flags.boolean("diff");
  if (session.display.format === "json") await showJson(session, invocation, changes());
  else await (isDifference ? showDifferences : showChanges)(session, invocation, changes());
  if (count === 0 && console.isOutputTerminal) {
    const subject = isPrefix ? `The prefix ${goQuoted(key)}` : goQuoted(key);
    console.error(`${subject} has ${compact_revision > 0n ? "no retained history" : "never existed"}.\n`);
  }
  if (more) console.error("There are older changes; --limit 0 shows all.\n");
  else if (compact_revision > 0n) console.error(`Changes before revision ${compact_revision} have been compacted.\n`);
}

async function showJson(session: Session, invocation: Invocation, changes: AsyncIterable<Change>): Promise<void> {
  const { flags, console } = invocation;
  const revealsSecrets = flags.boolean("reveal");
  const fieldsOf = async (change: Change): Promise<object> => {
    const kv = change.kv!;
    if (flags.boolean("diff")) {
      return {
        ...keyField(kv),
        ...differenceFields(await session.checked(readDifference(session, change, flags))),
      };
    }
    if (!change.is_delete) return entryFields(kv, revealsSecrets);
    return flags.boolean("prefix") ? keyField(kv) : {};
  };
  let separator = "[";
  for await (const change of changes) {
    console.out(separator + harmlessJson({ ...headOf(change), ...await fieldsOf(change) }));
    separator = ",";
  }
  console.out(separator === "[" ? "[]\n" : "]\n");
}

async function showChanges(session: Session, invocation: Invocation, changes: AsyncIterable<Change>): Promise<void> {
  const { flags, console } = invocation;
  const isPrefix = flags.boolean("prefix");
  const rows: string[][] = [];
  for await (const change of changes) {
    const { type, revision, time } = headOf(change);
    const keys = isPrefix ? [keyText(change.kv!.key)] : [];
    rows.push([String(revision), time ?? "-", type, ...keys, excerptOf(change.kv!, flags.boolean("reveal"))]);
  }
  showRows(session, console, ["revision", "time", "type", ...isPrefix ? ["key"] : [], "value"], rows);
}

async function showDifferences(
  session: Session,
  invocation: Invocation,
  changes: AsyncIterable<Change>,
): Promise<void> {
  const { flags, console } = invocation;
  for await (const change of changes) {
    const difference = await session.checked(readDifference(session, change, flags));
    const head = headOf(change);
    const title = [head.revision, head.time ?? "-", head.type, keyText(change.kv!.key)].join("  ");
    console.out(`${title}\n${differenceText(difference, console.isOutputTerminal)}\n`);
  }
}

function headOf({ kv, is_delete, time_ms }: Change): { type: string; revision: number; time: string | null } {
  return {
    type: is_delete ? "DELETE" : "PUT",
    revision: Number(kv!.mod_revision),
    time: time_ms === 0n ? null : timeText(Number(time_ms)),
  };
}

async function* keyChanges(session: Session, key: Uint8Array, limit: number): AsyncGenerator<Changes> {
  let before_revision: bigint | undefined;
  for (let count = 0, more = true; more && count < limit;) {
    const pageLimit = BigInt(Math.min(Number(PAGE_MAX), limit - count));
    const page = await session.call(Inspect.history, { key, before_revision, limit: pageLimit });
    count += page.changes.length;
    before_revision = page.changes.at(-1)?.kv?.mod_revision ?? before_revision;
    more = page.more;
    yield page;
  }
}

/** Returns the key as the field `key` or `keyBase64`, as in the JSON form of an Entry. */
function keyField(kv: KeyValue): object {
  const contents = new Entry(kv).toJSON();
  return "key" in contents ? { key: contents.key } : { keyBase64: contents.keyBase64 };
}
