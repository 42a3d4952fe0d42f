/** One-line notifications that report an action, and may offer to undo it. */

import { signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { sessionUser } from "../session.ts";
import { Icon } from "./icons.tsx";

interface Notice {
  readonly text: string;
  /** Takes the place of `text` on the sign-in page, so it names nothing. */
  readonly publicText?: string;
  readonly undo?: { readonly of: string; readonly run: () => void };
}

/** A notice without Undo is shown this long, and longer by the time that it takes to read. */
const SHOWN_MS = 12_000;
const MS_PER_CHARACTER = 60;

/** The notices, oldest first: at most one with Undo, and then one without. They expire only while the frame shows them. */
export const notices = signal<readonly Notice[]>([]);

// Notices end with their user's session.
sessionUser.subscribe((user) => {
  const publicText = user === undefined ? notices.peek().at(-1)?.publicText : undefined;
  notices.value = publicText === undefined ? [] : [{ text: publicText, publicText }];
});

function remove(notice: Notice): void {
  notices.value = notices.peek().filter((other) => other !== notice);
}

/** Shows a notice. Only another notice with Undo replaces one with Undo. */
export function notify(text: string, more: Omit<Notice, "text"> = {}): void {
  const kept = notices.peek().filter(({ undo }) => undo !== undefined && more.undo === undefined);
  notices.value = [...kept, { text, ...more }];
}

/** Removes all notices. */
export function dismissNotice(): void {
  notices.value = [];
}

export function ShownNotice() {
  return (
    <div class="notice" role="status">
      {notices.value.map((notice) => <Line key={notice.undo === undefined} notice={notice} />)}
    </div>
  );
}

function Line({ notice }: { readonly notice: Notice }) {
  const { text, undo } = notice;
  const element = useRef<HTMLDivElement>(null);
  const dismiss = () => remove(notice);
  useEffect(() => {
    if (undo !== undefined) return;
    // A notice that the user points at, or that has the focus, gets another period.
    const expire = () => element.current?.matches(":hover, :focus-within") || dismiss();
    const timer = setInterval(expire, SHOWN_MS + MS_PER_CHARACTER * text.length);
    return () => clearInterval(timer);
  }, [notice]);
  return (
    <div ref={element}>
      <span class="wrap">{text}</span>
      {undo !== undefined && (
        <button type="button" title={`Undo the change to ${undo.of}`} onClick={undo.run}>Undo</button>
      )}
      <button type="button" class="plain icon push" aria-label="Dismiss" onClick={dismiss}>
        <Icon name="close" />
      </button>
    </div>
  );
}
