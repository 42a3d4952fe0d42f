/**
 * Recognizes a start through the dynamic loader, as in `ld.so --library-path DIR keelson ARGS`. The kernel then knows
 * only the loader, so `process.execPath` names that instead of this executable.
 *
 * It is a module of its own, because every command loads it before a possible restart.
 */

import { readFileSync, realpathSync } from "node:fs";
import process from "node:process";
import { attempt } from "../../../base/errors/attempt.ts";

export interface LoaderStart {
  /** The words before this program's arguments: the loader, its options, and the executable. */
  readonly words: readonly string[];
  /** The real path of the executable. */
  readonly executable: string;
}

let found: { readonly start: LoaderStart | undefined } | undefined;

/** Returns undefined if the executable was started directly, and in a run from the sources. */
export function loaderStart(): LoaderStart | undefined {
  // The result is kept, because the executable's path may be relative, or a link that an upgrade changes.
  found ??= { start: globalThis.Bun?.isStandaloneExecutable ? attempt(readStart) : undefined };
  return found.start;
}

function readStart(): LoaderStart | undefined {
  const line = readFileSync("/proc/self/cmdline", "utf8").split("\0").slice(0, -1);
  const words = line.slice(0, line.length - process.argv.slice(2).length);
  if (words.length < 2) return undefined;
  const executable = realpathSync(words.at(-1)!);
  // An emulator may add words of its own too, but it reports the right executable.
  return executable === process.execPath ? undefined : { words, executable };
}
