/** Where lines of the log go: standard error, standard output, a file or the system's journal. */

import { fileURLToPath } from "node:url";
import type { LogLevel } from "../../io/log.ts";
import { type SendToJournal, StreamWriter } from "../../io/system/mod.ts";
import { isTerminal } from "../../terminal/mod.ts";
import { Backlog, type DroppedLine } from "./backlog.ts";
import { LogFile } from "./log_file.ts";
import type { Rotation } from "./rotation.ts";

export interface Output {
  readonly isTerminal: boolean;
  /** The number of lines dropped since the start, because the output did not accept them. */
  readonly droppedCount: number;
  /** Writes a log line without ever waiting for the output's reader. `line` includes its line break. */
  write(line: string, level: LogLevel, droppedLine: DroppedLine): void;
  /** Reopens the file's path, after another program has moved the file away. Throws the system's error. */
  reopen(): void;
  close(): Promise<void>;
}

/** `target` is one of etcd's names or a path, whose file is appended to. Throws an Error that names it. */
export function openOutput(target: string, rotation?: Rotation): Output {
  if (target === "default" || target === "stderr") return new DescriptorOutput(2);
  if (target === "stdout") return new DescriptorOutput(1);
  const path = target.startsWith("file:") ? fileURLToPath(target) : target;
  try {
    return new DescriptorOutput(new LogFile(path, rotation));
  } catch (error) {
    throw new Error(`open sink ${JSON.stringify(target)}: ${(error as Error).message}`);
  }
}

/**
 * A file descriptor. A line is written before the call returns whenever the output takes it, because the last lines
 * before a crash are the ones that matter. Otherwise it waits in the backlog.
 */
class DescriptorOutput implements Output {
  readonly #target: LogFile | StreamWriter;
  readonly #backlog = new Backlog((bytes) => this.#target.write(bytes));
  readonly isTerminal: boolean;

  constructor(target: LogFile | number) {
    this.#target = typeof target === "number" ? new StreamWriter(target) : target;
    this.isTerminal = isTerminal(typeof target === "number" ? target : target.descriptor);
  }

  get droppedCount(): number {
    return this.#backlog.droppedCount;
  }

  write(line: string, level: LogLevel, droppedLine: DroppedLine): void {
    this.#backlog.add(line, level === "fatal", droppedLine);
  }

  reopen(): void {
    if (this.#target instanceof LogFile) this.#target.reopen();
  }

  /** Standard output and error stay usable: a fault may still have to be logged. */
  async close(): Promise<void> {
    this.#backlog.finish();
    if (this.#target instanceof LogFile) await this.#target.close();
  }
}

/** The levels of syslog. */
const PRIORITIES: Record<LogLevel, number> = { debug: 7, info: 6, warn: 4, error: 3, fatal: 2 };

/**
 * systemd's journal, which keeps the level beside the line. Lines that it does not accept go to standard error, as in
 * etcd.
 */
export class JournalOutput implements Output {
  readonly isTerminal = false;
  readonly #send: SendToJournal;
  readonly #identifier: string;
  readonly #fallback = new DescriptorOutput(2);

  constructor(send: SendToJournal, identifier: string) {
    this.#send = send;
    this.#identifier = identifier;
  }

  get droppedCount(): number {
    return this.#fallback.droppedCount;
  }

  write(line: string, level: LogLevel, droppedLine: DroppedLine): void {
    const fields = { PRIORITY: PRIORITIES[level], SYSLOG_IDENTIFIER: this.#identifier, MESSAGE: line.trimEnd() };
    if (!this.#send(fields)) this.#fallback.write(line, level, droppedLine);
  }

  reopen(): void {}

  close(): Promise<void> {
    return this.#fallback.close();
  }
}
