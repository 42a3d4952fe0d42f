/** Implements the `space` command. */

import { concatBytes } from "../../../base/bytes.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { rawBytes } from "../../../base/text/raw_text.ts";
import { formatSize } from "../../../base/text/size.ts";
import { Inspect, type SpaceRequest, type SpaceResponse, type Use } from "../../../client/messages/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import { badArguments, failed, type Invocation } from "../../../terminal/command_line/mod.ts";
import { delimiterOf, openInspection, PAGE_MAX, showTitled } from "./listing.ts";

interface Usage {
  readonly keys: number;
  readonly oldRevisions: number;
  readonly currentBytes: number;
  readonly historyBytes: number;
}

export async function space(invocation: Invocation): Promise<void> {
  const { arguments: args, console, flags } = invocation;
  if (args.length > 1) throw badArguments("space takes one prefix");
  const limit = flags.integer("limit");
  if (limit < 1n || limit > PAGE_MAX) throw badArguments(`--limit must be between 1 and ${PAGE_MAX}`);
  const prefix = rawBytes(args[0] ?? "");
  const session = await openInspection(invocation, prefix, "`endpoint status` shows the size of the database");
  const { uses, total } = await session.checked(
    measure(session, { prefix, limit, delimiter: delimiterOf(invocation) }),
  );
  const items = uses.map((use) => ({
    name: keyText(concatBytes([prefix, use.name])),
    isFolder: use.is_folder,
    ...usageOf(use),
  }));
  const all = usageOf(total!);
  const otherBytes = sizeOf(all) - items.reduce((sum, item) => sum + sizeOf(item), 0);
  const rows = [...items.map((item) => rowOf(item, item.name)), rowOf(all, "(total)")];
  const header = ["size", "current", "history", "keys", "old revisions", "name"];
  showTitled(session, console, { items, total: all, otherBytes }, header, rows);
  if (otherBytes === 0) return;
  console.error(`Another ${formatSize(otherBytes)} is not listed; see --limit.\n`);
}

/** The member scans the prefix's history, and reports progress meanwhile. So only an explicit --command-timeout applies. */
async function measure(session: Session, request: Partial<SpaceRequest>): Promise<SpaceResponse> {
  const options = session.settings.isCommandTimeoutSet ? session.deadline() : {};
  for await (const response of session.caller.stream(Inspect.space, request, options)) {
    if (response.is_done) return response;
  }
  throw failed("the member ended the count early");
}

function usageOf({ key_count, old_revision_count, live_size, history_size }: Use): Usage {
  return {
    keys: Number(key_count),
    oldRevisions: Number(old_revision_count),
    currentBytes: Number(live_size),
    historyBytes: Number(history_size),
  };
}

function sizeOf({ currentBytes, historyBytes }: Usage): number {
  return currentBytes + historyBytes;
}

function rowOf(usage: Usage, name: string): string[] {
  const sizes = [sizeOf(usage), usage.currentBytes, usage.historyBytes].map((size) => formatSize(size));
  return [...sizes, String(usage.keys), String(usage.oldRevisions), name];
}
