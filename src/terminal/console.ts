/** The process as the tools see it: standard output and error, the environment, a log in etcd's form. */

import { utf8 } from "../base/bytes.ts";
import { CommandError, type CommandLog, type Console, ExitCode } from "./command_line/mod.ts";
import { isTerminal } from "./is_terminal.ts";
import { SIGNALS } from "./raise_signal.ts";

type Signal = keyof typeof SIGNALS;

/** Milliseconds before a full pipe is tried again. */
const FULL_PIPE_WAIT_MS = 1;

/** A pipe takes so many bytes at once or none of them (POSIX). */
const ATOMIC_SIZE_MAX = 4096;

/** Output that a full pipe has not taken yet, though its owner has made it one that does not wait. */
let unwritten: Promise<unknown> | undefined;

/** Standard output of a tool: written at once, but for what `written` waits for. Returns whether the reader is still there. */
function output(text: string | Uint8Array): boolean {
  const bytes = typeof text === "string" ? utf8(text) : text;
  if (unwritten === undefined) return writeShort(bytes) ?? print(1, bytes);
  unwritten = unwritten.then(() => print(1, bytes));
  return true;
}

/** To be waited for before the process ends. */
export async function written(): Promise<void> {
  await unwritten;
}

/**
 * Bun has a way to write that is there from the start: loading node:fs takes a tenth of a whole `get`. It is only as good for
 * short output that goes to no file. Undefined: it has to be written the other way.
 */
function writeShort(bytes: Uint8Array): boolean | undefined {
  if (!("Bun" in globalThis) || bytes.length > ATOMIC_SIZE_MAX || Bun.stdout.size !== Infinity) return undefined;
  const writing = Bun.write(Bun.stdout, bytes);
  const status = Bun.peek.status(writing);
  if (status === "pending") unwritten = writing.catch(() => {});
  if (status !== "rejected") return true;
  // The other way tells why.
  writing.catch(() => {});
  return undefined;
}

/** Written at once: the process may end right after. Returns whether the reader is still there. */
export function print(descriptor: 1 | 2, text: string | Uint8Array): boolean {
  const bytes = typeof text === "string" ? utf8(text) : text;
  const { writeSync } = process.getBuiltinModule("node:fs");
  for (let offset = 0; offset < bytes.length;) {
    try {
      // A pipe may take a part of it.
      offset += writeSync(descriptor, bytes, offset);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // A closed pipe, as in `keelson --help | head`, or a closed terminal.
      if (code === "EPIPE" || code === "EIO") return false;
      // Another process that shares the pipe may have made it non-blocking.
      if (code !== "EAGAIN") throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, FULL_PIPE_WAIT_MS);
    }
  }
  return true;
}

/** `program`: the name of the tool. `openLog` is called at most once, when the first line is logged. */
export function processConsole(
  environment: Console["environment"],
  program: string,
  openLog: () => Promise<CommandLog>,
): Console {
  let log: Promise<CommandLog> | undefined;
  let signals: readonly Signal[] = [];
  const listeners = new Set<(exitCode: number) => void>();
  const end = (signal: Signal) => {
    const exitCode = 128 + SIGNALS[signal];
    if (listeners.size === 0) process.exit(exitCode);
    for (const listener of listeners) listener(exitCode);
  };
  return {
    program,
    out: (text) => {
      try {
        // A watch without a reader would run for ever.
        if (!output(text)) end("SIGPIPE");
      } catch (error) {
        const reason = (error as Error).message.replace(/^[A-Z]+: |, write$/g, "");
        throw new CommandError(ExitCode.ERROR, `standard output cannot be written: ${reason}`);
      }
    },
    error: (text) => void print(2, text),
    input: () => process.stdin,
    askSecret: async (prompt) => {
      return await (await import("./secret_prompt.ts")).askSecret(prompt, (text) => print(2, text));
    },
    get isTerminal() {
      return isTerminal(2);
    },
    get isOutputTerminal() {
      return isTerminal(1);
    },
    get isInputTerminal() {
      return isTerminal(0);
    },
    environment,
    log: () => log ??= openLog(),
    onInterrupt: (listener) => {
      if (listeners.size === 0) {
        // `nohup` takes all three away from the terminal, and wants the process to outlive it.
        signals = [0, 1, 2].some(isTerminal) ? ["SIGINT", "SIGTERM", "SIGHUP"] : ["SIGINT", "SIGTERM"];
        for (const signal of signals) process.on(signal, end);
      }
      listeners.add(listener);
      return () => {
        listeners.delete(listener);
        if (listeners.size === 0) { for (const signal of signals) process.off(signal, end); }
      };
    },
  };
}
