/** The clients that are compared. */

import { mkdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { CACHE_ROOT, installOnce, PROJECT_DIRECTORY } from "../../runner/cache.ts";
import { runSetup } from "../../runner/requirement.ts";

/** The commits of the last two releases, the older one first. */
export const RELEASES = { "0.8.0": "d1a35f74", "0.9.0": "592073c2" } as const;

export type Release = keyof typeof RELEASES;
export type Version = Release | "current";

export const RELEASE_NAMES = Object.keys(RELEASES) as Release[];

/** The directory that holds its `src`. That of a release is taken from the repository's history. */
export function checkoutOf(version: Version): string {
  if (version === "current") return PROJECT_DIRECTORY;
  const commit = RELEASES[version];
  const directory = join(CACHE_ROOT, "programs", `sources-${commit}`);
  installOnce(directory, commit, () => {
    mkdirSync(directory, { recursive: true });
    runSetup(["sh", "-c", `git archive ${commit} src | tar -x -C "$0"`, directory], PROJECT_DIRECTORY);
  });
  return realpathSync(directory);
}
