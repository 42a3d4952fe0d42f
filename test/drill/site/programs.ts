/** The programs that a member may run, and what a pod must mount to run them. */
import { existsSync, mkdirSync, realpathSync, rmSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { programPath } from "../../interop/tools.ts";
import type { Mount } from "../../robustness/pods/pod.ts";
import { installOnce } from "../../runner/cache.ts";
import { LAST_RELEASE } from "../../runner/last_release.ts";
import { CACHE_ROOT, PROJECT_DIRECTORY, runSetup } from "../../runner/mod.ts";

const BUN = `node_modules/@oven/bun-linux-${process.arch.replace("arm64", "aarch64")}/bin/bun`;

export type Program = "keelson" | "etcd" | "keelson-last-release";

/** The last release is built from the repository's history when it is first needed. */
export function commandOf(program: Program, subject: readonly string[]): readonly string[] {
  if (program === "keelson") return subject;
  if (program === "etcd") return [realpathSync(programPath("server"))];
  return [join(builtCheckoutOf(LAST_RELEASE), "dist", "keelson")];
}

/** The directory with the files of a commit, and its executable in dist. */
export function builtCheckoutOf(commit: string): string {
  const directory = join(CACHE_ROOT, "programs", `keelson-${commit}`);
  installOnce(directory, commit, () => {
    mkdirSync(directory, { recursive: true });
    runSetup(["sh", "-c", `git archive ${commit} | tar -x -C "$0"`, directory], PROJECT_DIRECTORY);
    // The commit's own lock file gives it the libraries and the Bun with which it was released.
    runSetup(["npm", "ci", "--omit=dev", "--ignore-scripts", "--no-audit"], directory);
    runSetup([join(directory, BUN), "build.ts"], directory);
    rmSync(join(directory, "node_modules"), { recursive: true });
  });
  return realpathSync(directory);
}

/** A pod sees the project's directory anyway. */
export function mountsOf(command: readonly string[]): Mount[] {
  return command.filter((word) => isAbsolute(word) && !word.startsWith(PROJECT_DIRECTORY) && existsSync(word))
    .map((path) => ({ source: path, target: path, isReadOnly: true }));
}
