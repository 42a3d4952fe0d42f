/** Settings from `ETCD_...` and `KEELSON_...` variables: the flag's name in capitals, dashes as underscores. */

import { CONTEXT_VARIABLE } from "../../base/text/context_names.ts";
import { invisibleCharacterIn } from "../../base/text/pasted.ts";
import { beginsNear } from "../../base/text/typo.ts";
import { namesNear } from "../../terminal/command_line/mod.ts";
import type { Flag } from "./flag.ts";
import { doubtNearMiss, mistakenNames, nearMissOf, refuseNearMiss } from "./near_miss.ts";
import { replaceRetiredFlags, RETIRED_FLAGS } from "./retired.ts";
import type { Settings } from "./settings.ts";
import { findFlag, FLAGS } from "./table.ts";
import { SECURITY_FLAGS } from "./verdicts.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

const PREFIX = "ETCD_";
const OWN_PREFIX = "KEELSON_";

/** The placeholder that is logged instead of a secret. */
export const HIDDEN = "(hidden)";

/**
 * Pairs of a pattern of Keelson's flags and the flag that they require. A matching environment variable is ignored with
 * a warning if the required flag is not set. The --join-* flags are left out so that they remain an error: with
 * KEELSON_JOIN forgotten, the member would start a cluster of its own.
 */
const NEEDS: readonly (readonly [pattern: RegExp, needed: string])[] = [
  [/^backup-/, "backup-to"],
  [/^audit-/, "audit-log"],
  [/^auth-oidc-/, "auth-oidc-issuer"],
];

/** The root password variables of Bitnami's etcd image. They have no flags; server/authentication reads them. */
const ROOT_PASSWORD_VARIABLES: readonly string[] = ["ETCD_ROOT_PASSWORD", "ETCD_ROOT_PASSWORD_FILE"];

/**
 * Matches variables that are not settings: the container image's own, and those that Kubernetes sets for a Service
 * "keelson*".
 */
const OF_THE_PLATFORM = /^KEELSON_(?:IMAGE_ARGS$|IMAGE_VOLUME$|(?:\w+_)?(?:SERVICE_(?:HOST$|PORT)|PORT(?:$|_\d+_\w)))/;

/** Keelson's own flags that also have an `ETCD_` variable, since they were released with it. Frozen. */
const RELEASED_UNDER_ETCD: ReadonlySet<string> = new Set(
  `
  quota-alarm-auto-disarm front-threads max-connections max-calls max-requests-per-second max-buffered-bytes
  max-client-connections max-client-calls max-client-requests-per-second max-client-buffered-bytes join join-as join-cacert
  join-cert join-key join-user join-password join-token client-cert-allowed-cn console auth-cert-username auth-oidc-issuer
  auth-oidc-audience auth-oidc-jwks auth-oidc-ca-file auth-oidc-username-claim auth-oidc-username-prefix
  auth-oidc-groups-claim auth-oidc-groups-prefix auth-keep-watches audit-log audit-log-rotation-config-json audit-strict
  backup-to backup-interval backup-base-interval backup-retention backup-hold-bytes backup-key-file self-repair
  scrub-interval scrub-bytes-per-second
`.trim().split(/\s+/),
);

/** Returns the flag without which this one has no effect. */
export function neededFlagOf(flagName: string): string | undefined {
  return NEEDS.find(([pattern]) => pattern.test(flagName))?.[1];
}

function suffixOf(flagName: string): string {
  return flagName.toUpperCase().replaceAll("-", "_");
}

export function variableName(flagName: string): string {
  return (findFlag(flagName)?.isOwn ? OWN_PREFIX : PREFIX) + suffixOf(flagName);
}

/** All variables of a flag, in the order of precedence. */
export function variableNames(flagName: string): string[] {
  return [variableName(flagName), ...RELEASED_UNDER_ETCD.has(flagName) ? [PREFIX + suffixOf(flagName)] : []];
}

/** The variables of a flag, and the names under which they are commonly mistaken. */
function mistakenVariables(flagName: string): string[] {
  const suffix = suffixOf(flagName);
  return variableNames(flagName).flatMap((variable) =>
    mistakenNames(flagName).map((name) => variable.slice(0, -suffix.length) + suffixOf(name))
  );
}

function allVariables(): { flag: Flag; variable: string }[] {
  return [...FLAGS, ...RETIRED_FLAGS.map(({ flag }) => flag)]
    .flatMap((flag) => variableNames(flag.name).map((variable) => ({ flag, variable })));
}

/**
 * Puts the variables' values into `settings`, where no flag did. Empty variables count as unset. Throws an Error with
 * etcd's text if a variable of etcd 3.7 has an invalid value or is also given as a flag.
 *
 * An `ETCD_` variable that etcd 3.7 ignores only draws a warning if it cannot be used: images and scripts set
 * ETCD_VERSION or ETCD_BACKUP_INTERVAL for their own purposes. The exception is a near miss of a security setting.
 */
