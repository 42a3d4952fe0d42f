/** The light or dark theme. It follows the system's setting until the user toggles it. */

import { signal } from "@preact/signals";
import { attempt } from "../../base/errors/attempt.ts";

const STORED = "keelson.theme";
const system = matchMedia("(prefers-color-scheme: dark)");

/** Undefined if the browser blocks local storage. */
// Without storage, the chosen theme lasts only until the page is reloaded.
const storage: Storage | undefined = attempt(() => localStorage);

function isDarkNow(): boolean {
  const { theme } = document.documentElement.dataset;
  return theme === undefined ? system.matches : theme === "dark";
}

/** Charts watch this to redraw, because a canvas does not follow CSS colours. */
export const isDark = signal(isDarkNow());

function show(theme: string | null): void {
  if (theme !== null) document.documentElement.dataset["theme"] = theme;
  isDark.value = isDarkNow();
}

export function applyTheme(): void {
  show(storage?.getItem(STORED) ?? null);
  system.addEventListener("change", () => isDark.value = isDarkNow());
}

export function switchTheme(): void {
  const theme = isDarkNow() ? "light" : "dark";
  storage?.setItem(STORED, theme);
  show(theme);
}
