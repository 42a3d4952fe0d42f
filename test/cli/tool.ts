/** Runs a tool inside the test's process, and captures its output. */

import type { Console } from "../../src/terminal/command_line/mod.ts";
import { execute } from "../../src/terminal/command_line/mod.ts";
import { findTool } from "../../src/cli/tools.ts";
import type { LogFields, LogLevel } from "../../src/io/log.ts";

// A tool that starts this program again, as `lock` does, must not start the test file.
process.argv[1] = `${import.meta.dirname}/../../src/main.ts`;

export interface ToolRun {
  readonly code: number;
  readonly out: string;
  readonly error: string;
  readonly logged: readonly LoggedLine[];
}

export interface LoggedLine {
  readonly level: LogLevel;
  readonly message: string;
  readonly fields: LogFields | undefined;
}

export interface ToolOptions {
  readonly program?: "etcdctl" | "etcdutl" | "keelson";
  readonly environment?: Record<string, string>;
  readonly isTerminal?: boolean;
  readonly isOutputTerminal?: boolean;
  readonly isInputTerminal?: boolean;
  /** The contents of standard input. */
  readonly input?: string;
  /** Gets each piece of its standard output. */
  readonly onOutput?: (text: string) => unknown;
  /** Interrupts the tool after this many milliseconds, as SIGINT does. */
  readonly interruptAfterMs?: number;
  /** Asks it to end when the promise resolves. `output` returns what it has printed so far. */
  readonly interruptWhen?: (output: () => string) => Promise<unknown>;
}

export async function runTool(args: readonly string[], options: ToolOptions = {}): Promise<ToolRun> {
  const { program = "etcdutl", environment = {}, isTerminal = false } = options;
  const root = findTool(program, args);
  if (root === undefined) throw new Error(`${program} ${args[0]} is no tool`);
  let out = "";
  let error = "";
  const logged: LoggedLine[] = [];
  const add = (level: LogLevel) => (message: string, fields?: LogFields) =>
    void logged.push({ level, message, fields });
  const log = {
    isEnabled: () => true,
    debug: add("debug"),
    info: add("info"),
    warn: add("warn"),
    error: add("error"),
    fatal: add("fatal"),
    named: () => log,
  };
  const console: Console = {
    program,
    out(piece) {
      const text = typeof piece === "string" ? piece : new TextDecoder().decode(piece);
      out += text;
      options.onOutput?.(text);
    },
    error: (text) => void (error += text),
    input: async function* () {
      yield new TextEncoder().encode(options.input ?? "");
    },
    askSecret: async () => lines.shift() ?? "",
    isTerminal,
    isOutputTerminal: options.isOutputTerminal ?? false,
    isInputTerminal: options.isInputTerminal ?? false,
    environment,
    log: () => Promise.resolve(log),
    onInterrupt: (listener) => {
      const { interruptAfterMs, interruptWhen } = options;
      void interruptWhen?.(() => out).finally(() => listener(130));
      const timer = interruptAfterMs === undefined ? undefined : setTimeout(() => listener(130), interruptAfterMs);
      return () => clearTimeout(timer);
    },
  };
  const lines = (options.input ?? "").split("\n");
  const code = await execute(root, args, console);
  return { code, out, error, logged };
}
