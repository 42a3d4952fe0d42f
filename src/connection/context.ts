/** Chooses the context of a command, and completes its flags from it. */

import { CONTEXT_VARIABLE } from "../base/text/context_names.ts";
import { badArguments, type Console, type FlagValues } from "../terminal/command_line/mod.ts";
import { type Context, contextNamed, readContexts } from "./context_file.ts";
import { variableName } from "./environment.ts";

export type NamedContext = Context & { readonly name: string };

/** Each of these says where the cluster is. A variable counts even if it is empty, as after a mistake in a script. */
const ADDRESS_FLAGS: readonly string[] = ["endpoints", "discovery-srv"];
const ADDRESS_VARIABLES: readonly string[] = ["ETCDCTL_ENDPOINTS", "ETCDCTL_DISCOVERY_SRV"];

/**
 * Returns the context of --context, of its variable, or else the current one. There is none for etcdctl, or if
 * endpoints are given, so that a context's credentials reach only its own endpoints. A command that `isLocal` works on
 * the member beside it, and so follows only the flag. Throws a CommandError.
 */
export function chosenContext(flags: FlagValues, console: Console, { isLocal = false } = {}): NamedContext | undefined {
  const isNamed = flags.isSet("context");
  const obstacle = console.program === "etcdctl" ? "etcdctl" : givenAddress(flags, console);
  if (isNamed && obstacle !== undefined) throw badArguments(`--context cannot be used with ${obstacle}`);
  if (!isNamed && isLocal) return undefined;
  // A flag overrides a variable, but of two variables either may be the forgotten one.
  if (ADDRESS_VARIABLES.includes(obstacle ?? "") && console.environment[CONTEXT_VARIABLE] !== undefined) {
    throw badArguments(`${CONTEXT_VARIABLE} cannot be used with ${obstacle}: unset one of them`);
  }
  if (obstacle !== undefined) return undefined;
  const contexts = readContexts(console.environment);
  const name = isNamed ? flags.string("context") : console.environment[CONTEXT_VARIABLE] ?? contexts.current;
  // An empty variable is probably a mistake in a script, which must not fall back to another cluster.
  if (name === "") throw badArguments(`${CONTEXT_VARIABLE} is empty: name a context, or unset it`);
  return name === undefined ? undefined : { name, ...contextNamed(contexts, name) };
}

function givenAddress(flags: FlagValues, { environment }: Console): string | undefined {
  const flag = ADDRESS_FLAGS.find((name) => flags.isSet(name));
  return flag === undefined ? ADDRESS_VARIABLES.find((name) => environment[name] !== undefined) : `--${flag}`;
}

/** Returns the name of a variable that keeps the current context from taking effect. */
export function overridingVariable(environment: Console["environment"]): string | undefined {
  return [...ADDRESS_VARIABLES, CONTEXT_VARIABLE].find((name) => environment[name] !== undefined);
}

/** These flags say who the client is, or whom it trusts. */
export const CREDENTIAL_FLAGS: readonly string[] = [
  "secret-file",
  "cert",
  "key",
  "cacert",
  "insecure-skip-tls-verify",
  "user",
  "password",
  "auth-jwt-token",
];

/**
 * Returns the variables that are set, but do not apply beside `context`. A credential in a variable may belong to
 * another cluster, so it is left out. The exception is the password of the context's user, which no context holds.
 */
export function ignoredVariables(
  context: NamedContext | undefined,
  flags: FlagValues,
  environment: Console["environment"],
): string[] {
  if (context === undefined) return [];
  const isOwnUser = settingOf(flags, context, "user") === context.user;
  return CREDENTIAL_FLAGS.filter((name) => name !== "password" || !isOwnUser)
    .map((name) => variableName({ name })).filter((name) => environment[name]);
}

/** Returns the variables that apply beside `context`, and warns of the others. */
export function environmentBeside(
  context: NamedContext | undefined,
  flags: FlagValues,
  console: Console,
): Console["environment"] {
  if (context === undefined) return console.environment;
  const ignored = ignoredVariables(context, flags, console.environment);
  for (const name of ignored) console.error(`Warning: ${name} is ignored with the context ${context.name}.\n`);
  return Object.fromEntries(Object.entries(console.environment).filter(([name]) => !ignored.includes(name)));
}

/**
 * Returns the value of a flag, or else the context's. A certificate and its key are replaced together, and any given
 * identity replaces the context's user.
 */
export function settingOf(flags: FlagValues, context: Context | undefined, name: keyof typeof REPLACED_BY): string {
  const isReplaced = REPLACED_BY[name].some((flag) => flags.isSet(flag));
  return isReplaced ? flags.string(name) : context?.[name] ?? "";
}

const REPLACED_BY = {
  cacert: ["cacert"],
  cert: ["cert", "key"],
  key: ["cert", "key"],
  user: ["user", "cert", "secret-file"],
} as const;
