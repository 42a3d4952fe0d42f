import type { LogFields, Logger, LogLevel } from "../../io/log.ts";
import { Repeats } from "../../base/repeats.ts";
import type { SendToJournal } from "../../io/system/mod.ts";
import { formatConsole, formatJson, type LogFormat, type LogRecord, terminalFormat } from "./format.ts";
import { JournalOutput, openOutput, type Output, type OutputOptions } from "./output.ts";
import { Sampler } from "./sampler.ts";

/** A repeated warning or error is written this many times in a burst, and after that once per interval. */
export const REPEATS_BURST = 30;
export const REPEATS_INTERVAL_MS = 5000;

export interface LogOptions extends OutputOptions {
  /** The minimum level that is written. */
  readonly level: LogLevel;
  /** "auto" is the readable form on a terminal and JSON elsewhere. */
  readonly format: "auto" | "json" | "console";
  /** etcd's names ("default", "stderr", "stdout") or paths; "/dev/null" among them discards everything. */
  readonly outputs: readonly string[];
  /** Sends a line to systemd's journal. It is required if JOURNAL is among the outputs. */
  readonly journal?: SendToJournal;
  /**
   * Until `endQuietStart`, a terminal on standard error shows only what needs attention. Other outputs get every line.
   */
  readonly startsQuietly?: boolean;
}

/** The server log: a `Logger`, plus the controls that only the process's top level needs. */
export interface ProcessLogger extends Logger {
  /** The number of lines dropped since the start, because an output did not accept them. */
  readonly droppedCount: number;
  /** Whether an output has dropped lines, and accepted none since. */
  readonly isDropping: boolean;
  /**
   * Logs why the process is about to exit, and waits for the disk. The caller must end the process itself. A caller
   * that can wait calls `flush` first, because the lines of an unfinished background write could follow this one.
   */
  fatal(message: string, fields?: LogFields): void;
  /** Changes the minimum level, also for all named loggers. */
  setLevel(level: LogLevel): void;
  /** Ends the startup phase in which a terminal shows only the log lines that need attention (`startsQuietly`). */
  endQuietStart(): void;
  /** Reopens the log files after an external rotation. If that fails, it logs an error and keeps the old file. */
  reopen(): void;
  /** Writes the queued lines. Call it before a signal ends the process. Later lines may block on a disk. */
  flush(): Promise<void>;
  /** Like `flush`, but resolves only once the removal and compression of rotated files have finished. */
  close(): Promise<void>;
}

/** etcd's name for the journal among the outputs. */
export const JOURNAL = "systemd/journal";

const RANKS: Record<LogLevel, number> = { debug: 0, info: 1, warn: 2, error: 3, fatal: 4 };

/** Opens the outputs. Throws an Error that names the one that cannot be opened. */
export function openLog(options: LogOptions): ProcessLogger {
  const isDiscarded = options.outputs.includes("/dev/null");
  const targets = isDiscarded ? [] : [...new Set(options.outputs.map((name) => name === "default" ? "stderr" : name))];
  const channels = targets.sort().map((target) => {
    if (target === JOURNAL && options.journal !== undefined) {
      return { output: new JournalOutput(options.journal), format: formatJson };
    }
    const output = openOutput(target, options);
    const isQuiet = options.startsQuietly && target === "stderr" && output.isTerminal;
    return { output, format: chooseFormat(options, target, output.isTerminal), isQuiet };
  });
  return new ChannelLogger(
    {
      rank: RANKS[options.level],
      sampler: new Sampler(),
      repeats: new Repeats(REPEATS_INTERVAL_MS, REPEATS_BURST),
      clock: new WallClock(),
      channels,
    },
    "",
  );
}

function chooseFormat(options: LogOptions, target: string, isTerminal: boolean): LogFormat {
  if (options.format === "json" || (options.format === "auto" && !isTerminal)) return formatJson;
  return isTerminal ? terminalFormat(target === "stdout" ? process.stdout : process.stderr) : formatConsole;
}

interface Channel {
  readonly output: Output;
  readonly format: LogFormat;
  isQuiet?: boolean;
}

/** The state that a logger shares with its named loggers. */
interface LogSink {
  rank: number;
  readonly sampler: Sampler;
  readonly repeats: Repeats;
  readonly clock: WallClock;
  readonly channels: readonly Channel[];
}

