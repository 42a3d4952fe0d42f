import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";

export interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
  readonly isWide?: boolean;
}

/** A native modal dialog. The browser traps the focus in it, closes it on Escape, and then restores the focus. */
export function Dialog({ title, onClose, children, isWide = false }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  // A text selection that is dragged past the dialog's edge also ends in a click on the backdrop.
  const isBackdropPressed = useRef(false);
  useEffect(() => {
    const dialog = element.current!;
    dialog.showModal();
    // Navigation, such as the browser's Back button, also closes the dialog.
    addEventListener("hashchange", onClose);
    return () => {
      removeEventListener("hashchange", onClose);
      dialog.close();
    };
  }, []);
  return (
    <dialog
      ref={element}
      class={isWide ? "wide" : ""}
      aria-labelledby="dialog-title"
      onClose={onClose}
      onPointerDown={(event) => isBackdropPressed.current = event.target === element.current}
      onClick={({ target, detail }) =>
        isBackdropPressed.current && target === element.current && detail < 2 && onClose()}
    >
      <div class="sheet">
        <h2 id="dialog-title">{title}</h2>
        {children}
      </div>
    </dialog>
  );
}
