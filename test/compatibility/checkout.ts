/** The files of the last release, which come from the repository's history without a build. */

import { mkdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { LAST_RELEASE } from "../runner/last_release.ts";
import { CACHE_ROOT, installOnce, PROJECT_DIRECTORY } from "../runner/cache.ts";
import { runSetup } from "../runner/requirement.ts";

export const VERSIONS = ["current", "released"] as const;
export type Version = typeof VERSIONS[number];

/** Returns the directory that holds the files of a version. */
export function checkoutOf(version: Version): string {
  if (version === "current") return PROJECT_DIRECTORY;
  const directory = join(CACHE_ROOT, "programs", `sources-${LAST_RELEASE}`);
  installOnce(directory, LAST_RELEASE, () => {
    mkdirSync(directory, { recursive: true });
    const script = `git archive ${LAST_RELEASE} README.md deploy docs proto src | tar -x -C "$0"`;
    runSetup(["sh", "-c", script, directory], PROJECT_DIRECTORY);
  });
  return realpathSync(directory);
}
