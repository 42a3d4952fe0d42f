/** Where lines of the log go: standard error, standard output, a file or the system's journal. */

import { fileURLToPath } from "node:url";
import { reading } from "../../base/errors/reading.ts";
import type { LogLevel } from "../../io/log.ts";
import { type SendToJournal, StreamWriter } from "../../io/system/mod.ts";
import { isTerminal } from "../../terminal/mod.ts";
import { Backlog, type DroppedLine } from "./backlog.ts";
import { LogFile } from "./log_file.ts";
import type { Rotation } from "./rotation.ts";

export interface OutputOptions {
  /** The rotation of file outputs. If undefined, they grow without limit unless another program rotates them. */
  readonly rotation?: Rotation;
  /**
   * A server writes in the background also if standard error or output is a file. A command does not, so that its lines
   * stay in order with what it prints.
   */
  readonly isServer?: boolean;
}

/** `target` is one of etcd's names or a path, whose file is appended to. Throws an Error that names it. */
export function openOutput(target: string, { rotation, isServer = false }: OutputOptions): Output {
  if (target === "default" || target === "stderr") return new Output(2, isServer);
  if (target === "stdout") return new Output(1, isServer);
  const path = target.startsWith("file:") ? fileURLToPath(target) : target;
  return reading(`open sink ${JSON.stringify(target)}`, () => new Output(new LogFile(path, rotation), true));
}

/**
 * A file descriptor. A pipe, a socket or a terminal gets a line before the call returns whenever it takes it, because
 * the last lines before a crash are the ones that matter. Otherwise the line waits in the backlog.
 */
export class Output {
  readonly #target: LogFile | StreamWriter;
  readonly #backlog: Backlog;
  readonly isTerminal: boolean;

  constructor(target: LogFile | number, avoidsDisk: boolean) {
    const writer = this.#target = typeof target === "number" ? new StreamWriter(target) : target;
    const writeLater = avoidsDisk && writer.isFile ? writer.writeLater.bind(writer) : undefined;
    this.#backlog = new Backlog(writer.write.bind(writer), writeLater);
    this.isTerminal = isTerminal(typeof target === "number" ? target : target.descriptor);
  }

  /** The number of lines dropped since the start, because the output did not accept them. */
  get droppedCount(): number {
    return this.#backlog.droppedCount;
  }

  get isDropping(): boolean {
    return this.#backlog.isDropping;
  }

  /** Writes a log line without waiting for the output. `line` includes its line break. */
  write(line: string, level: LogLevel, droppedLine: DroppedLine): void {
    this.#backlog.add(line, level === "fatal", droppedLine);
  }

  /** Reopens the file's path, after another program has moved the file away. Rejects with the system's error. */
  async reopen(): Promise<void> {
    if (this.#target instanceof LogFile) await this.#target.reopen();
  }

  /** Writes the queued lines, for a process that is exiting. Later lines may block on a disk. */
  flush(): Promise<void> {
    return this.#backlog.drain();
  }

  /** The output stays usable: a fault may still have to be logged. */
  async close(): Promise<void> {
    await this.flush();
    if (this.#target instanceof LogFile) await this.#target.tidied();
  }
}

/** The levels of syslog. */
const PRIORITIES: Record<LogLevel, number> = { debug: 7, info: 6, warn: 4, error: 3, fatal: 2 };

/**
 * systemd's journal, which keeps the level beside the line. Lines that it does not accept go to standard error, as in
 * etcd.
 */
export class JournalOutput extends Output {
  readonly #send: SendToJournal;

  constructor(send: SendToJournal) {
    super(2, true);
    this.#send = send;
  }

  override write(line: string, level: LogLevel, droppedLine: DroppedLine): void {
    const fields = { PRIORITY: PRIORITIES[level], SYSLOG_IDENTIFIER: "etcd", MESSAGE: line.trimEnd() };
    if (!this.#send(fields)) super.write(line, level, droppedLine);
  }
}
