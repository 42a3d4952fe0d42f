/** Runs a program to its end. */
import { spawn } from "node:child_process";
import { PROJECT_DIRECTORY } from "../runner/cache.ts";
import { MissingRequirement } from "../runner/requirement.ts";

export interface Execution {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface ExecuteOptions {
  readonly directory?: string;
  readonly input?: string;
  readonly timeoutMs?: number;
  readonly environment?: Record<string, string>;
  /** Kills the program, as `timeoutMs` does. */
  readonly signal?: AbortSignal;
  /** Called with each line of standard output; a response is written to the program's standard input. */
  readonly onLine?: (line: string) => Promise<string | undefined>;
}

/** Runs a program to its end. After the timeout it is killed, and its exit code is null. */
export async function execute(program: string, args: string[], options: ExecuteOptions = {}): Promise<Execution> {
  const child = spawn(program, args, {
    cwd: options.directory ?? PROJECT_DIRECTORY,
    env: { ...process.env, ...options.environment },
    stdio: "pipe",
  });
  let stdout = "";
  let stderr = "";
  let partialLine = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    stdout += text;
    if (options.onLine === undefined) return;
    const lines = (partialLine + text).split("\n");
    partialLine = lines.pop()!;
    for (const line of lines) {
      void options.onLine(line).then((response) => {
        if (response !== undefined) child.stdin.write(response);
      });
    }
  });
  child.stderr.setEncoding("utf8").on("data", (text: string) => stderr += text);
  child.stdin.on("error", () => {}); // A program that ends without reading its input is judged by its exit code.
  if (options.onLine === undefined) child.stdin.end(options.input ?? "");
  const timer = setTimeout(() => child.kill("SIGKILL"), options.timeoutMs ?? 120_000);
  options.signal?.addEventListener("abort", () => child.kill("SIGKILL"));
  try {
    const code = await new Promise<number | null>((resolve, reject) => {
      child.once("error", (error: NodeJS.ErrnoException) => {
        reject(error.code === "ENOENT" ? new MissingRequirement(`${program} is not installed`) : error);
      });
      child.once("close", resolve);
    });
    return { code, stdout, stderr };
  } finally {
    clearTimeout(timer);
  }
}

/** Runs a program to its end and throws, with all it printed, unless it exits with 0. */
export async function executeOrThrow(
  program: string,
  args: string[],
  options: ExecuteOptions = {},
): Promise<Execution> {
  const result = await execute(program, args, options);
  if (result.code !== 0) {
    const how = result.code === null ? "was killed (too slow?)" : `exited with ${result.code}`;
    throw new Error(`${[program, ...args].join(" ")} ${how}\n${result.stdout}${result.stderr}`);
  }
  return result;
}
