/** The executable under test. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { CACHE_ROOT, PROJECT_DIRECTORY, withLock } from "./cache.ts";
import { EXECUTABLE, hashSources, isExecutableCurrent, recordBuild } from "./source_stamp.ts";

const BUILD_TIMEOUT_MS = 900_000;

let isChecked = false;

/** The path of `dist/keelson`, which is built first unless a test has built it from these sources. */
export function builtExecutable(): string {
  if (isChecked) return EXECUTABLE;
  withLock(join(CACHE_ROOT, "executable.lock"), () => {
    if (isExecutableCurrent()) return;
    console.error("building dist/keelson...");
    const sourceHash = hashSources();
    runBuild(PROJECT_DIRECTORY);
    recordBuild(sourceHash);
  });
  isChecked = true;
  return EXECUTABLE;
}

/** Runs the build.ts of `directory`, which writes `dist/keelson` there. */
export function runBuild(directory: string, flags: readonly string[] = []): void {
  const options = { cwd: directory, encoding: "utf8", timeout: BUILD_TIMEOUT_MS } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, ["build.ts", ...flags], options);
  if (status !== 0) throw new Error(`cannot build dist/keelson in ${directory}\n${stdout}${stderr}`);
}
