/** Starts the product's command lines as processes, also for the sources' own calls of node:child_process. */

import { EventEmitter } from "node:events";
import type { Computer } from "./computer.ts";
import { current } from "./current.ts";
import { Process, type ProcessOptions } from "./process.ts";

type Main = (argv: readonly string[], environment: Record<string, string>) => Promise<number>;

export interface CommandResult {
  /** Undefined if it was killed. */
  readonly code: number | undefined;
  readonly stdout: string;
  readonly stderr: string;
}

let main: Main;

export function setMain(run: Main): void {
  main = run;
}

/** Runs `keelson ARGS`. */
export function startCommand(computer: Computer, args: readonly string[], options?: ProcessOptions): Process {
  return new Process(computer, args, options).start(() => main(["keelson", ...args], {}));
}

/** Resolves in the current process, once `process` has ended. */
export function resultOf(process: Process): Promise<CommandResult> {
  return new Promise((resolve) =>
    process.onExit(current!, ({ code }) => resolve({ code, stdout: process.stdout.text, stderr: process.stderr.text }))
  );
}

export const childProcess = {
  spawn(_program: string, args: readonly string[]): EventEmitter {
    const parent = current!;
    const child = startCommand(parent.computer, args, { reader: parent });
    const { stdin, stdout } = child;
    const handle = Object.assign(new EventEmitter(), { stdin, stdout, kill: (name: string) => child.signal(name) });
    child.onExit(parent, ({ code, signal }) => handle.emit("exit", code, signal));
    parent.onExit(child, () => stdin.end());
    return handle;
  },

  execFile(
    _program: string,
    args: readonly string[],
    { timeout, signal }: { timeout?: number; signal?: AbortSignal },
    callback: (error: Error | null, stdout: string, stderr: string) => void,
  ): void {
    const child = startCommand(current!.computer, args);
    const kill = (): void => child.signal("SIGTERM");
    if (timeout) current!.time.after(timeout, kill);
    signal?.addEventListener("abort", kill);
    void resultOf(child).then(({ code, stdout, stderr }) => {
      const signal = child.exit!.signal?.replace("out of memory", "SIGKILL");
      callback(code === 0 ? null : Object.assign(new Error("the command failed"), { signal }), stdout, stderr);
    });
  },
};