class ChannelLogger implements ProcessLogger {
  readonly #sink: LogSink;
  readonly #name: string;

  constructor(sink: LogSink, name: string) {
    this.#sink = sink;
    this.#name = name;
  }

  get isDropping(): boolean {
    return this.#sink.channels.some(({ output }) => output.isDropping);
  }

  get droppedCount(): number {
    return this.#sink.channels.reduce((sum, { output }) => sum + output.droppedCount, 0);
  }

  isEnabled(level: LogLevel): boolean {
    return RANKS[level] >= this.#sink.rank && this.#sink.channels.length > 0;
  }

  debug(message: string, fields?: LogFields): void {
    this.#write("debug", message, fields);
  }

  info(message: string, fields?: LogFields, relevance?: "notable"): void {
    this.#write("info", message, fields, relevance !== "notable");
  }

  warn(message: string, fields?: LogFields, relevance?: "routine"): void {
    this.#write("warn", message, fields, relevance === "routine");
  }

  error(message: string, fields?: LogFields): void {
    this.#write("error", message, fields);
  }

  fatal(message: string, fields?: LogFields): void {
    this.#write("fatal", message, fields);
  }

  named(name: string): Logger {
    return new ChannelLogger(this.#sink, this.#name === "" ? name : `${this.#name}.${name}`);
  }

  setLevel(level: LogLevel): void {
    this.#sink.rank = RANKS[level];
  }

  endQuietStart(): void {
    for (const channel of this.#sink.channels) channel.isQuiet = false;
  }

  reopen(): void {
    for (const { output } of this.#sink.channels) {
      output.reopen().catch((error) =>
        this.error("cannot reopen the log file; continuing with the old one", { error })
      );
    }
  }

  async flush(): Promise<void> {
    await Promise.all(this.#sink.channels.map(({ output }) => output.flush()));
  }

  async close(): Promise<void> {
    await Promise.all(this.#sink.channels.map(({ output }) => output.close()));
  }

  #write(level: LogLevel, message: string, fields: LogFields | undefined, isRoutine: boolean = false): void {
    if (!this.isEnabled(level)) return;
    const { sampler, repeats, clock, channels } = this.#sink;
    if (level === "warn" || level === "error") {
      const suppressedCount = repeats.admit(message, performance.now());
      if (suppressedCount === undefined) return;
      if (suppressedCount > 0) fields = { ...fields, "suppressed-lines": suppressedCount };
    } else if (!sampler.tryAdmit(level, message, performance.now())) return;
    const record: LogRecord = {
      level,
      wallMs: clock.nowMs(),
      logger: this.#name,
      caller: callerOf(new Error().stack),
      message,
      fields,
    };
    for (const { output, format, isQuiet } of channels) {
      if (isQuiet && isRoutine) continue;
      output.write(`${format(record)}\n`, level, (count) => `${format(droppedRecord(record, count))}\n`);
    }
  }
}

function droppedRecord(next: LogRecord, count: number): LogRecord {
  return {
    ...next,
    level: "warn",
    message: "log lines were dropped: the output was not accepting writes",
    fields: { count },
  };
}

/** Frames of the stack above the caller's: the error's own line, `#write`, and the method for the level. */
const FRAMES_BEFORE_CALLER = 3;

/** Extracts "server/serve.ts:42" from the frame "at serve (src/server/serve.ts:42:7)", or "" if there is none. */
export function callerOf(stack: string | undefined): string {
  const frame = stack?.split("\n", FRAMES_BEFORE_CALLER + 1)[FRAMES_BEFORE_CALLER] ?? "";
  const match = /(?<![^/\s()])((?:[^/\s()]+\/)?[^/\s()]+:\d+):\d+\)?$/.exec(frame);
  return match === null ? "" : match[1];
}

/** Wall-clock time with the fraction of a millisecond that Date does not give. */
class WallClock {
  #offsetMs = Date.now() - performance.now();

  nowMs(): number {
    const now = performance.now() + this.#offsetMs;
    const wall = Date.now();
    // The wall clock was set, or has drifted from the monotonic clock.
    if (now < wall - 1 || now > wall + 2) {
      this.#offsetMs += wall - now;
      return wall;
    }
    return now;
  }
}
