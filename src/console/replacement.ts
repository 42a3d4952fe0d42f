/**
 * Notices that the cluster's data has been replaced, as by a restore or a wipe. Revisions then name other changes, so
 * whatever the page remembers of the data is dropped (`onReplaced`).
 *
 * The signs are those by which a client's watcher ends: another cluster ID, other marks, or a revision that went back.
 * An older copy of a disk shows none of them once it has caught up, but its log has forked from the one seen before.
 */

import { signal } from "@preact/signals";
import { firstKey } from "../base/bytes.ts";
import { attempt } from "../base/errors/attempt.ts";
import { areForked, type FailoverLog } from "../base/history/forks.ts";
import { compareMarks } from "../base/history/marks.ts";
import { Inspect, KV, type WhoAmIResponse } from "../client/messages/mod.ts";
import { etcd, mustLogIn, who } from "./session.ts";

interface History {
  readonly clusterId: string;
  /** Undefined until a member has reported them, which 0.11.0 does not. */
  readonly marks: string | undefined;
  /** The longest log that a member has reported. */
  readonly log?: FailoverLog | undefined;
  /** The highest revision that the page has seen. */
  readonly revision: number;
}

/** Drafts survive a reload in the session storage, so the history to which they belong does too. */
const STORAGE_KEY = "keelson.history";

let known: History | undefined = attempt(() => JSON.parse(sessionStorage.getItem(STORAGE_KEY)!)) ?? undefined;

const listeners: (() => void)[] = [];

export const replacementCount = signal(0);

/** Calls `forget` whenever the data has been replaced. */
export function onReplaced(forget: () => void): void {
  listeners.push(forget);
}

export function noteRevision(revision: bigint | number): void {
  if (known !== undefined && revision > known.revision) remember({ ...known, revision: Number(revision) });
}

/** Asks the member, and resolves once a replacement has been handled, if there was one. Rejects with an EtcdError. */
export async function checkReplacement(signal: AbortSignal): Promise<void> {
  await compare(await etcd.call(Inspect.whoAmI, {}, { signal }), signal);
}

async function compare(fresh: WhoAmIResponse, signal?: AbortSignal): Promise<void> {
  const clusterId = String(fresh.cluster_id);
  const before: History = known ?? { clusterId, marks: undefined, revision: 0 };
  // A member that has just joined has not learned the marks yet.
  const marks = fresh.marks || (before.marks ?? fresh.marks);
  const log = attempt((): FailoverLog => JSON.parse(fresh.log_summary));
  const isForked = log !== undefined && before.log !== undefined && areForked(log, before.log);
  const isOther = isForked || clusterId !== before.clusterId ||
    compareMarks(before.marks ?? marks ?? "", marks ?? "") !== "same";
  const countBefore = replacementCount.peek();
  const isReplaced = isOther || await hasGoneBack(fresh, before.revision, signal);
  if (countBefore !== replacementCount.peek()) return;
  const longest = (log?.commit ?? 0) < (known?.log?.commit ?? 0) ? known!.log : log;
  remember(
    isReplaced
      ? { clusterId, marks: fresh.marks, log, revision: 0 }
      : { clusterId, marks, log: longest, revision: known?.revision ?? 0 },
  );
  noteRevision(fresh.revision);
  if (!isReplaced) return;
  for (const forget of listeners) forget();
  replacementCount.value++;
}

/** A member with a lower revision may only lag, so a linearizable read decides. */
async function hasGoneBack(fresh: WhoAmIResponse, reached: number, signal?: AbortSignal): Promise<boolean> {
  const start = fresh.permitted?.read[0]?.start;
  if (start === undefined || fresh.revision === 0n || fresh.revision >= reached) return false;
  const { header } = await etcd.call(KV.range, { key: firstKey(start), count_only: true }, {
    signal,
  });
  return header!.revision < reached;
}

function remember(history: History): void {
  known = history;
  attempt(() => sessionStorage.setItem(STORAGE_KEY, JSON.stringify(history)));
}

// The frame refreshes `who` every few seconds, which repeats a comparison that has failed.
who.subscribe((fresh) => fresh === undefined || mustLogIn.value || compare(fresh).catch(() => {}));
