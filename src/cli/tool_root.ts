import { CLIENT_FLAGS } from "../connection/mod.ts";
import type { Command } from "../terminal/command_line/mod.ts";
import { KEY_COMMANDS } from "./ctl/mod.ts";

const HIDDEN_FLAGS = CLIENT_FLAGS.map((flag) => ({ ...flag, isHidden: true }));

/** What is the same in the tools that talk to members, whichever commands are loaded. */
export function toolRoot(name: "etcdctl" | "keelson") {
  return { name, persistentFlags: HIDDEN_FLAGS, note: `Options of all commands: "${name} options".` } as const;
}

/**
 * The tool with its commands on keys alone, for one of them; undefined for others. These are called most, and would spend a
 * tenth of their time on loading what the others are called.
 */
export function findKeyTool(program: string, [name]: readonly string[]): Command | undefined {
  if (program === "etcdutl" || !KEY_COMMANDS.some((command) => command.name === name)) return undefined;
  const root = toolRoot(program === "etcdctl" ? program : "keelson");
  return { ...root, summary: "Command-line client for a cluster", subcommands: KEY_COMMANDS };
}

/** Whether the arguments are none, or begin with a flag of a member. Its start then need not load the table of commands. */
export function hasMemberFlags(program: string, args: readonly string[]): boolean {
  if (program === "etcdctl" || program === "etcdutl") return false;
  const [first = "-"] = args;
  const rest = afterSecretFile(args);
  if (rest !== undefined) return hasMemberFlags(program, rest);
  return first.startsWith("-") && !/^--?h(elp)?$/.test(first) && args.join(" ") !== "-v" && !isClientFlag(first);
}

/** Members and clients both take that flag, so what follows it decides. Undefined if it does not come first. */
export function afterSecretFile([first = "", ...rest]: readonly string[]): readonly string[] | undefined {
  return /^--?secret-file(?:=|$)/.test(first) ? rest.slice(first.includes("=") ? 0 : 1) : undefined;
}

/** Flags that a member has, too: in the first place they are its. */
const SHARED_FLAGS: ReadonlySet<string> = new Set(["max-request-bytes", "discovery-srv", "discovery-srv-name"]);

/** As in `keelson --endpoints … put` and `keelson -w json get`. */
function isClientFlag(argument: string): boolean {
  const [name] = argument.replace(/^--?/, "").split("=");
  return !SHARED_FLAGS.has(name) && CLIENT_FLAGS.some((flag) => flag.name === name || flag.shorthand === name);
}
