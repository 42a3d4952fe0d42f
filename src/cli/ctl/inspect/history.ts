/** Implements the `history` command. */

import { goQuoted } from "../../../base/text/go_syntax.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { rawBytes } from "../../../base/text/raw_text.ts";
import { timeText } from "../../../base/text/time_text.ts";
import { type Change, Inspect, type KeyValue } from "../../../client/messages/mod.ts";
import { Entry } from "../../../client/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import type { Invocation } from "../../../terminal/command_line/mod.ts";
import { differenceFields, differenceText, readDifference } from "./change_difference.ts";
import { limitOf, openInspection, openListing, PAGE_MAX, show } from "./listing.ts";
import { type Changes, prefixChanges } from "./prefix_changes.ts";
import { entryFields, excerptOf } from "./value_text.ts";

export async function history(invocation: Invocation): Promise<void> {
  const { arguments: [text], flags, console } = invocation;
  const key = rawBytes(text);
  const limit = limitOf(invocation);
  const isPrefix = flags.boolean("prefix");
  const session = isPrefix
    ? await openListing(invocation)
    : await openInspection(invocation, key, "`history --prefix` shows changes, without their times");
  const { changes, more, compact_revision } = await (isPrefix ? prefixChanges : keyChanges)(session, key, limit);
  if (flags.boolean("diff")) await showDifferences(session, invocation, changes);
  else showChanges(session, invocation, changes);
  if (changes.length === 0 && console.isOutputTerminal) {
    const subject = isPrefix ? `The prefix ${goQuoted(key)}` : goQuoted(key);
    console.error(`${subject} has ${compact_revision > 0n ? "no retained history" : "never existed"}.\n`);
  }
  if (more) console.error("There are older changes; --limit 0 shows all.\n");
  else if (compact_revision > 0n) console.error(`Changes before revision ${compact_revision} have been compacted.\n`);
}

function showChanges(session: Session, { flags, console }: Invocation, changes: readonly Change[]): void {
  const isPrefix = flags.boolean("prefix");
  const revealsSecrets = flags.boolean("reveal");
  const listed = changes.map((change) => ({
    ...headOf(change),
    ...change.is_delete ? isPrefix && keyField(change.kv!) : entryFields(change.kv!, revealsSecrets),
  }));
  const rows = listed.map(({ type, revision, time }, i) => [
    String(revision),
    time ?? "-",
    type,
    ...isPrefix ? [keyText(changes[i].kv!.key)] : [],
    excerptOf(changes[i].kv!, revealsSecrets),
  ]);
  show(session, console, listed, ["revision", "time", "type", ...isPrefix ? ["key"] : [], "value"], rows);
}

async function showDifferences(session: Session, invocation: Invocation, changes: readonly Change[]): Promise<void> {
  const { flags, console } = invocation;
  const listed: object[] = [];
  for (const change of changes) {
    const difference = await session.checked(readDifference(session, change, flags.boolean("reveal")));
    const head = headOf(change);
    if (session.display.format === "json") {
      listed.push({ ...head, ...keyField(change.kv!), ...differenceFields(difference) });
      continue;
    }
    const title = [head.revision, head.time ?? "-", head.type, keyText(change.kv!.key)].join("  ");
    console.out(`${title}\n${differenceText(difference, console.isOutputTerminal)}\n`);
  }
  if (session.display.format === "json") console.out(`${JSON.stringify(listed)}\n`);
}

function headOf({ kv, is_delete, time_ms }: Change): { type: string; revision: number; time: string | null } {
  return {
    type: is_delete ? "DELETE" : "PUT",
    revision: Number(kv!.mod_revision),
    time: time_ms === 0n ? null : timeText(Number(time_ms)),
  };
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
