/** Structured logging, shaped as etcd's: a level, a message that tools match on, and fields. */

export type LogLevel = "debug" | "info" | "warn" | "error" | "fatal";

/** Values must survive JSON; bigint is written as a number, an Error as its text. */
export type LogFields = Record<string, unknown>;

export interface Logger {
  isEnabled(level: LogLevel): boolean;
  debug(message: string, fields?: LogFields): void;
  /** When a server starts in quiet mode on a terminal, it shows only the info lines that are marked "notable". */
  info(message: string, fields?: LogFields, relevance?: "notable"): void;
  /** Quiet mode on a terminal hides warnings that are marked "routine", such as etcd's warnings about defaults. */
  warn(message: string, fields?: LogFields, relevance?: "routine"): void;
  error(message: string, fields?: LogFields): void;
  /** Returns a logger with the same destination that puts `name`, such as "raft", in the `logger` field. */
  named(name: string): Logger;
}

/** Discards everything: for tests and for tools that print their own output. */
export const silentLogger: Logger = {
  isEnabled: () => false,
  debug() {},
  info() {},
  warn() {},
  error() {},
  named: () => silentLogger,
};
