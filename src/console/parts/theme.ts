/** Toggle light or dark theme: as the system has it, until the user says otherwise. */

import { signal } from "@preact/signals";

const STORED = "keelson.theme";
const system = matchMedia("(prefers-color-scheme: dark)");

/** Undefined where the browser lets no site keep anything. */
let storage: Storage | undefined;
try {
  storage = localStorage;
} catch {
  // The theme is then forgotten with the page.
}

function isDarkNow(): boolean {
  const { theme } = document.documentElement.dataset;
  return theme === undefined ? system.matches : theme === "dark";
}

/** For drawings, whose colours do not follow by themselves. */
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
