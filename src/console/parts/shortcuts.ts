/** Global keyboard shortcuts. They are inactive in form fields and dialogs. */

import { signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { useLatest } from "./use_loaded.ts";

export interface Shortcut {
  /** A single key such as "/", or a sequence of two such as "g k". */
  readonly keys: string;
  readonly text: string;
  readonly run: () => void;
}

/** The maximum time between the two keys of a sequence such as "g k". */
const PAIR_MS = 1500;

/** The active shortcuts: the frame's and the open screen's. */
export const shortcuts = signal<readonly Shortcut[]>([]);

/** Registers shortcuts while the component is mounted. */
export function useShortcuts(own: readonly Shortcut[]): void {
  const latest = useLatest(own);
  // A layout effect makes the keys work as soon as the screen is visible.
  useLayoutEffect(() => {
    const added = own.map((each, index) => ({ ...each, run: () => latest.current[index].run() }));
    shortcuts.value = [...shortcuts.value, ...added];
    return () => void (shortcuts.value = shortcuts.value.filter((each) => !added.includes(each)));
  }, [own.map(({ keys }) => keys).join()]);
}

function isWriting(event: KeyboardEvent): boolean {
  const target = event.composedPath()[0] as HTMLElement;
  return target.isContentEditable || /^(?:INPUT|TEXTAREA|SELECT)$/.test(target.tagName);
}

let before = "";
let beforeMs = 0;

/** Whether the user has just pressed a key. If so, a newly opened screen takes the focus, for keyboard navigation. */
export function isUsingKeyboard(): boolean {
  return performance.now() - beforeMs < PAIR_MS;
}

document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented || isWriting(event)) return;
  if (document.querySelector("dialog[open]") !== null) return;
  const pair = performance.now() - beforeMs < PAIR_MS ? `${before} ${event.key}` : "";
  const found = shortcuts.value.find(({ keys }) => keys === pair) ??
    shortcuts.value.find(({ keys }) => keys === event.key);
  before = event.key;
  beforeMs = performance.now();
  if (found === undefined) return;
  event.preventDefault();
  found.run();
});
