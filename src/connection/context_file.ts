/**
 * The file of a user's contexts (frozen). It holds paths and names, but no secret:
 *
 *     { "current": "prod", "contexts": { "prod": { "endpoints": ["https://db1:2379"], "secret-file": "/keys/prod" } } }
 */

import { existsSync, readFileSync } from "node:fs";
import { contextsPath } from "../base/text/context_names.ts";
import { badArguments, type Console, failed } from "../terminal/command_line/mod.ts";

/** The settings of a context besides its endpoints. Each is named after the flag of `context add` that sets it. */
export const CONTEXT_FILES = ["secret-file", "cacert", "cert", "key", "backup-key-file"] as const;
export const CONTEXT_SETTINGS = [...CONTEXT_FILES, "user", "backup"] as const;

export type Context =
  & { readonly endpoints: readonly string[] }
  & { readonly [Name in typeof CONTEXT_SETTINGS[number]]?: string };

export interface Contexts {
  readonly current: string | undefined;
  readonly byName: ReadonlyMap<string, Context>;
}

/**
 * A missing file has no contexts. So has one in a directory that this user cannot enter, as after `su` with another
 * user's HOME. Throws a CommandError if the file is invalid, since the command would reach another cluster without it.
 */
export function readContexts(environment: Console["environment"]): Contexts {
  const path = contextsPath(environment);
  if (path === undefined || !existsSync(path)) return { current: undefined, byName: new Map() };
  try {
    return parseContexts(JSON.parse(readFileSync(path, "utf8")));
  } catch (error) {
    throw failed(`cannot use the contexts in ${path}: ${(error as Error).message}\nCorrect or delete that file.`);
  }
}

export function contextsText({ current, byName }: Contexts): string {
  return `${JSON.stringify({ current, contexts: Object.fromEntries(byName) }, undefined, 2)}\n`;
}

/** Throws a CommandError that lists the known names if there is no such context. */
export function contextNamed({ byName }: Contexts, name: string): Context {
  const context = byName.get(name);
  if (context !== undefined) return context;
  const advice = byName.size === 0
    ? "Create it with `keelson context add`."
    : `There are: ${[...byName.keys()].join(", ")}`;
  throw badArguments(`there is no context ${JSON.stringify(name)}\n${advice}`);
}

function parseContexts(file: unknown): Contexts {
  if (!isObject(file) || !isObject(file.contexts)) throw new Error('it has no object "contexts"');
  const { current, contexts, ...others } = file;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new Error(`${JSON.stringify(unknown)} is not a known field`);
  const byName = new Map(Object.entries(contexts).map(([name, context]) => [name, parseContext(name, context)]));
  if (current === undefined || (isText(current) && byName.has(current))) return { current, byName };
  throw new Error('"current" names no context');
}

function parseContext(name: string, context: unknown): Context {
  const { endpoints, ...settings } = isObject(context) ? context : { endpoints: undefined };
  if (!Array.isArray(endpoints) || endpoints.length === 0 || !endpoints.every(isText)) {
    throw new Error(`the context ${JSON.stringify(name)} has no list of endpoints`);
  }
  for (const [setting, value] of Object.entries(settings)) {
    if (isText(value) && CONTEXT_SETTINGS.some((known) => known === setting)) continue;
    throw new Error(`the context ${JSON.stringify(name)} has an unknown or invalid ${JSON.stringify(setting)}`);
  }
  return { endpoints, ...settings };
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value !== "";
}
