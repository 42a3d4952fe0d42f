/** Runs the command of `lock` or `watch`. */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { attempt } from "../../base/errors/attempt.ts";
import { hasRawBytes } from "../../base/text/raw_text.ts";
import { spawnProgram } from "./batch_file.ts";

/** Milliseconds between SIGTERM and SIGKILL. Short, since the next holder of a lock may already be at work. */
const STOP_GRACE_MS = 2000;
const STOP_POLL_MS = 50;

type Environment = Readonly<Record<string, string | undefined>>;

/** Why the child command failed, and the exit code that this process should return. */
export interface Problem {
  readonly message: string;
  readonly exitCode: number;
}

/**
 * Runs a program with this process's stdout and stderr. Returns undefined if it exits with 0. Aborting `stop` kills the
 * program and its descendants.
 */
export async function runCommand(
  command: readonly string[],
  environment: Environment,
  stop?: AbortSignal,
): Promise<Problem | undefined> {
  const [program, ...args] = withRawBytes(command, environment);
  let child: ChildProcess;
  try {
    child = spawnProgram(program, args, { stdio: ["ignore", "inherit", "inherit"], env: { ...environment } });
  } catch (error) {
    return startProblem(command[0], error as Error);
  }
  let stopped: Promise<void> | undefined;
  const onStop = () => stopped = child.pid === undefined ? undefined : stopTree(child.pid);
  stop?.addEventListener("abort", onStop);
  const problem = await new Promise<Problem | undefined>((resolve) => {
    child.once("error", (error) => resolve(startProblem(command[0], error)));
    child.once("exit", (code, signal) => {
      if (code === 0) resolve(undefined);
      else if (signal !== null) resolve({ message: `signal: ${signal}`, exitCode: 1 });
      else resolve({ message: `exit status ${code}`, exitCode: code! });
    });
  });
  stop?.removeEventListener("abort", onStop);
  await stopped;
  return problem;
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

/**
 * Stops a process and its descendants one by one. The command shares our process group, in order to keep the terminal,
 * so the group cannot be signaled.
 */
async function stopTree(root: number): Promise<void> {
  if (process.platform === "win32") return void spawn("taskkill", ["/T", "/F", "/PID", String(root)]);
  let tree = withDescendants([root]);
  signalAll(tree, "SIGTERM");
  for (const untilMs = performance.now() + STOP_GRACE_MS; tree.length > 0 && performance.now() < untilMs;) {
    await delay(STOP_POLL_MS);
    tree = withDescendants(tree);
  }
  signalAll(tree, "SIGKILL");
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  // A process may have exited, or belong to another user.
  for (const pid of pids) attempt(() => process.kill(pid, signal));
}

/** Returns the processes in `pids` that still run, and their descendants, parents first. */
function withDescendants(pids: readonly number[]): number[] {
  const running = attempt(() => processTable().filter(([, state]) => !state.startsWith("Z")));
  if (running === undefined) return [...pids];
  const parents = new Map(running.map(([pid, , parent]) => [+pid, +parent]));
  const tree = new Set(pids.filter((pid) => parents.has(pid)));
  for (const member of tree) for (const [pid, parent] of parents) if (parent === member) tree.add(pid);
  return [...tree];
}

/** The ID, the state and the parent's ID of each process. */
function processTable(): string[][] {
  if (process.platform !== "linux") {
    const lines = execFileSync("ps", ["-A", "-o", "pid=,state=,ppid="], { encoding: "utf8" }).trim().split("\n");
    return lines.map((line) => line.trim().split(/\s+/));
  }
  return readdirSync("/proc").filter((name) => /^\d+$/.test(name)).flatMap((pid) => {
    const stat = attempt(() => readFileSync(`/proc/${pid}/stat`, "latin1"));
    return stat === undefined ? [] : [[pid, ...stat.replace(/^.*\) /s, "").split(" ", 2)]];
  });
}
