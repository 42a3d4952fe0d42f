/** A one-line notification that reports an action and may offer to undo it. */

import { signal } from "@preact/signals";
import { Icon } from "./icons.tsx";

interface Notice {
  readonly text: string;
  readonly undo?: { readonly of: string; readonly run: () => void };
}

/** A notice is shown this long, and longer by the time that it takes to read. */
const SHOWN_MS = 12_000, MS_PER_CHARACTER = 60;
const shown = signal<Notice | undefined>(undefined);
let timer: ReturnType<typeof setTimeout> | undefined;

export function notify(text: string, undo?: Notice["undo"]): void {
  shown.value = { text, undo };
  clearTimeout(timer);
  timer = setTimeout(() => shown.value = undefined, SHOWN_MS + MS_PER_CHARACTER * text.length);
}

export function ShownNotice() {
  const notice = shown.value;
  return (
    <div class="notice" role="status">
      {notice !== undefined && (
        <div>
          <span class="wrap">{notice.text}</span>
          {notice.undo !== undefined && (
            <button type="button" title={`Undo the change to ${notice.undo.of}`} onClick={notice.undo.run}>Undo</button>
          )}
          <button type="button" class="plain icon push" aria-label="Dismiss" onClick={() => shown.value = undefined}>
            <Icon name="close" />
          </button>
        </div>
      )}
    </div>
  );
}
