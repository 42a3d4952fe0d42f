/** How the commands that the page suggests reach the cluster: as `keelson console` itself does. */

import { resolve } from "node:path";
import { typedCommand, typedWord } from "../../io/system/mod.ts";
import type { FlagValues } from "../../terminal/command_line/mod.ts";

/**
 * The program and its connection flags, without a password or a token. Call it before the environment is read into `flags`:
 * a command refuses a flag whose variable is also set.
 */
export function commandPrefixOf(flags: FlagValues): string {
  const given = (names: readonly string[], valueOf: (name: string) => string): string[] =>
    names.filter((name) => flags.isSet(name)).map((name) => `--${name}=${valueOf(name)}`);
  const text = (name: string): string => typedWord(String(flags.value(name)));
  return [
    typedCommand(),
    // As the first argument, --discovery-srv would start a member.
    ...flags.isSet("discovery-srv") ? ["-d", text("discovery-srv")] : [],
    ...given(["endpoints", "discovery-srv-name"], text),
    ...given(["insecure-transport", "insecure-discovery", "insecure-skip-tls-verify"], text),
    ...given(["secret-file", "cacert", "cert", "key"], (name) => typedWord(resolve(flags.string(name)))),
    ...given(["user"], (name) => typedWord(flags.string(name).split(":")[0])),
    ...given(["auth-jwt-token"], () => '"$TOKEN"'),
  ].join(" ");
}
