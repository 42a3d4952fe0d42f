/** Reads the flags that the commands share, and writes command lines for the user to run next. */

import { keyText, shellWord } from "../../base/text/key_text.ts";
import type { LeasePolicy } from "../../client/rollback/mod.ts";
import { CLIENT_FLAGS, CREDENTIAL_FLAGS } from "../../connection/mod.ts";
import { badArguments, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { readRevision } from "../moment.ts";
import { readPrefix } from "../target.ts";

const SECRET_FLAGS = ["password", "auth-jwt-token"];

/**
 * Returns the selected prefix, which is empty for `--all`. An empty `--prefix` is refused, since it is probably an
 * unset shell variable and not a request for all keys.
 */
export function readSelection(flags: FlagValues): Uint8Array {
  if (!flags.boolean("all")) return readPrefix(flags, "Select keys with --prefix, or all of them with --all.");
  if (flags.isSet("prefix")) throw badArguments("--prefix and --all are mutually exclusive");
  return new Uint8Array(0);
}

export interface WriteOptions {
  readonly leases: LeasePolicy;
  readonly baseRevision: number | undefined;
}

export function readWriteOptions(flags: FlagValues): WriteOptions {
  readChoice(flags, "write-out", ["simple", "json"]);
  const live = readChoice(flags, "live-leases", ["skip", "attach", "detach"]);
  const expired = readChoice(flags, "expired-leases", ["skip", "detach"]);
  const held = readChoice(flags, "held-keys", ["skip", "remove"]);
  return { leases: { held, live, expired }, baseRevision: readRevision(flags, "base-revision") };
}

function readChoice<const Choice extends string>(flags: FlagValues, name: string, choices: readonly Choice[]): Choice {
  const text = flags.string(name);
  const choice = choices.find((one) => one === text);
  if (choice !== undefined) return choice;
  throw badArguments(
    `--${name} takes ${choices.slice(0, -1).join(", ")} or ${choices.at(-1)}, not ${JSON.stringify(text)}`,
  );
}

export function prefixWords(prefix: Uint8Array): string[] {
  return prefix.length === 0 ? ["--all"] : ["--prefix", keyText(prefix).replaceAll("\ufffd", "\\xef\\xbf\\xbd")];
}

export function prefixName(prefix: Uint8Array): string {
  return prefix.length === 0 ? "all keys" : keyText(prefix);
}

/**
 * Builds a `keelson` command line for a POSIX shell from `words` and this invocation's connection flags, so that it
 * reaches the same cluster as the same user. Secrets are left out.
 */
export function commandLine({ flags, console }: Invocation, words: readonly string[]): string {
  const connection = CLIENT_FLAGS.flatMap(({ name, kind }) => {
    // Omit flags that come from the environment, because a command refuses a flag whose variable is also set.
    const isVariableIgnored = flags.isSet("context") && CREDENTIAL_FLAGS.includes(name);
    const isVariable = !isVariableIgnored &&
      Boolean(console.environment[`ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}`]);
    if (!flags.isSet(name) || isVariable || SECRET_FLAGS.includes(name) || name === "write-out") return [];
    if (kind === "bool") return [`--${name}=${flags.boolean(name)}`];
    if (kind === "duration") return [`--${name}`, `${flags.duration(name)}ms`];
    if (kind === "strings") return [`--${name}`, flags.strings(name).join(",")];
    if (kind !== "string") return [`--${name}`, String(flags.integer(name))];
    return [
      `--${name}`,
      name === "user" && !flags.isSet("password") ? flags.string(name).split(":")[0] : flags.string(name),
    ];
  });
  return ["keelson", ...words, ...connection].map(shellWord).join(" ");
}
