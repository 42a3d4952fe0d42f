/** Compares the commands and flags in the help of etcd's tools with those that Keelson accepts. */

import { type Command, flagsOf } from "../../../src/terminal/command_line/mod.ts";
import { findTool } from "../../../src/cli/tools.ts";
import { execute } from "../../processes/execute.ts";
import { programPath } from "../tools.ts";

/** Commands and flags, each as "get --prefix", that the real tool lists and ours does not have. Also counts all of them. */
export async function missingFrom(program: "etcdctl" | "etcdutl"): Promise<{ missing: string[]; count: number }> {
  const missing: string[] = [];
  let count = 0;
  const compare = async (path: readonly Command[]): Promise<void> => {
    const names = path.slice(1).map(({ name }) => name);
    const { stdout } = await execute(programPath(program), [...names, "--help"], { timeoutMs: 10_000 });
    const flags = flagsOf(path);
    for (const [, name] of stdout.matchAll(/^ +(?:-\w, )?--([\w-]+)/gm)) {
      count++;
      if (flags.find(name) === undefined) missing.push([...names, `--${name}`].join(" "));
    }
    // The list of commands is between the usage and the flags, with a name and a description on each line. Examples are
    // there too.
    const list = /\n\n([\s\S]*?)(?:\n\nFlags:|\n\nUse )/.exec(stdout.slice(stdout.indexOf("Usage:")))?.[1] ?? "";
    for (const [, name] of list.matchAll(/^ {2}([\w-]+) +\S/gm)) {
      count++;
      const command = path.at(-1)!.subcommands?.find((command) => command.name === name);
      if (command !== undefined) await compare([...path, command]);
      else if (name !== "help" && name !== program) missing.push([...names, name].join(" "));
    }
  };
  await compare([findTool(program, [])!]);
  return { missing, count };
}
