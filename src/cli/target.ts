/**
 * The check of the target of Keelson's own commands that grant, delete or overwrite. A doubt stops the command before
 * it changes anything, unless --force is set. `PrefixCheck` has the rules for a prefix, since the console applies
 * them too.
 */

import { keyBytes } from "../base/text/key_text.ts";
import { badArguments, CommandError, failed, type FlagValues, type Invocation } from "../terminal/command_line/mod.ts";

/**
 * Decodes the escapes in a name or prefix. Throws a CommandError if it was not valid UTF-8: the runtime has replaced
 * the invalid bytes, so it would silently select other keys.
 */
export function readBytes(text: string): Uint8Array {
  if (text.includes("\ufffd")) throw badArguments("an argument is not valid UTF-8: write such bytes as \\xNN");
  return keyBytes(text);
}

/** Reads --prefix. Throws a CommandError with `advice` if there is none, so it never selects all keys. */
export function readPrefix(flags: FlagValues, advice: string): Uint8Array {
  const prefix = readBytes(flags.string("prefix"));
  if (prefix.length > 0) return prefix;
  throw badArguments(`--prefix is missing\n${advice}`);
}

/** Throws a CommandError if there is a doubt and --force is not set. Pass all doubts at once, since it waives all. */
export function refuseDoubt({ flags }: Pick<Invocation, "flags">, ...found: (string | undefined)[]): void {
  const doubts = found.filter((doubt) => doubt !== undefined);
  if (doubts.length > 0 && !flags.boolean("force")) throw refusal(doubts);
}

/** The error for `doubts`, and for the `obstacles` that the server has found in a plan. */
export function refusal(doubts: readonly string[], obstacles: readonly string[] = []): CommandError {
  const reason = obstacles.length > 0 ? "the server has found an obstacle" : "the arguments are probably a mistake";
  const lines = [
    ...obstacles,
    ...obstacles.length > 0 ? ["--skip-checks begins anyway; a refused write then stops the command halfway."] : [],
    ...doubts,
    ...doubts.length > 0 ? ["If that is intended, add --force."] : [],
  ];
  return failed(`nothing was changed: ${reason}\n${lines.join("\n")}`);
}
