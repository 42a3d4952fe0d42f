/** A one-line notification that reports an action and may offer to undo it. */

import { signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { Icon } from "./icons.tsx";

interface Notice {
  readonly text: string;
  readonly undo?: { readonly of: string; readonly run: () => void };
}

/** A notice is shown this long, and longer by the time that it takes to read. */
const SHOWN_MS = 12_000;
const MS_PER_CHARACTER = 60;

/** The current notice. It expires only while the frame shows it, so its Undo outlasts the sign-in form. */
export const shownNotice = signal<Notice | undefined>(undefined);

export function notify(text: string, undo?: Notice["undo"]): void {
  shownNotice.value = { text, undo };
}

export function dismissNotice(): void {
  shownNotice.value = undefined;
}

export function ShownNotice() {
  const notice = shownNotice.value;
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (notice === undefined) return;
    // A notice that the user points at, or that has the focus, gets another period.
    const expire = () =>
      shownNotice.value === notice && !element.current!.matches(":hover, :focus-within") && dismissNotice();
    const timer = setInterval(expire, SHOWN_MS + MS_PER_CHARACTER * notice.text.length);
    return () => clearInterval(timer);
  }, [notice]);
  return (
    <div ref={element} class="notice" role="status">
      {notice !== undefined && (
        <div>
          <span class="wrap">{notice.text}</span>
          {notice.undo !== undefined && (
            <button type="button" title={`Undo the change to ${notice.undo.of}`} onClick={notice.undo.run}>Undo</button>
          )}
          <button type="button" class="plain icon push" aria-label="Dismiss" onClick={dismissNotice}>
            <Icon name="close" />
          </button>
        </div>
      )}
    </div>
  );
}