export function readEnvironment(environment: Environment, settings: Settings): void {
  const used = new Map<Flag, string>();
  let problem: Error | undefined;

  for (const { flag, variable } of allVariables()) {
    const text = environment[variable];
    const isOfEtcd = !flag.isOwn && findFlag(flag.name) !== undefined;
    if (text === undefined) continue;
    if (!settings.isSet(flag.name)) {
      settings.verdicts.check(flag, variable, text);
      if (text === "") continue;
    }
    if (flag.name === "version") {
      settings.verdicts.log("warn", "cannot set special environment variable", { key: variable, value: text });
    } else if (settings.isSet(flag.name)) {
      if (isOfEtcd) throw new ConflictError(variable);
      ignore(settings, variable, `${used.get(flag) ?? `--${flag.name}`} is given, too`);
    } else {
      try {
        settings.set(flag, text, "environment");
        used.set(flag, variable);
      } catch (error) {
        const value = flag.isSecret ? HIDDEN : JSON.stringify(text);
        const reason = `invalid value ${value} for ${variable}: ${(error as Error).message}`;
        if (isOfEtcd || variable.startsWith(OWN_PREFIX)) problem = new Error(reason);
        else ignore(settings, variable, reason);
      }
    }
  }
  if (problem !== undefined) throw problem;

  for (const [flag, variable] of used) {
    const needed = neededFlagOf(flag.name);
    if (needed !== undefined && needed !== flag.name && !settings.isSet(needed)) {
      settings.take(flag.name);
      ignore(settings, variable, `it has no effect without --${needed}`);
      continue;
    }
    const fields = { "variable-name": variable, "variable-value": flag.isSecret ? HIDDEN : environment[variable] };
    settings.verdicts.log("info", "recognized and used environment variable", fields);
  }
  replaceRetiredFlags(settings);
  for (const mistake of settings.pastingMistakes()) settings.verdicts.logPasted(mistake);
  checkUnknown(environment, settings, true);
}

export function ignore({ verdicts }: Settings, variable: string, reason: string): void {
  verdicts.log("warn", "ignored environment variable", { "environment-variable": variable, reason });
}

/** A variable that is no setting, although its prefix resembles that of one. */
interface UnknownVariable {
  readonly name: string;
  /** The names that may have been meant, such as the one with the other prefix. */
  readonly spellings: string[];
  /** Describes an invisible character in the name. */
  readonly invisible: string | undefined;
}

function knownVariables(): string[] {
  return [...ROOT_PASSWORD_VARIABLES, ...allVariables().map(({ variable }) => variable)];
}

function* unknownVariables(environment: Environment): Generator<UnknownVariable> {
  const known = knownVariables();
  for (const [name, text] of Object.entries(environment)) {
    if (!text || known.includes(name) || name === CONTEXT_VARIABLE || OF_THE_PLATFORM.test(name)) continue;
    // Skip names whose prefix resembles neither ETCD_ nor KEELSON_. Kubernetes sets several variables for each Service,
    // and comparing each with every setting would slow the start.
    if (!beginsNear(name, PREFIX) && !beginsNear(name, OWN_PREFIX)) continue;
    const spellings = [
      name,
      name.startsWith(PREFIX) ? name.replace(PREFIX, OWN_PREFIX) : name.replace(OWN_PREFIX, PREFIX),
      name.replace(/^(KEELSON_SECRET)(?:_PATH)?$/, "$1_FILE"),
    ];
    yield { name, spellings, invisible: invisibleCharacterIn(`the name of the variable ${name}`, name) };
  }
}

/** Returns a variable that a member would refuse as a misspelling of this security flag's variable. */
export function misspelledVariable(flagName: string, environment: Environment): string | undefined {
  const meant = mistakenVariables(flagName);
  return unknownVariables(environment).find(({ spellings }) => nearMissOf(spellings, meant) !== undefined)?.name;
}

/** Unless the environment `isRead`, only unknown `KEELSON_` variables are logged, since etcd logs none then. */
export function checkUnknown(environment: Environment, settings: Settings, isRead: boolean): void {
  const known = knownVariables();
  const unprotected = [
    ...SECURITY_FLAGS.filter((name) => !settings.isSet(name)).map(variableName),
    ...ROOT_PASSWORD_VARIABLES.some((name) => environment[name]) ? [] : ROOT_PASSWORD_VARIABLES,
  ];
  for (const { name, spellings, invisible } of unknownVariables(environment)) {
    refuseNearMiss(name, spellings, unprotected, invisible);
    if (isRead) settings.verdicts.logPasted(invisible);
    doubtNearMiss(settings, name, [name], mistakenVariables);
    if (!(isRead && name.startsWith(PREFIX)) && !name.startsWith(OWN_PREFIX)) continue;
    // Kubernetes' variables for a Service "etcd*" are logged, as etcd does, but they are no misspelled settings.
    const similar = OF_THE_PLATFORM.test(name.replace(PREFIX, OWN_PREFIX)) ? [] : known.map((one) => one.toLowerCase());
    const near = spellings.find((spelling) => known.includes(spelling)) ??
      namesNear(name.toLowerCase(), similar)[0]?.toUpperCase();
    // Unlike etcd, this omits the value: it may be a password.
    const fields = { "environment-variable": name, ...near && { advice: `use ${near}` } };
    settings.verdicts.log("warn", "unrecognized environment variable", fields);
  }
}

/** A flag and a variable set the same thing. */
export class ConflictError extends Error {
  readonly variable: string;

  constructor(variable: string) {
    super(
      "conflicting environment variable is shadowed by corresponding command-line flag " +
        "(either unset environment variable or disable flag))",
    );
    this.name = "ConflictError";
    this.variable = variable;
  }
}
