/** How the commands that the page suggests reach the cluster: as `keelson console` itself does. */

import { resolve } from "node:path";
import process from "node:process";
import { CLIENT_FLAGS, variableName } from "../../connection/mod.ts";
import { typedCommand, typedWord } from "../../io/system/mod.ts";
import type { Console, FlagValues } from "../../terminal/command_line/mod.ts";

const PATHS: readonly string[] = ["secret-file", "cacert", "cert", "key"];
const REPEATED: readonly string[] = [
  ...["discovery-srv", "endpoints", "discovery-srv-name", "user", "auth-jwt-token"],
  ...["insecure-transport", "insecure-discovery", "insecure-skip-tls-verify"],
  ...PATHS,
];

/**
 * The program with its connection flags and variables, without a password or a token. Call it before the environment is read into
 * `flags`: a variable must stay one, because a command refuses a flag whose variable is also set.
 */
export function commandPrefixOf(flags: FlagValues, environment: Console["environment"]): string {
  const variables: string[] = [], words: string[] = [];
  for (const name of REPEATED) {
    const variable = variableName(CLIENT_FLAGS.find((flag) => flag.name === name)!), text = environment[variable];
    if (flags.isSet(name)) {
      const value = shownValue(name, String(flags.value(name)), "TOKEN");
      // As the first argument, --discovery-srv would start a member.
      words.push(name === "discovery-srv" ? `-d ${value}` : `--${name}=${value}`);
    } else if (text) variables.push(`${variable}=${shownValue(name, text, variable)}`);
  }
  // The shells of Windows cannot set a variable for one command, so there it is still set.
  return [...process.platform === "win32" ? [] : variables, typedCommand(), ...words].join(" ");
}

function shownValue(name: string, text: string, tokenVariable: string): string {
  if (name === "auth-jwt-token") return `"$${tokenVariable}"`;
  if (name === "user") return typedWord(text.split(":")[0]);
  return typedWord(PATHS.includes(name) ? resolve(text) : text);
}
