/** A one-line notification that reports an action and may offer to undo it. */

import { signal } from "@preact/signals";
import { explain } from "../session.ts";
import { Icon } from "./icons.tsx";

interface Notice {
  readonly text: string;
  readonly undo?: () => Promise<unknown>;
  /** The key or keys that `undo` changes. The notice names them, because it outlives the screen that shows them. */
  readonly keys?: string;
}

const SHOWN_MS = 12_000;
const shown = signal<Notice | undefined>(undefined);
let timer: ReturnType<typeof setTimeout> | undefined;

export function notify(text: string, ...[undo, keys]: [] | [undo: () => Promise<unknown>, keys: string]): void {
  shown.value = { text, undo, keys };
  clearTimeout(timer);
  timer = setTimeout(() => shown.value = undefined, SHOWN_MS);
}

export function ShownNotice() {
  const notice = shown.value;
  const undo = () => {
    const { keys } = notice!;
    const done = notice!.undo!();
    notify(`Undoing the change to ${keys}`);
    done.then(() => notify(`Undid the change to ${keys}`), (error) => notify(`${keys}: ${explain(error)}`));
  };
  return (
    <div class="notice" role="status">
      {notice !== undefined && (
        <div>
          <span class="wrap">{notice.text}</span>
          {notice.undo !== undefined && (
            <button type="button" title={`Undo the change to ${notice.keys}`} onClick={undo}>Undo</button>
          )}
          <button type="button" class="plain icon push" aria-label="Dismiss" onClick={() => shown.value = undefined}>
            <Icon name="close" />
          </button>
        </div>
      )}
    </div>
  );
}
