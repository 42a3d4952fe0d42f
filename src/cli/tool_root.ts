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
