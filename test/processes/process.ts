/** A program that runs beside a test. Members, pods, proxies and archivers are all launched through this class. */
import { type ChildProcess, spawn } from "node:child_process";
import { appendFileSync, closeSync, existsSync, openSync, readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { basename } from "node:path";
import { until, type Waiting } from "../harness/until.ts";
import { PROJECT_DIRECTORY } from "../runner/cache.ts";

const TAIL_LINE_COUNT = 15;
const TAIL_LINE_LENGTH_MAX = 600;
/** Some outside programs, such as kube-apiserver, take minutes to start on a busy machine. */
const STARTING: Waiting = { timeoutMs: 300_000 };

/** How a process ended. Both are null if it never started. */
export interface End {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface LaunchOptions {
  /** The working directory. Default: the project's. */
  readonly directory?: string;
  /** Added to `inherited`. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Default: the variables of this process. */
  readonly inherited?: Readonly<Record<string, string | undefined>>;
}

/** It can be launched again after it has ended. Standard output and standard error are appended to one file. */
export class Process {
  readonly logPath: string;
  /** The size of the file when this object was created, and at the last launch. */
  readonly #createdOffset: number;
  #launchedOffset: number;
  #child: ChildProcess | undefined;
  #end: Promise<End> = Promise.resolve({ code: null, signal: null });

  constructor(logPath: string) {
    this.logPath = logPath;
    this.#createdOffset = this.#launchedOffset = existsSync(logPath) ? statSync(logPath).size : 0;
  }

  /** Returns at once. */
  launch([program, ...args]: readonly string[], options: LaunchOptions = {}): this {
    if (this.isRunning) throw new Error(`${this} is already running`);
    const { directory = PROJECT_DIRECTORY, inherited = process.env, environment } = options;
    const log = openSync(this.logPath, "a");
    this.#launchedOffset = statSync(this.logPath).size;
    const env = { ...inherited, ...environment };
    const child = this.#child = spawn(program, args, { cwd: directory, env, stdio: ["ignore", log, log] });
    closeSync(log);
    this.#end = new Promise((resolve) => {
      const ended = (code: number | null, signal: NodeJS.Signals | null) => {
        if (this.#child === child) this.#child = undefined;
        resolve({ code, signal });
      };
      child.once("exit", ended);
      child.once("error", (error) => {
        appendFileSync(this.logPath, `cannot launch ${program}: ${error.message}\n`);
        ended(null, null);
      });
    });
    return this;
  }

  toString(): string {
    return basename(this.logPath, ".log");
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  get runningPid(): number | undefined {
    return this.#child?.pid;
  }

  get pid(): number {
    if (this.runningPid === undefined) throw new Error(`${this} is not running`);
    return this.runningPid;
  }

  /** Resolves when the last launch has ended. */
  get end(): Promise<End> {
    return this.#end;
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** Sends the signal if it runs, and waits for its end. It is killed after `graceMs`, if that is given. */
  async stop(signal: NodeJS.Signals = "SIGTERM", graceMs?: number): Promise<End> {
    const child = this.#child;
    child?.kill(signal);
    const timer = graceMs === undefined ? undefined : setTimeout(() => child?.kill("SIGKILL"), graceMs);
    return await this.#end.finally(() => clearTimeout(timer));
  }

  /** Like `until`, but fails as soon as the process has ended. */
  async reaches(isReached: () => boolean | Promise<boolean>, what: string, waiting = STARTING): Promise<void> {
    const isReachedOrFail = async () => {
      const hadEnded = !this.isRunning;
      if (await isReached()) return true;
      if (!hadEnded) return false;
      const { code, signal } = await this.#end;
      throw new Error(`${this} exited with ${code ?? signal} before it ${what}\n${this.logTail()}`);
    };
    await until(isReachedOrFail, () => `${this} ${what}\n${this.logTail()}`, waiting);
  }

  /** Waits until the last launch has printed this text. */
  logs(text: string, waiting: Waiting = {}): Promise<void> {
    return this.reaches(() => this.lastLog().includes(text), `logs ${text}`, waiting);
  }

  /** Waits until this loopback port accepts a connection. It sends no request. */
  listensAt(port: number): Promise<void> {
    return this.reaches(() => accepts(port), `listens on port ${port}`);
  }

  /** What all launches have printed. */
  log(): string {
    return this.#logFrom(this.#createdOffset);
  }

  /** What the last launch has printed. */
  lastLog(): string {
    return this.#logFrom(this.#launchedOffset);
  }

  /** The lines of `lastLog`. */
  logLines(): string[] {
    return this.lastLog().split("\n").filter((line) => line !== "");
  }

  lastLogLine(): string {
    return this.logLines().at(-1) ?? "";
  }

  /** Returns the last lines of the log, for an error message. */
  logTail(lineCount: number = TAIL_LINE_COUNT): string {
    const lines = this.log().trimEnd().split("\n").slice(-lineCount);
    const text = lines.map((line) => line.slice(0, TAIL_LINE_LENGTH_MAX)).join("\n");
    return text === "" ? "" : `--- last lines of the log of ${this}\n${text}\n`;
  }

  #logFrom(offset: number): string {
    return existsSync(this.logPath) ? readFileSync(this.logPath).subarray(offset).toString() : "";
  }
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}
