/** The process as the tools see it: standard output and error, the environment, a log in etcd's form. */

import { utf8 } from "../base/bytes.ts";
import { type CommandLog, type Console, failed } from "./command_line/mod.ts";
import { isTerminal } from "./is_terminal.ts";
import { SIGNALS } from "./raise_signal.ts";

type Signal = keyof typeof SIGNALS;

/** Milliseconds before a full pipe is tried again. */
const FULL_PIPE_WAIT_MS = 1;

/** A pipe accepts a write of up to this size either completely or not at all (POSIX's PIPE_BUF). */
const ATOMIC_SIZE_MAX = 4096;

/** The pending write to standard output, if that is a non-blocking pipe which was full. */
let unwritten: Promise<unknown> | undefined;

/**
 * Writes to standard output, synchronously unless a write is pending (see `written`). Returns whether the reader is
 * still there.
 */
function output(text: string | Uint8Array): boolean {
  const bytes = typeof text === "string" ? utf8(text) : text;
  if (unwritten === undefined) return writeShort(bytes) ?? print(1, bytes);
  unwritten = unwritten.then(() => print(1, bytes));
  return true;
}

/** Resolves when all output is written. Await it before the process exits. */
export async function written(): Promise<void> {
  await unwritten;
}

/**
 * Writes with `Bun.write`, because loading node:fs takes a tenth of the time of a whole `get`. This suits only short
 * output that does not go to a file. Returns undefined if the caller must use `print` instead.
 */
function writeShort(bytes: Uint8Array): boolean | undefined {
  if (!("Bun" in globalThis) || bytes.length > ATOMIC_SIZE_MAX || Bun.stdout.size !== Infinity) return undefined;
  const writing = Bun.write(Bun.stdout, bytes);
  const status = Bun.peek.status(writing);
  if (status === "pending") unwritten = writing.catch(() => {});
  if (status !== "rejected") return true;
  // The caller falls back on `print`, which reports the error.
  writing.catch(() => {});
  return undefined;
}

/** Writes synchronously, so the process may exit right afterwards. Returns whether the reader is still there. */
export function print(descriptor: 1 | 2, text: string | Uint8Array): boolean {
  const bytes = typeof text === "string" ? utf8(text) : text;
  const { writeSync } = process.getBuiltinModule("node:fs");
  for (let offset = 0; offset < bytes.length;) {
    try {
      // A pipe may accept only some of the bytes.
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

/**
 * Creates the `Console` of this process for the tool named `program`. `openLog` is called at most once, when a command
 * first asks for its log.
 */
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
        // End the command once standard output has no reader. Otherwise `watch` would run forever.
        if (!output(text)) end("SIGPIPE");
      } catch (error) {
        const reason = (error as Error).message.replace(/^[A-Z]+: |, write$/g, "");
        throw failed(`standard output cannot be written: ${reason}`);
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
        // Under `nohup` no standard stream is a terminal, and SIGHUP must not end the process.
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
