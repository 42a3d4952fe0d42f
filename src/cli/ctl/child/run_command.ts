/** Runs the command of `lock` or `watch`. */

import { once } from "node:events";
import { hasRawBytes } from "../../../base/text/raw_text.ts";
import {
  type Ending,
  ignoredAmong,
  type Inheritance,
  inheritedDescriptors,
  inheritedOpenFilesLimit,
  keepExitStatuses,
  posixSpawn,
  type Started,
} from "../../../io/system/mod.ts";
import { spawnProgram } from "./batch_file.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Why the child command failed, and the exit code that this process should return. */
export interface Problem {
  readonly message: string;
  readonly exitCode: number;
  /** Whether a signal has ended the command. */
  readonly isSignal?: true;
}

/** The signals that the command of etcdctl ignores if etcdctl does, as under `nohup`. `lock` handles SIGINT. */
const INHERITED: readonly NodeJS.Signals[] = ["SIGHUP", "SIGINT", "SIGTSTP", "SIGTTIN", "SIGTTOU"];

export function ownInheritance(): Inheritance {
  return {
    ignored: ignoredAmong("self", INHERITED) ?? [],
    descriptors: inheritedDescriptors(),
    openFilesLimit: inheritedOpenFilesLimit(),
  };
}

/** Runs a program with this process's stdout and stderr. Returns undefined if it exits with 0. */
export async function runCommand(
  command: readonly string[],
  environment: Environment,
  onStarted?: (pid: number) => void,
  inheritance: Inheritance = ownInheritance(),
): Promise<Problem | undefined> {
  await keepExitStatuses();
  let child: Started;
  try {
    child = await posixSpawn(command, environment, inheritance) ?? await spawnByRuntime(command, environment);
  } catch (error) {
    return startProblem(command[0], error as Error);
  }
  onStarted?.(child.pid);
  const [code, signal] = await child.ended;
  if (code === 0) return undefined;
  if (signal !== null) return { message: `signal: ${signal}`, exitCode: 1, isSignal: true };
  return { message: `exit status ${code}`, exitCode: code! };
}

async function spawnByRuntime(command: readonly string[], environment: Environment): Promise<Started> {
  const [program, ...args] = withRawBytes(command, environment);
  const child = spawnProgram(program, args, { stdio: ["ignore", "inherit", "inherit"], env: { ...environment } });
  if (child.pid === undefined) throw (await once(child, "error"))[0];
  return {
    pid: child.pid,
    ended: new Promise<Ending>((resolve) => child.once("exit", (...ending) => resolve(ending))),
  };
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
