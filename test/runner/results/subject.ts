/** Identifies what a job tests in this checkout. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { PROJECT_DIRECTORY, stampOf } from "../cache.ts";
import type { Subject } from "./runs.ts";

const HASH_LENGTH = 12;
/** Every other tracked file goes into the executable, the packages, the images or the chart. */
const NOT_SHIPPED = ["test", "docs", "*.md", ".ci", ".github"];
/** These count even if git does not track them. */
const SHIPPED = ["src", "proto", "deploy", "docs/client.md"];

export function currentSources(): string {
  const tracked = git("ls-files", "-z", "--", ...NOT_SHIPPED.map((path) => `:(exclude)${path}`));
  const shipped = git("ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", ...SHIPPED);
  const paths = [...new Set(`${tracked}\0${shipped}`.split("\0"))]
    .filter((path) => path !== "" && existsSync(join(PROJECT_DIRECTORY, path)));
  return stampOf(PROJECT_DIRECTORY, paths.sort()).slice(0, HASH_LENGTH);
}

export function currentSubject(): Subject {
  const hasChanges = git("status", "--porcelain", "--", ":(exclude).ci/results") !== "";
  return { sources: currentSources(), commit: `${git("rev-parse", "--short=9", "HEAD")}${hasChanges ? "+" : ""}` };
}

function git(...args: string[]): string {
  return execFileSync("git", args, { cwd: PROJECT_DIRECTORY, encoding: "utf8" }).trim();
}
