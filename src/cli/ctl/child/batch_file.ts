/** A batch file, such as `npm.cmd`, is not a program: cmd.exe runs it, and parses its arguments by rules of its own. */

import { type ChildProcess, spawn, type SpawnOptions } from "node:child_process";
import { existsSync } from "node:fs";
import { resolve } from "node:path";

/** Like `spawn`, but on Windows it also starts batch files. Throws for arguments that cannot be passed. */
export function spawnProgram(program: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  if (process.platform !== "win32") return spawn(program, args, options);
  const file = resolve(globalThis.Bun?.which(program) ?? program);
  if (!/\.(bat|cmd)$/i.test(file)) return spawn(program, args, options);
  if (!existsSync(file)) throw Object.assign(new Error("no such file"), { code: "ENOENT" });
  // The command line is passed in a variable, because cmd.exe expands `%` even inside quotes. It expands a line only
  // once, so a `%` in the variable's value stays as it is.
  return spawn(process.env.ComSpec ?? "cmd.exe", ["/d", "/v:off", "/s", "/c", '"%KEELSON_BATCH_LINE%"'], {
    ...options,
    env: { ...options.env ?? process.env, KEELSON_BATCH_LINE: batchLine([file, ...args]) },
    windowsVerbatimArguments: true,
  });
}

/**
 * Joins words into a command line for cmd.exe. Plain words get no quotes, since the batch file's `%1` would include
 * them. Backslashes before a quote are doubled, for a program to which the batch file passes its arguments with `%*`.
 */
export function batchLine(words: readonly string[]): string {
  return words.map((word) => {
    if (/[\r\n]/.test(word)) throw new Error("an argument of a batch file cannot contain a line break");
    if (/^[\w./\\:@+-]+$/.test(word)) return word;
    return `"${word.replace(/(?<!\\)\\+(?="|$)/g, "$&$&").replaceAll('"', '""')}"`;
  }).join(" ");
}
