/** Gives the commands that the web console suggests the same connection settings as `keelson console` itself. */

import { resolve } from "node:path";
import process from "node:process";
import { chosenContext, CLIENT_FLAGS, ignoredVariables, variableName } from "../../connection/mod.ts";
import { typedCommand, typedWord } from "../../io/system/mod.ts";
import type { Console, FlagValues } from "../../terminal/command_line/mod.ts";

const PATHS: readonly string[] = ["secret-file", "cacert", "cert", "key"];
const REPEATED: readonly string[] = [
  "discovery-srv",
  "endpoints",
  "discovery-srv-name",
  "user",
  "auth-jwt-token",
  "insecure-transport",
  "insecure-discovery",
  "insecure-skip-tls-verify",
  ...PATHS,
];

/**
 * Returns the program's name with its connection flags and variables, without a password or a token. Call it before the
 * environment is read into `flags`: a variable must not be printed as a flag, because a command refuses a flag whose
 * variable is also set.
 */
export function commandPrefixOf(flags: FlagValues, console: Console): string {
  const context = chosenContext(flags, console);
  const ignored = ignoredVariables(context, flags, console.environment);
  const variables: string[] = [];
  const words: string[] = context === undefined ? [] : [`--context=${typedWord(context.name)}`];
  for (const name of REPEATED) {
    const variable = variableName(CLIENT_FLAGS.find((flag) => flag.name === name)!);
    const text = ignored.includes(variable) ? undefined : console.environment[variable];
    if (flags.isSet(name)) {
      const value = shownValue(name, String(flags.value(name)), "TOKEN");
      // Use the short form -d, because --discovery-srv as the first argument would start a member.
      words.push(name === "discovery-srv" ? `-d ${value}` : `--${name}=${value}`);
    } else if (text) variables.push(`${variable}=${shownValue(name, text, variable)}`);
  }
  // Windows shells cannot set a variable for one command only, so the user's shell still has these variables.
  return [...process.platform === "win32" ? [] : variables, typedCommand(), ...words].join(" ");
}

function shownValue(name: string, text: string, tokenVariable: string): string {
  if (name === "auth-jwt-token") return `"$${tokenVariable}"`;
  if (name === "user") return typedWord(text.split(":")[0]);
  return typedWord(PATHS.includes(name) ? resolve(text) : text);
}
