/** Chooses the context of a command, and completes its flags from it. */

import { CONTEXT_VARIABLE } from "../base/text/context_names.ts";
import { badArguments, type Console, type FlagValues } from "../terminal/command_line/mod.ts";
import { type Context, contextNamed, readContexts } from "./context_file.ts";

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
  if (!isNamed && (isLocal || obstacle !== undefined)) return undefined;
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

/**
 * Returns the value of a flag, or else the context's. Call it after the variables are read. A certificate and its key
 * are replaced together, and any given identity replaces the context's user.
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
