/** The text of `--version`. */

import { arch, platform } from "node:os";
import process from "node:process";
import { ETCD_VERSION, KEELSON_VERSION } from "../base/version.ts";
import { IS_AOT } from "../io/system/mod.ts";

/** Set by a build in a git checkout, for the executable and the npm package. */
declare const KEELSON_GIT_SHA: string | undefined;

/**
 * `git archive` replaces this with the commit (.gitattributes). Package managers install such archives from git hosts.
 */
const ARCHIVED_COMMIT = "$Format:%H$";

/** Whether the machine code was compiled ahead of time, or is compiled while the process runs. */
export const COMPILATION: string = IS_AOT ? "AOT" : "JIT";

/** Returns the output of `--version`. Its first line is exactly etcd's, because scripts read it. */
export function versionText(): string {
  return `etcd Version: ${ETCD_VERSION}\n` +
    `Git SHA: ${gitSha()}\n` +
    `Keelson Version: ${KEELSON_VERSION}\n` +
    `Runtime: ${runtimeName()}\n` +
    `OS/Arch: ${platform().replace("win32", "windows")}/${goArchitecture(arch())}\n` +
    `Compilation: ${COMPILATION}\n`;
}

export function gitSha(): string {
  if (typeof KEELSON_GIT_SHA === "string") return KEELSON_GIT_SHA;
  return /^[\da-f]{9}/.exec(ARCHIVED_COMMIT)?.[0] ?? "not recorded";
}

export function runtimeName(): string {
  const { bun, deno } = process.versions as Record<string, string | undefined>;
  if (bun !== undefined) return `Bun ${bun}`;
  if (deno !== undefined) return `Deno ${deno}`;
  return `Node ${process.version}`;
}

/** Architectures go by Go's names wherever etcd shows them. */
export function goArchitecture(name: string): string {
  return name === "x64" ? "amd64" : name;
}
