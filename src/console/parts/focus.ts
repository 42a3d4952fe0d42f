/**
 * Pass this as `ref` to focus an element when it mounts. `autofocus` works only once per page, and in dialogs. An
 * inline function would not do, because it would take the focus again on every render.
 */
export function takeFocus(element: HTMLElement | null): void {
  element?.focus();
}
