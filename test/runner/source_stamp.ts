/** Records which sources `dist/keelson` was built from, so that no test runs an outdated executable. */

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const ROOT = join(import.meta.dirname, "../..");
const STAMP = join(ROOT, ".cache", "executable.stamp");

export const EXECUTABLE: string = join(ROOT, "dist", process.platform === "win32" ? "keelson.exe" : "keelson");

/** A hash of every input of the build. */
export function hashSources(): string {
  const sources = readdirSync(join(ROOT, "src"), { recursive: true, encoding: "utf8" }).map((path) => `src/${path}`);
  const hash = createHash("sha256");
  for (const path of ["build.ts", "package.json", "package-lock.json", "tsconfig.json", ...sources.sort()]) {
    if (statSync(join(ROOT, path)).isFile()) hash.update(`${path}\0`).update(readFileSync(join(ROOT, path)));
  }
  return hash.digest("hex");
}

/**
 * Writes the stamp file that records which sources the executable was built from. `sourceHash` must be taken before the
 * build, so that a file edited meanwhile makes the executable outdated.
 */
export function recordBuild(sourceHash: string): void {
  mkdirSync(dirname(STAMP), { recursive: true });
  writeFileSync(STAMP, stampOf(sourceHash));
}

export function isExecutableCurrent(): boolean {
  return existsSync(EXECUTABLE) && existsSync(STAMP) && readFileSync(STAMP, "utf8") === stampOf(hashSources());
}

/** The stamp includes the executable's size and mtime, so that it no longer matches if the file is replaced. */
function stampOf(sourceHash: string): string {
  const { size, mtimeMs } = statSync(EXECUTABLE);
  return `${sourceHash} ${size} ${mtimeMs}\n`;
}
