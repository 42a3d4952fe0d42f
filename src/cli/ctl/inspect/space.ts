/** Implements the `space` command. */

import { concatBytes } from "../../../base/bytes.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { rawBytes } from "../../../base/text/raw_text.ts";
import { formatSize } from "../../../base/text/size.ts";
import { Inspect, type SpaceRequest, type Use } from "../../../client/messages/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import { badArguments, failed, type Invocation } from "../../../terminal/command_line/mod.ts";
import { delimiterOf, openInspection, PAGE_MAX, showTitled } from "./listing.ts";

/** Without a prefix, a folder with this share of the space is opened. */
const DESCENT_SHARE = 0.9;
/** Each level costs another scan. This many reach the objects in "/registry/pods/NAMESPACE/". */
const DESCENT_DEPTH_MAX = 4;

interface Usage {
  readonly keys: number;
  readonly oldRevisions: number;
  readonly currentBytes: number;
  readonly historyBytes: number;
}

interface Listing {
  /** The largest first. */
  readonly entries: readonly (Usage & { readonly key: Uint8Array; readonly isFolder: boolean })[];
  readonly total: Usage;
}

export async function space(invocation: Invocation): Promise<void> {
  const { arguments: args, console, flags } = invocation;
  if (args.length > 1) throw badArguments("space takes one prefix");
  const limit = flags.integer("limit");
  if (limit < 1n || limit > PAGE_MAX) throw badArguments(`--limit must be between 1 and ${PAGE_MAX}`);
  const prefix = rawBytes(args[0] ?? "");
  const session = await openInspection(invocation, prefix, "`endpoint status` shows the size of the database");
  const delimiter = delimiterOf(invocation);
  const list = (folder: Uint8Array) => session.checked(measure(session, { prefix: folder, limit, delimiter }));
  const level = await list(prefix);
  const { entries, total: all } = args.length === 0 ? await descend(level, list) : level;
  const items = entries.slice(0, Number(limit)).map(({ key, ...rest }) => ({ name: keyText(key), ...rest }));
  const otherBytes = sizeOf(all) - items.reduce((sum, item) => sum + sizeOf(item), 0);
  const rows = [...items.map((item) => rowOf(item, item.name)), rowOf(all, "(total)")];
  const header = ["size", "current", "history", "keys", "old revisions", "name"];
  showTitled(session, console, { items, total: all, otherBytes }, header, rows);
  if (otherBytes === 0) return;
  console.error(`Another ${formatSize(otherBytes)} is not listed; see --limit.\n`);
}

/** Replaces the largest folder by its contents, for as long as it takes nearly all the space. */
async function descend(top: Listing, list: (folder: Uint8Array) => Promise<Listing>): Promise<Listing> {
  let { entries, total } = top;
  for (let depth = 0; depth < DESCENT_DEPTH_MAX; depth++) {
    const [largest, ...others] = entries;
    if (!largest?.isFolder || sizeOf(largest) < DESCENT_SHARE * sizeOf(total)) break;
    const inner = await list(largest.key);
    // A few of many small keys would say less than their folder's row does.
    const listedSize = inner.entries.reduce((sum, entry) => sum + sizeOf(entry), 0);
    if (!inner.entries[0]?.isFolder && listedSize < sizeOf(inner.total) / 2) break;
    entries = [...inner.entries, ...others].sort((a, b) => sizeOf(b) - sizeOf(a));
    // The folder may have changed between the two scans, and the rows must still add up.
    total = addUsage(addUsage(total, largest, -1), inner.total, 1);
  }
  return { entries, total };
}

/** The member scans the prefix's history, and reports progress meanwhile. So only an explicit --command-timeout applies. */
async function measure(
  session: Session,
  request: Partial<SpaceRequest> & Pick<SpaceRequest, "prefix">,
): Promise<Listing> {
  const options = session.settings.isCommandTimeoutSet ? session.deadline() : {};
  for await (const { is_done: isDone, uses, total } of session.caller.stream(Inspect.space, request, options)) {
    if (!isDone) continue;
    const entries = uses.map((use) => ({
      key: concatBytes([request.prefix, use.name]),
      isFolder: use.is_folder,
      ...usageOf(use),
    }));
    return { entries, total: usageOf(total!) };
  }
  throw failed("the member ended the count early");
}

function addUsage(sum: Usage, usage: Usage, factor: number): Usage {
  return {
    keys: sum.keys + factor * usage.keys,
    oldRevisions: sum.oldRevisions + factor * usage.oldRevisions,
    currentBytes: sum.currentBytes + factor * usage.currentBytes,
    historyBytes: sum.historyBytes + factor * usage.historyBytes,
  };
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
