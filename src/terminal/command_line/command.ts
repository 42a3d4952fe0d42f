import type { LogFields, Logger } from "../../io/log.ts";
import type { Completed, Flag } from "./flag.ts";
import type { FlagValues } from "./flag_values.ts";

/** Exit codes of etcd's tools (frozen: scripts look at them). */
export const ExitCode = {
  SUCCESS: 0,
  ERROR: 1,
  BAD_CONNECTION: 2,
  /** `txn` or `watch` could not parse its input. */
  INVALID_INPUT: 3,
  BAD_FEATURE: 4,
  INTERRUPTED: 5,
  BAD_ARGUMENTS: 128,
} as const;

/** An error that ends a command with the exit code `code`. `execute` prints it as "Error: ...". */
export class CommandError extends Error {
  readonly code: number;

  constructor(code: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "CommandError";
    this.code = code;
  }
}

export type CommandLog = Logger & { fatal(message: string, fields?: LogFields): void };

/** A command's interface to its process: the standard streams, environment variables, log and signals. */
export interface Console {
  /** The name of the tool: "etcdctl", "etcdutl" or "keelson". */
  readonly program: string;
  /** Writes to standard output. If the reader is gone, the process is asked to end. */
  out(text: string | Uint8Array): void;
  error(text: string): void;
  /** Standard input, opened when first asked for. */
  input(): AsyncIterable<Uint8Array>;
  /** Asks for text that is not shown while it is typed. Without a terminal it is the next line of standard input. */
  askSecret(prompt: string): Promise<string>;
  /** Standard error is a terminal. */
  readonly isTerminal: boolean;
  /** Standard output is a terminal, so a person reads it and not a program. */
  readonly isOutputTerminal: boolean;
  /** Standard input is a terminal, so the user has to be told what to type. */
  readonly isInputTerminal: boolean;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The log of the command, loaded and opened when first asked for. */
  log(): Promise<CommandLog>;
  /**
   * Runs `listener` instead of exiting on SIGINT, SIGTERM, a closed terminal or a closed pipe. It gets the exit code
   * that a shell would report for that signal. Returns a function that removes the listener.
   */
  onInterrupt(listener: (exitCode: number) => void): () => void;
}

export interface Invocation {
  readonly flags: FlagValues;
  readonly arguments: readonly string[];
  readonly console: Console;
}

export interface Command {
  readonly name: string;
  /** The arguments in the usage line: "<filename>". */
  readonly argumentsUsage?: string;
  /** The shell completion for each positional argument. The last entry also applies to all later arguments. */
  readonly completes?: readonly Completed[];
  /**
   * From this index on, positional arguments are keys or values, and need not be UTF-8. The command reads them with
   * `rawBytes`.
   */
  readonly bytesFrom?: number;
  readonly summary: string;
  /** Example command lines, without the program's name. The command's help begins with them. */
  readonly examples?: readonly string[];
  /** A longer text that the command's own help shows instead of `summary`. */
  readonly description?: string;
  /** The heading under which this command is listed in the help of its parent command. */
  readonly group?: string;
  /** On a root: the names of the commands that its help lists, by task. `help all` then lists every command. */
  readonly everyday?: Readonly<Record<string, readonly string[]>>;
  /** A hidden command is meant for programs, and is neither listed nor suggested. */
  readonly isHidden?: boolean;
  /** etcd's tools lack this command, so its flags and those of its subcommands count as `Flag.isOwn`. */
  readonly isOwn?: boolean;
  /** The commands below this root run a server, whose process is prepared as a member's is. */
  readonly isServer?: boolean;
  readonly flags?: readonly Flag[];
  /** Flags that apply to this command and all its subcommands. */
  readonly persistentFlags?: readonly Flag[];
  readonly requiredFlags?: readonly string[];
  /** The exact number of positional arguments. If undefined, `run` checks them itself. */
  readonly argumentCount?: number;
  /** The only values that are accepted as positional arguments. */
  readonly validArguments?: readonly string[];
  readonly subcommands?: readonly Command[];
  /** Advice for words that users mistake for subcommands, by word. */
  readonly guesses?: Readonly<Record<string, string>>;
  /** Text under the list of commands. */
  readonly note?: string;
  /** On a root: whether an error other than a CommandError is printed as a failure, instead of passed on as a bug. */
  isExpected?(error: unknown): Promise<boolean>;
  /**
   * Returns the exit code, or nothing for success, or throws a CommandError. It is absent if the command only has
   * subcommands.
   */
  run?(invocation: Invocation): Promise<number | void>;
}

/** The error of a command that has failed for a reason without an exit code of its own. */
export function failed(message: string): CommandError {
  return new CommandError(ExitCode.ERROR, message);
}

export function badFeature(message: string): CommandError {
  return new CommandError(ExitCode.BAD_FEATURE, message);
}

export function badArguments(message: string): CommandError {
  return new CommandError(ExitCode.BAD_ARGUMENTS, message);
}

/** Runs `read` on something that the user gave. Its error is no bug, so the command ends with the message alone. */
export function readInput<T>(read: () => T, exitCode: number = ExitCode.ERROR): T {
  try {
    return read();
  } catch (error) {
    throw new CommandError(exitCode, (error as Error).message);
  }
}
