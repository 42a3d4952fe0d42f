/** Refuses a flag or a variable that concerns access, TLS, auditing or the backup, if a configuration file overrides it. */

import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { attempt } from "../../base/errors/attempt.ts";
import { SLIPS } from "../../terminal/command_line/mod.ts";
import { type Environment, neededFlagOf, variableNames } from "./environment.ts";
import { fileKey } from "./file_keys.ts";
import { defaultValue, type Flag, type FlagValue, readValue } from "./flag.ts";
import type { Settings } from "./settings.ts";
import { FLAGS } from "./table.ts";
import { SENSITIVE_FLAGS } from "./verdicts.ts";

interface Given {
  /** The flag or variable, as the operator wrote it. */
  readonly setting: string;
  readonly value: FlagValue;
}

/** Throws unless the file's `settings` have the effect of all such `flags` and variables. */
export function refuseOverridden(flags: Settings, environment: Environment, settings: Settings): void {
  const isMeant = (name: string): boolean =>
    settings.isSet(name) || flags.isSet(name) || variableNames(name).some((variable) => environment[variable]);
  for (const flag of FLAGS) {
    const { name } = flag;
    // Clients read the secret's variable too, so an operator's shell may name a personal copy.
    if (name === "secret-file" && settings.isSet(name) && !flags.isSet(name)) continue;
    const given = flags.isSet(name)
      ? { setting: `--${name}`, value: flags.value(name) }
      : variableOf(flag, environment);
    if (given === undefined || !isMeant(neededFlagOf(name) ?? name) || !isLost(flag, given.value, settings)) continue;
    const result = settings.isSet(name) ? `with the file's ${name}` : `without --${name}`;
    throw new Error(
      `${given.setting} ${SLIPS.overridden}, so the member would run ${result}: ` +
        `set ${fileKey(name)!.join(".")} in the configuration file, or remove it`,
    );
  }
}

/** Images set many variables to their defaults, and scripts use some names for values of their own. Neither counts. */
function variableOf(flag: Flag, environment: Environment): Given | undefined {
  const setting = variableNames(flag.name).find((variable) => environment[variable]);
  const value = setting && attempt(() => readValue(flag, environment[setting]!));
  if (setting === undefined || value === undefined) return undefined;
  if (isDeepStrictEqual(value, defaultValue(flag)) || environment[setting] === flag.etcdDefault) return undefined;
  return { setting, value };
}

function isLost({ name, kind }: Flag, value: FlagValue, settings: Settings): boolean {
  if (SENSITIVE_FLAGS.includes(name)) {
    return !isDeepStrictEqual(effectOf(name, value), effectOf(name, settings.value(name)));
  }
  // A listener's scheme decides whether it has TLS. With a secret, the default listeners have it too.
  if (kind !== "urls" || !name.startsWith("listen-") || settings.isSet("secret-file")) return false;
  const hasTls = (url: string): boolean => /^(?:https|unixs):/.test(url);
  const urls = value as readonly string[];
  return urls.some(hasTls) && settings.list(name).some((url) => !hasTls(url) && !urls.includes(url));
}

/** One file can be named by different paths. */
function effectOf(name: string, value: FlagValue): FlagValue {
  return name.endsWith("-file") && typeof value === "string" && value !== "" ? resolve(value) : value;
}
