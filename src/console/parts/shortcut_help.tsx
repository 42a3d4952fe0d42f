import { signal } from "@preact/signals";
import { Dialog } from "./dialog.tsx";
import { shortcuts } from "./shortcuts.ts";

export const isHelpShown = signal(false);

/** The navigation keys of lists and trees. */
const MOVING = [
  ["↑ ↓", "Next or previous row"],
  ["→ ←", "Open or close a folder"],
  ["Enter", "Open the row"],
] as const;

export function ShortcutHelp() {
  if (!isHelpShown.value) return null;
  const close = () => isHelpShown.value = false;
  return (
    <Dialog title="Keyboard shortcuts" onClose={close}>
      <dl class="shortcuts">
        {[...shortcuts.value.map(({ keys, text }) => [keys, text] as const), ...MOVING].map(([keys, text]) => (
          <div key={keys}>
            <dt>{keys.split(" ").map((key) => <kbd key={key}>{key}</kbd>)}</dt>
            <dd>{text}</dd>
          </div>
        ))}
      </dl>
      <div class="tools end">
        <button type="button" onClick={close} autofocus>Close</button>
      </div>
    </Dialog>
  );
}
