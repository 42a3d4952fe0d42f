/** Settings from `ETCD_...` and `KEELSON_...` variables: the flag's name in capitals, dashes as underscores. */

import type { Flag } from "./flag.ts";
import type { Note } from "./note.ts";
import { replaceRetiredFlags, RETIRED_FLAGS } from "./retired.ts";
import type { Settings } from "./settings.ts";
import { findFlag, FLAGS } from "./table.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

const PREFIX = "ETCD_";
const OWN_PREFIX = "KEELSON_";

/** In the log, in the place of a secret. */
export const HIDDEN = "(hidden)";

/**
 * Own flags that are an error without another one. Those of --join stay an error as variables too: with ETCD_JOIN
 * forgotten, the member would start a cluster of its own.
 */
const NEEDS: readonly (readonly [pattern: RegExp, needed: string])[] = [
  [/^backup-/, "backup-to"],
  [/^audit-/, "audit-log"],
  [/^auth-oidc-/, "auth-oidc-issuer"],
];

/** Variables of Bitnami's image that are no flags; server/authentication reads them. */
const ROOT_PASSWORD_VARIABLES: readonly string[] = ["ETCD_ROOT_PASSWORD", "ETCD_ROOT_PASSWORD_FILE"];

/** Own flags that were released with an `ETCD_` variable. Frozen. */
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

export function variableName(flagName: string): string {
  return (findFlag(flagName)?.isOwn && !RELEASED_UNDER_ETCD.has(flagName) ? OWN_PREFIX : PREFIX) +
    flagName.toUpperCase().replaceAll("-", "_");
}

/**
 * Puts the variables' values into `settings`, where no flag did. Empty variables count as unset. Throws an Error with
 * etcd's text if a variable of etcd 3.7 has an invalid value or is also given as a flag.
 *
 * A variable that etcd 3.7 ignores never prevents a start: images and scripts set ETCD_VERSION or ETCD_BACKUP_INTERVAL for
 * their own use. If it cannot be used, it draws a warning.
 */
export function readEnvironment(environment: Environment, settings: Settings): Note[] {
  const notes: Note[] = [];
  const known = new Set<string>(ROOT_PASSWORD_VARIABLES);
  const used: Flag[] = [];
  let problem: Error | undefined;
  const ignore = (flag: Flag, reason: string): void => {
    const fields = { "environment-variable": variableName(flag.name), reason };
    notes.push({ level: "warn", message: "ignored environment variable", fields });
  };

  for (const flag of [...FLAGS, ...RETIRED_FLAGS.map(({ flag }) => flag)]) {
    const variable = variableName(flag.name);
    const text = environment[variable];
    const isOfEtcd = !flag.isOwn && findFlag(flag.name) !== undefined;
    if (text === undefined || (text === "" && !settings.isSet(flag.name))) continue;
    known.add(variable);
    if (flag.name === "version") {
      const fields = { key: variable, value: text };
      notes.push({ level: "warn", message: "cannot set special environment variable", fields });
    } else if (settings.isSet(flag.name)) {
      if (isOfEtcd) throw new ConflictError(variable);
      ignore(flag, `--${flag.name} is given, too`);
    } else {
      try {
        settings.set(flag, text, "environment");
        used.push(flag);
      } catch (error) {
        const reason = `invalid value ${JSON.stringify(text)} for ${variable}: ${(error as Error).message}`;
        if (isOfEtcd || variable.startsWith(OWN_PREFIX)) problem = new Error(reason);
        else ignore(flag, reason);
      }
    }
  }
  if (problem !== undefined) throw problem;

  for (const flag of used) {
    const needed = NEEDS.find(([pattern]) => pattern.test(flag.name))?.[1];
    if (needed !== undefined && needed !== flag.name && !settings.isSet(needed)) {
      settings.take(flag.name);
      ignore(flag, `it has no effect without --${needed}`);
      continue;
    }
    const variable = variableName(flag.name);
    notes.push({
      level: "info",
      message: "recognized and used environment variable",
      fields: { "variable-name": variable, "variable-value": flag.isSecret ? HIDDEN : environment[variable] },
    });
  }
  for (const name of Object.keys(environment)) {
    if (known.has(name) || !name.startsWith(PREFIX)) continue;
    const ownName = OWN_PREFIX + name.slice(PREFIX.length);
    const advice = FLAGS.some((flag) => variableName(flag.name) === ownName) ? { advice: `use ${ownName}` } : {};
    // Its value is left out, unlike in etcd's log: it may well be a password.
    notes.push({
      level: "warn",
      message: "unrecognized environment variable",
      fields: { "environment-variable": name, ...advice },
    });
  }
  return [...notes, ...replaceRetiredFlags(settings)];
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
