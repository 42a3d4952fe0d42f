import { execFileSync } from "node:child_process";
import type { Page } from "playwright-core";
import { builtExecutable } from "../../runner/mod.ts";
import { check } from "./trial.ts";

/** Runs the Overview's "As command" in a shell, as it is shown. */
export async function runShownCommands(page: Page): Promise<void> {
  await page.getByRole("button", { name: "As command" }).click();
  const shown = await page.getByRole("dialog").locator("pre").first().innerText();
  const script = `keelson() { "$0" "$@"; }\n${shown}`;
  const output = execFileSync("sh", ["-ec", script, builtExecutable()], { encoding: "utf8", stdio: "pipe" });
  check(output.includes("IS LEADER"), `${shown} prints no status`);
  await page.getByRole("button", { name: "Close", exact: true }).click();
}
