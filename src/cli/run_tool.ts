import { attempt } from "../base/errors/attempt.ts";
import {
  type Command,
  type CommandLog,
  type Console,
  execute,
  ExitCode,
  findCommand,
} from "../terminal/command_line/mod.ts";
import { faultText, print, processConsole, written } from "../terminal/mod.ts";

/** Runs a tool in this process and returns the exit code. An uncaught error is printed, and ends the process. */
export async function runTool(
  root: Command,
  args: readonly string[],
  environment: Console["environment"],
): Promise<number> {
  const end = (fault: unknown) => {
    print(2, `Error: ${faultText(fault)}\n`);
    process.exit(ExitCode.ERROR);
  };
  process.on("uncaughtException", end);
  process.on("unhandledRejection", end);
  const isDeleted = attempt(() => process.cwd()) === undefined;
  if (isDeleted || hasLossyDirectory(root, args)) {
    const problem = isDeleted
      ? "the working directory was deleted"
      : "the path of the working directory is not valid UTF-8";
    print(2, `Error: ${problem}: run this command in another directory\n`);
    return ExitCode.ERROR;
  }
  const console = processConsole(environment, root.name, () => openCommandLog(root.name));
  const code = await execute(root, args, console).catch(end);
  await written();
  return code;
}

/**
 * Whether a command with --data-dir runs in a working directory whose path is not UTF-8. The runtime alters such a
 * path, so a relative --data-dir would resolve to another directory.
 */
function hasLossyDirectory(root: Command, args: readonly string[]): boolean {
  if (!process.cwd().includes("\ufffd")) return false;
  const command = findCommand(root, args).path.at(-1)!;
  if (!command.flags?.some(({ name }) => name === "data-dir")) return false;
  if (command.name === "defrag" && !args.some((arg) => arg.startsWith("--data-dir"))) return false;
  const { statSync } = process.getBuiltinModule("node:fs");
  return statSync(process.cwd(), { throwIfNoEntry: false })?.ino !== statSync(".").ino;
}

/** When invoked as etcdctl or etcdutl, the program logs in that tool's format. */
async function openCommandLog(program: string): Promise<CommandLog> {
  const format = program === "etcdctl" ? "json" : program === "etcdutl" ? "console" : "auto";
  const { openLog } = await import("../observability/log/mod.ts");
  return openLog({ level: "info", format, outputs: ["stderr"] });
}
