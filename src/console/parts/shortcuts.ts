/** Keys that do something wherever the focus is, except where the user writes. */

import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { useLatest } from "./use_loaded.ts";

export interface Shortcut {
  /** "/", or "g k" for one after the other. */
  readonly keys: string;
  readonly text: string;
  readonly run: () => void;
}

/** Milliseconds between the two of "g k". */
const PAIR_MS = 1500;

/** Of the page first, then of the screen that is open. */
export const shortcuts = signal<readonly Shortcut[]>([]);

/** As long as the part is shown. */
export function useShortcuts(own: readonly Shortcut[]): void {
  const latest = useLatest(own);
  useEffect(() => {
    const added = own.map((each, index) => ({ ...each, run: () => latest.current[index].run() }));
    shortcuts.value = [...shortcuts.value, ...added];
    return () => void (shortcuts.value = shortcuts.value.filter((each) => !added.includes(each)));
  }, [own.map(({ keys }) => keys).join()]);
}

function isWriting(event: KeyboardEvent): boolean {
  const target = event.composedPath()[0] as HTMLElement;
  return target.isContentEditable || /^(?:INPUT|TEXTAREA|SELECT)$/.test(target.tagName);
}

let before = "", beforeMs = 0;

/** Whether the user has just pressed one, and so expects to confirm with keys where it leads. */
export function isByKeys(): boolean {
  return performance.now() - beforeMs < PAIR_MS;
}

document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented || isWriting(event)) return;
  if (document.querySelector("dialog[open]") !== null) return;
  const pair = performance.now() - beforeMs < PAIR_MS ? `${before} ${event.key}` : "";
  const found = shortcuts.value.find(({ keys }) => keys === pair) ??
    shortcuts.value.find(({ keys }) => keys === event.key);
  [before, beforeMs] = [event.key, performance.now()];
  if (found === undefined) return;
  event.preventDefault();
  found.run();
});
