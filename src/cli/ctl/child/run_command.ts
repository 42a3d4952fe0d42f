/** Runs the command of `lock` or `watch`. */

import type { ChildProcess } from "node:child_process";
import { hasRawBytes } from "../../../base/text/raw_text.ts";
import { keepExitStatuses } from "../../../io/system/mod.ts";
import { spawnProgram } from "./batch_file.ts";
import { ignoredSignals, ignoring } from "./ignored_signals.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Why the child command failed, and the exit code that this process should return. */
export interface Problem {
  readonly message: string;
  readonly exitCode: number;
  /** Whether a signal has ended the command. */
  readonly isSignal?: true;
}

/** Runs a program with this process's stdout and stderr. Returns undefined if it exits with 0. */
export async function runCommand(
  command: readonly string[],
  environment: Environment,
  onStarted?: (pid: number) => void,
  ignored: readonly NodeJS.Signals[] = ignoredSignals(),
): Promise<Problem | undefined> {
  const [program, ...args] = ignoring(ignored, withRawBytes(command, environment), environment);
  await keepExitStatuses();
  let child: ChildProcess;
  try {
    child = spawnProgram(program, args, { stdio: ["ignore", "inherit", "inherit"], env: { ...environment } });
  } catch (error) {
    return startProblem(command[0], error as Error);
  }
  if (child.pid !== undefined) onStarted?.(child.pid);
  return await new Promise<Problem | undefined>((resolve) => {
    child.once("error", (error) => resolve(startProblem(command[0], error)));
    child.once("exit", (code, signal) => {
      if (code === 0) resolve(undefined);
      else if (signal !== null) resolve({ message: `signal: ${signal}`, exitCode: 1, isSignal: true });
      else resolve({ message: `exit status ${code}`, exitCode: code! });
    });
  });
}

function startProblem(program: string, error: NodeJS.ErrnoException): Problem {
  const reason = error.code === "ENOENT" ? "executable file not found in $PATH" : error.message;
  return { message: `exec: ${JSON.stringify(program)}: ${reason}`, exitCode: 1 };
}

/** Wraps the command in a shell if an argument or variable is not UTF-8, because `spawn` cannot pass such bytes. */
function withRawBytes(command: readonly string[], environment: Environment): readonly string[] {
  const variables = Object.entries(environment).filter(([name, text = ""]) =>
    /^[a-z_]\w*$/i.test(name) && hasRawBytes(text)
  );
  if (process.platform === "win32" || (variables.length === 0 && !command.some(hasRawBytes))) return command;
  const quote = (text = "") =>
    `'${text.replaceAll("'", "'\\''")}'`
      .replace(/[\udc80-\udcff]/gu, (char) => `'"$(printf '\\${(char.charCodeAt(0) & 0xff).toString(8)}')"'`);
  const exports = variables.map(([name, text]) => `export ${name}=${quote(text)}; `).join("");
  return ["/bin/sh", "-c", `${exports}exec ${command.map((word) => quote(word)).join(" ")}`];
}
