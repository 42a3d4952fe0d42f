/**
 * Unsaved edits. They outlive their editor, so that a click, a deleted key or an expired session loses nothing. Except
 * for drafts of secret values, they also survive a reload, in the tab's session storage. While there are drafts, the
 * browser asks for confirmation before it leaves the page.
 */

import { computed, signal } from "@preact/signals";
import { attempt } from "../base/errors/attempt.ts";
import { onReplaced } from "./replacement.ts";
import { who } from "./session.ts";
import { type Format, isSecretKey } from "../client/inspect/mod.ts";

export interface Draft {
  /** The key that is being edited, in its text form (`shownKey`). */
  readonly name: string;
  readonly text: string;
  readonly format: Format;
  /** The TTL of a new key, as the user typed it. */
  readonly ttl?: string;
  /** The value that is edited, and its mod revision in decimal. Undefined for a new key. */
  readonly base?: { readonly text: string; readonly revision: string; readonly hasLease?: boolean };
}

interface Kept extends Draft {
  readonly user: string;
}

/** The revision of a base that was read before the data was replaced. No key has it, so a save meets a conflict. */
export const REPLACED_REVISION = -1n;

const STORAGE_KEY = "keelson.drafts";

const kept = signal<readonly Kept[]>(attempt(() => JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? "[]")) ?? []);

/** The drafts that the storage has refused. */
const unstored = signal<readonly Kept[]>([]);

addEventListener("beforeunload", (event) => kept.value.length > 0 && event.preventDefault());

onReplaced(() =>
  store(
    kept.peek().map(({ base, ...rest }) => ({ ...rest, base: base && { ...base, revision: `${REPLACED_REVISION}` } })),
  )
);

/** The drafts of the user who is signed in. */
export const drafts = computed(() => kept.value.filter(({ user }) => user === who.value?.user));

/** Returns the draft of the key `name`. Without a name, returns the draft of a new key; there is at most one. */
export function findDraft(name?: string): Draft | undefined {
  return drafts.peek().find((draft) => name === (draft.base && draft.name));
}

/** Stores an unsaved edit, replacing any earlier draft of the same key. */
export function keepDraft(draft: Draft): void {
  const previous = findDraft(draft.base && draft.name);
  store([...kept.peek().filter((other) => other !== previous), { ...draft, user: who.peek()!.user }]);
}

export function dropDraft(draft: Draft | undefined): void {
  if (draft !== undefined) store(kept.peek().filter((other) => other !== draft));
}

/** Whether a draft would be lost in a reload, because the storage is full or disabled. `name` is as for `findDraft`. */
export function isTooLargeToStore(name?: string): boolean {
  return unstored.value.some((draft) => draft === findDraft(name));
}

/** Stores as many drafts as fit, the smallest first. The beforeunload prompt still protects the others. */
function store(all: readonly Kept[]): void {
  kept.value = all;
  const sizeOf = ({ text, base }: Draft) => text.length + (base?.text.length ?? 0);
  const fitting = all.filter(({ name }) => !isSecretKey(name)).sort((a, b) => sizeOf(a) - sizeOf(b));
  const left: Kept[] = [];
  // Remove the old drafts first, so that a reload cannot restore them if the new ones do not fit.
  attempt(() => sessionStorage.removeItem(STORAGE_KEY));
  while (fitting.length > 0) {
    try {
      sessionStorage.setItem(STORAGE_KEY, JSON.stringify(fitting));
      break;
    } catch {
      left.push(fitting.pop()!);
    }
  }
  if (left.length + unstored.peek().length > 0) unstored.value = left;
}
