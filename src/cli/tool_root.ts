import { CLIENT_FLAGS } from "../connection/mod.ts";
import type { Command } from "../terminal/command_line/mod.ts";
import { KEY_COMMANDS } from "./ctl/mod.ts";

const HIDDEN_FLAGS = CLIENT_FLAGS.map((flag) => ({ ...flag, isHidden: true }));

/** Returns the part of the root command that does not depend on which subcommands are loaded. */
export function toolRoot(name: "etcdctl" | "keelson") {
  return { name, persistentFlags: HIDDEN_FLAGS, note: `Options of all commands: "${name} options".` } as const;
}

/**
 * Returns a root with only the key-value commands if the first argument names one, and otherwise undefined. These
 * commands run most often, and loading the full command table would take a tenth of their time.
 */
export function findKeyTool(program: string, [name]: readonly string[]): Command | undefined {
  if (program === "etcdutl" || !KEY_COMMANDS.some((command) => command.name === name)) return undefined;
  const root = toolRoot(program === "etcdctl" ? program : "keelson");
  return { ...root, summary: "Command-line client for a cluster", subcommands: KEY_COMMANDS };
}

/**
 * Whether the arguments are empty or begin with a server flag. A member then starts without loading the command table.
 */
export function hasMemberFlags(program: string, args: readonly string[]): boolean {
  if (program === "etcdctl" || program === "etcdutl") return false;
  const [first = "-"] = args;
  const rest = afterSecretFile(args);
  if (rest !== undefined) return hasMemberFlags(program, rest);
  return first.startsWith("-") && !/^--?h(elp)?$/.test(first) && args.join(" ") !== "-v" && !isClientFlag(first);
}

/**
 * Returns the arguments after a leading --secret-file, or undefined if there is none. Members and clients both take
 * this flag, so the following arguments decide which one runs.
 */
export function afterSecretFile([first = "", ...rest]: readonly string[]): readonly string[] | undefined {
  return /^--?secret-file(?:=|$)/.test(first) ? rest.slice(first.includes("=") ? 0 : 1) : undefined;
}

/** Flags that both clients and members take. As the first argument, they start a member. */
const SHARED_FLAGS: ReadonlySet<string> = new Set(["max-request-bytes", "discovery-srv", "discovery-srv-name"]);

/** Whether the argument is a client-only flag, as in `keelson --endpoints … put` and `keelson -w json get`. */
function isClientFlag(argument: string): boolean {
  const [name] = argument.replace(/^--?/, "").split("=");
  return !SHARED_FLAGS.has(name) && CLIENT_FLAGS.some((flag) => flag.name === name || flag.shorthand === name);
}
