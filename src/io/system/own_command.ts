/** Builds command lines that invoke this program, both to start members and to show users what to type. */

import { existsSync } from "node:fs";
import process from "node:process";
import { CONTEXT_VARIABLE, contextsPath } from "../../base/text/context_names.ts";
import { shellWord } from "../../base/text/key_text.ts";
import { loaderStart } from "./loader/mod.ts";

/** Whether this is an executable from `bun build --compile`, rather than a run from the sources. */
export const IS_EXECUTABLE: boolean = globalThis.Bun?.isStandaloneExecutable === true;

/** The build of an executable defines this constant. */
declare const KEELSON_COMPILATION: "aot" | "jit" | undefined;

/** Whether this is an executable that was compiled ahead of time. It has no JIT compiler. */
export const IS_AOT: boolean = typeof KEELSON_COMPILATION === "string" && KEELSON_COMPILATION === "aot";

/** Returns the argv prefix that starts this program. Callers append a command and its arguments. */
export function ownCommand(): string[] {
  const { execPath, execArgv, argv, versions } = process;
  const loaded = loaderStart();
  if (loaded !== undefined) {
    // A child must not inherit the name that --argv0 gives, such as etcdctl, since the name selects the commands.
    const options = loaded.words.slice(1, -1).filter((word, i, all) => word !== "--argv0" && all[i - 1] !== "--argv0");
    return [execPath, ...options, loaded.executable];
  }
  if (IS_EXECUTABLE) return [execPath];
  return versions["deno"] === undefined ? [execPath, ...execArgv, argv[1]] : [execPath, "run", "-A", argv[1]];
}

/** Returns the command with which the user started this program, for use in messages. */
export function typedCommand(): string {
  // The npm package's launcher names itself in argv0.
  if (IS_EXECUTABLE || process.argv0.endsWith("keelson")) return typedWord(process.argv0);
  return process.versions["deno"] === undefined ? "npm start --" : "deno task start";
}

/** One argument, quoted for this platform's shell if necessary. */
export function typedWord(word: string): string {
  if (process.platform !== "win32") return shellWord(word);
  return /^[\w=:.\\/~-]+$/.test(word) ? word : `"${word}"`;
}

/** The flags of a command line that is shown to the user, by name. `true` stands for a flag without a value. */
export type TypedFlags = Readonly<Record<string, string | true>>;

/**
 * Returns a client command line to show to the user. The CLI refuses a flag whose ETCDCTL_ variable is exported, so the
 * line overrides that variable instead, except on Windows.
 */
export function typedClientCommand(command: string, flags: TypedFlags): string {
  const variables: string[] = [];
  const words: string[] = [];
  for (const [name, value] of Object.entries(flags)) {
    const variable = `ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}`;
    const text = String(value);
    const isExported = name !== "secret-file" && Boolean(process.env[variable]);
    if (!isExported && name === "endpoints" && isDefaultEndpoint(text)) continue;
    if (isExported && process.platform !== "win32") variables.push(`${variable}=${typedWord(text)}`);
    else words.push(value === true ? `--${name}` : `--${name} ${typedWord(text)}`);
  }
  return [...variables, typedCommand(), command, ...words].join(" ");
}

/** Whether a command without --endpoints reaches `endpoint`. With contexts, it may reach another cluster. */
function isDefaultEndpoint(endpoint: string): boolean {
  const hasContexts = process.env[CONTEXT_VARIABLE] !== undefined || existsSync(contextsPath(process.env) ?? "");
  return !hasContexts && /^(?:http:\/\/)?(?:localhost|127\.0\.0\.1):2379$/.test(endpoint);
}
