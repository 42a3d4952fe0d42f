import { CONTEXT_VARIABLE } from "../base/text/context_names.ts";
import { isNearMiss } from "../base/text/typo.ts";
import {
  badArguments,
  type Console,
  DURATION_FORM,
  failed,
  type Flag,
  FlagError,
  type FlagValues,
  readFlagValue,
} from "../terminal/command_line/mod.ts";
import { CLIENT_FLAGS } from "./client_flags.ts";

const PREFIX = "ETCDCTL_";
export const SECRET_VARIABLE = "KEELSON_SECRET_FILE";

/** These variables are not flags. The `watch` command reads them itself. */
const OF_WATCH: ReadonlySet<string> = new Set(["ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"]);

/**
 * Returns the environment variable of a client flag, such as ETCDCTL_DIAL_TIMEOUT for --dial-timeout. --secret-file
 * uses the same variable as the server's flag.
 */
export function variableName(flag: Pick<Flag, "name">): string {
  if (flag.name === "secret-file") return SECRET_VARIABLE;
  if (flag.name === "context") return CONTEXT_VARIABLE;
  return PREFIX + flag.name.toUpperCase().replaceAll("-", "_");
}

/** Returns the environment variables whose names look like a typo of SECRET_VARIABLE. A member would refuse them. */
export function misspelledSecretVariables(environment: Console["environment"]): string[] {
  return Object.keys(environment).filter((name) => {
    const spelling = name.replace(/^KEELSON_SECRET(?:_PATH)?$/, SECRET_VARIABLE).replace(/^[\W_]*etcd/i, "KEELSON");
    return isNearMiss(spelling, SECRET_VARIABLE) && name !== SECRET_VARIABLE && Boolean(environment[name]);
  });
}

/**
 * Reads the flags that the command line does not set from ETCDCTL_ variables. As in etcdctl, setting both a flag and
 * its variable is an error, an invalid boolean is false, and an invalid number or duration is ignored. Unlike
 * etcdctl, it never logs a value, which may be a password under the wrong name. Throws a CommandError.
 */
export async function readEnvironment(
  flags: FlagValues,
  environment: Console["environment"],
  console: Console,
): Promise<void> {
  for (const name in environment) {
    const meant = name.replace(/^KEELSON_/, PREFIX);
    if (meant !== name && CLIENT_FLAGS.some((flag) => variableName(flag) === meant)) {
      (await console.log()).warn("unrecognized environment variable", {
        "environment-variable": name,
        advice: `use ${meant}`,
      });
    }
    if (!name.startsWith(PREFIX) || OF_WATCH.has(name)) continue;
    const text = environment[name];
    if (text === undefined) continue;
    const flag = CLIENT_FLAGS.find((flag) => variableName(flag) === name);
    if (flag === undefined || text === "") {
      (await console.log()).warn("unrecognized environment variable", { "environment-variable": name });
      continue;
    }
    if (flags.isSet(flag.name)) {
      (await console.log()).fatal(
        "conflicting environment variable is shadowed by corresponding command-line flag " +
          "(either unset environment variable or disable flag))",
        { "environment-variable": name },
      );
      throw failed(`both --${flag.name} and ${name} are given`);
    }
    try {
      flags.set(flag, readFlagValue(flag, text));
    } catch (error) {
      if (!(error instanceof FlagError)) throw error;
      // An invalid name or path is an error. If it were ignored, the command could connect with other credentials, or
      // to another cluster.
      if (flag.kind === "string" || flag.kind === "strings") {
        throw badArguments(`invalid value for ${name}: ${error.message}`);
      }
      // An invalid boolean counts as false. With the flag's default instead, ETCDCTL_INSECURE_TRANSPORT=no would
      // connect without TLS.
      if (flag.kind === "bool") flags.set(flag, false);
      (await console.log()).warn("invalid environment variable", {
        "environment-variable": name,
        expected: flag.kind === "bool" ? "true or false" : flag.kind === "duration" ? DURATION_FORM : "an integer",
        using: flag.kind === "bool" ? "false" : "the default",
      });
    }
  }
}
