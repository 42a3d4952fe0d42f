/** Judges the flags and variables that a configuration file overrides. */

import { realpathSync } from "node:fs";
import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { hostOfEndpoint, isLoopbackEndpoint, isSocketEndpoint, isWildcardHost } from "../../base/addresses.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { SLIPS } from "../../terminal/command_line/mod.ts";
import { checkUnknown, type Environment, ignore, neededFlagOf, variableName, variableNames } from "./environment.ts";
import { fileKey } from "./file_keys.ts";
import { defaultValue, type Flag, type FlagValue, readValue } from "./flag.ts";
import type { Settings } from "./settings.ts";
import { FLAGS } from "./table.ts";
import { PROTECTION_FLAGS, SENSITIVE_FLAGS } from "./verdicts.ts";

interface Given {
  /** The flag or variable, as the operator wrote it. */
  readonly setting: string;
  readonly value: FlagValue;
}

/**
 * Throws unless the file's `settings` have the effect of all `flags` and variables that concern access, TLS, auditing or
 * the backup. Also throws for a misspelled security variable. Warns of Keelson's other overridden settings.
 */
export function checkOverridden(flags: Settings, environment: Environment, settings: Settings): void {
  checkUnknown(environment, settings, false);
  const isMeant = (name: string): boolean =>
    settings.isSet(name) || flags.isSet(name) || variableNames(name).some((variable) => environment[variable]);
  for (const flag of FLAGS) {
    const { name } = flag;
    const given = flags.isSet(name)
      ? { setting: `--${name}`, value: flags.value(name) }
      : variableOf(flag, environment);
    if (given !== undefined && isMeant(neededFlagOf(name) ?? name) && isLost(flag, given, settings)) {
      const result = settings.isSet(name) ? `with the file's ${name}` : `without --${name}`;
      throw new Error(
        `${given.setting} ${SLIPS.overridden}, so the member would run ${result}: ` +
          `set ${fileKey(name)!.join(".")} in the configuration file to the same value, or remove it`,
      );
    }
    if (flag.isOwn) warnOf(name, flags, environment, settings);
  }
}

/** Logs the `KEELSON_` variable of an own flag, and doubts a flag or variable that the file does not replace. */
function warnOf(name: string, flags: Settings, environment: Environment, settings: Settings): void {
  if (environment[variableName(name)]) ignore(settings, variableName(name), "--config-file overrides it");
  if (settings.isSet(name)) return;
  // An empty protection shows that one was meant, so it is refused as it is without a file.
  const isProtection = PROTECTION_FLAGS.includes(name);
  const variable = variableNames(name).find((one) => isProtection ? one in environment : environment[one]);
  const setting = flags.isSet(name) ? `--${name}` : variable;
  if (setting === undefined) return;
  const isEmpty = flags.isSet(name) ? flags.verdicts.dropped(name) !== undefined : !environment[setting];
  settings.verdicts.doubt(name, setting, isProtection && isEmpty ? "empty" : "overridden");
}

/** Images set many variables to their defaults, and scripts use some names for values of their own. Neither counts. */
function variableOf(flag: Flag, environment: Environment): Given | undefined {
  const setting = variableNames(flag.name).find((variable) => environment[variable]);
  if (setting === undefined) return undefined;
  const value = attempt(() => readValue(flag, environment[setting]!));
  if (value === undefined) {
    const isForeign = flag.isOwn && setting !== variableName(flag.name);
    return isForeign || !SENSITIVE_FLAGS.includes(flag.name) ? undefined : { setting, value: environment[setting]! };
  }
  if (isDeepStrictEqual(value, defaultValue(flag)) || environment[setting] === flag.etcdDefault) return undefined;
  return { setting, value };
}

function isLost({ name, kind }: Flag, { setting, value }: Given, settings: Settings): boolean {
  // Clients read the secret's variable too, so an operator's shell may name a personal copy.
  if (name === "secret-file" && settings.isSet(name) && setting !== `--${name}`) return false;
  if (SENSITIVE_FLAGS.includes(name)) {
    return !isDeepStrictEqual(effectOf(name, value), effectOf(name, settings.value(name)));
  }
  if (kind !== "urls" || !name.startsWith("listen-")) return false;
  const urls = value as readonly string[];
  // Packages set the variables of listeners to loopback addresses, so only a flag counts as a restriction.
  const isUncovered = (listener: string): boolean => !urls.some((url) => covers(url, listener));
  if (setting === `--${name}` && urls.length > 0 && listenersOf(name, settings).some(isUncovered)) return true;
  // A listener's scheme decides whether it has TLS. With a secret, the default listeners have it too.
  if (settings.isSet("secret-file")) return false;
  const hasTls = (url: string): boolean => /^(?:https|unixs):/.test(url);
  return urls.some(hasTls) && settings.list(name).some((url) => !hasTls(url) && !urls.includes(url));
}

/** Returns the URLs on which the file makes the member listen. etcd's defaults on localhost do not count. */
function listenersOf(name: string, settings: Settings): readonly string[] {
  if (settings.isSet(name)) return settings.list(name);
  // `--cluster-peers` chooses an address later, which may be any.
  const isChosen = settings.isSet("cluster-peers") && ["listen-client-urls", "listen-peer-urls"].includes(name);
  return isChosen ? ["http://0.0.0.0"] : [];
}

/** Whether `url` allows the address of `listener`. Ports do not count, since an image's flag cannot know the file's. */
function covers(url: string, listener: string): boolean {
  if (isSocketEndpoint(url)) return isSocketEndpoint(listener);
  const host = hostOfEndpoint(url);
  if (host === "" || isWildcardHost(host)) return true;
  return isLoopbackEndpoint(listener) ? isLoopbackEndpoint(url) : host === hostOfEndpoint(listener);
}

/** One file can have several paths, and the order of a list has no effect. */
function effectOf(name: string, value: FlagValue): unknown {
  if (Array.isArray(value)) return new Set(value);
  if (!/-(?:file|cert|key|cacert)$/.test(name) || typeof value !== "string" || value === "") return value;
  return attempt(() => realpathSync(value)) ?? resolve(value);
}
