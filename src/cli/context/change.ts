/** Implements `context add`, `use` and `delete`. */

import { accessSync, constants, existsSync, mkdirSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { contextsPath } from "../../base/text/context_names.ts";
import { targetOf } from "../../client/grpc/mod.ts";
import { backupUrl } from "../../config/mod.ts";
import {
  CLIENT_FLAGS,
  type Context,
  CONTEXT_FILES,
  CONTEXT_SETTINGS,
  contextNamed,
  type Contexts,
  contextsText,
  overridingVariable,
  readContexts,
} from "../../connection/mod.ts";
import {
  badArguments,
  ExitCode,
  failed,
  type FlagValues,
  type Invocation,
  readInput,
  readList,
} from "../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../terminal/output/mod.ts";
import { secretPathProblem } from "../../transport/tls/mod.ts";
import { replaceAll } from "../output_files.ts";
import { isJson } from "../overview/mod.ts";

const NAME = /^\w[\w.@-]*$/;

export async function addContext(invocation: Invocation): Promise<void> {
  const { arguments: [name], flags, console } = invocation;
  if (!NAME.test(name)) {
    throw badArguments(`${JSON.stringify(name)} is not a valid name: use letters, digits, "_", ".", "@" and "-"`);
  }
  const context = contextOf(flags);
  const { current, byName } = readContexts(console.environment);
  if (byName.has(name) && !flags.boolean("force")) throw failed(`the context ${name} exists: --force replaces it`);
  const advice = current === name ? "" : ` Pass --context ${name}, or run \`keelson context use ${name}\`.`;
  save(invocation, { current, byName: new Map(byName).set(name, context) }, `Context ${name} saved.${advice}`);
}

export async function useContext(invocation: Invocation): Promise<void> {
  const { arguments: names, flags, console } = invocation;
  if (names.length !== (flags.boolean("none") ? 0 : 1)) throw badArguments("give either one name, or --none");
  const contexts = readContexts(console.environment);
  const current = names.at(0);
  const text = current === undefined
    ? "No context is current."
    : `Context ${current} is current: ${contextNamed(contexts, current).endpoints.join(",")}`;
  save(invocation, { ...contexts, current }, text);
  const variable = overridingVariable(console.environment);
  if (variable !== undefined) console.error(`Warning: ${variable} is set, and takes precedence in this shell.\n`);
}

export async function deleteContext(invocation: Invocation): Promise<void> {
  const { arguments: [name], console } = invocation;
  const contexts = readContexts(console.environment);
  contextNamed(contexts, name);
  const isCurrent = contexts.current === name;
  const byName = new Map([...contexts.byName].filter(([other]) => other !== name));
  const text = `Context ${name} deleted.${isCurrent ? " No context is current." : ""}`;
  save(invocation, { current: isCurrent ? undefined : contexts.current, byName }, text);
}

/** Throws a CommandError if the flags describe no usable context. */
function contextOf(flags: FlagValues): Context {
  const known: readonly string[] = ["endpoints", "write-out", ...CONTEXT_SETTINGS];
  const stray = CLIENT_FLAGS.find(({ name }) => flags.isSet(name) && !known.includes(name));
  if (stray !== undefined) throw badArguments(`a context does not hold --${stray.name}: pass it to each command`);
  const given = CONTEXT_SETTINGS.filter((name) => flags.isSet(name));
  const empty = given.find((name) => flags.string(name) === "");
  if (empty !== undefined) throw badArguments(`--${empty} is empty`);
  if (flags.string("user").includes(":")) {
    throw badArguments("a context holds no password: give --user only a name, and commands ask for the password");
  }
  for (const [name, needed] of [["cert", "key"], ["key", "cert"], ["backup-key-file", "backup"]]) {
    if (flags.isSet(name) && !flags.isSet(needed)) throw badArguments(`--${name} needs --${needed}`);
  }
  const endpoints = readList(flags.strings("endpoints"));
  if (endpoints.length === 0) throw badArguments("--endpoints is empty");
  if (endpoints.some((endpoint) => /^https?:\/\/[^/]*@/i.test(endpoint))) {
    throw badArguments("a context holds no password: remove the user from the URL in --endpoints");
  }
  for (const endpoint of endpoints) readInput(() => targetOf(endpoint, undefined), ExitCode.BAD_ARGUMENTS);
  return { endpoints, ...Object.fromEntries(given.map((name) => [name, savedValue(name, flags.string(name))])) };
}

/** Paths become absolute, so that the context works in every directory. */
function savedValue(name: string, text: string): string {
  if (name === "backup") return backupUrl(text, badArguments);
  if (!CONTEXT_FILES.some((file) => file === name)) return text;
  const misplaced = secretPathProblem(text);
  if (misplaced !== undefined) throw badArguments(misplaced);
  try {
    accessSync(text, constants.R_OK);
    if (statSync(text).isFile()) return resolve(text);
  } catch (error) {
    throw badArguments(`cannot read --${name}: ${(error as Error).message}`);
  }
  throw badArguments(`--${name} ${text} is not a regular file`);
}

function save({ flags, console }: Invocation, contexts: Contexts, text: string): void {
  const asJson = isJson(flags.string("write-out"));
  const path = contextsPath(console.environment);
  if (path === undefined) throw failed("there is no place for contexts: set HOME or XDG_CONFIG_HOME");
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    // The file may be a link into a repository of dotfiles.
    replaceAll([{ path: existsSync(path) ? realpathSync(path) : path, text: contextsText(contexts), mode: 0o600 }]);
  } catch (error) {
    throw failed(`cannot save the contexts: ${(error as Error).message}`);
  }
  const json = { current: contexts.current ?? null, names: [...contexts.byName.keys()].sort() };
  console.out(`${asJson ? harmlessJson(json) : text}\n`);
}
