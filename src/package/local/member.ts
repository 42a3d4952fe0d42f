/** A member on this machine, in a child process that does not outlive this one. */

import { type ChildProcess, spawn } from "node:child_process";

/** Milliseconds that a member may take to serve clients. Generous, because test machines are often overloaded. */
const START_MS_MAX = 60_000;
/** Readiness is detected by this log message of etcd's. A successful request could have reached another process. */
const READY = "ready to serve client requests";
const LOG_FLAGS = ["--log-level", "info", "--log-format", "json", "--log-outputs", "stderr"];
/** Lines kept of output that is not the server log, such as a usage error. */
const PLAIN_LINES_MAX = 5;

export interface LocalMemberOptions {
  /** The program and leading arguments that run `keelson`. */
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The member removes this directory if its parent process ends first. */
  readonly directory: string;
  readonly flags: readonly string[];
}

/** A child's pipes are sockets, which can be told not to keep this process alive. */
interface Referenced {
  ref?(): unknown;
  unref?(): unknown;
}

export class LocalMember {
  readonly #options: LocalMemberOptions;
  #child: ChildProcess | undefined;
  #exited: Promise<void> = Promise.resolve();
  #failure = "";
  #plainLines: string[] = [];

  constructor(options: LocalMemberOptions) {
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  /** Resolves when the process has exited, for whatever reason. */
  get exited(): Promise<void> {
    return this.#exited;
  }

  /** Why the member has exited, as far as its output says. */
  get exitReason(): string {
    return this.#plainLines.length > 0 ? this.#plainLines.join("\n") : this.#failure;
  }

  /**
   * Resolves when the member serves clients, which takes a quorum. Rejects with an Error if it exits first, or takes
   * too long.
   */
  start(): Promise<void> {
    const { command: [program, ...args], environment, directory, flags } = this.#options;
    const child = spawn(program, [...args, "__member", "--", directory, ...flags, ...LOG_FLAGS], {
      // The member exits when its standard input closes.
      stdio: ["pipe", "ignore", "pipe"],
      // The caller's ETCD_ variables and secret are meant for other members, so they are not passed on.
      env: Object.fromEntries(
        Object.entries(environment).filter(([name]) => !/^(?:ETCD_|KEELSON_(?:SECRET_FILE|TLS_SAN)$)/.test(name)),
      ),
      // Detach the member so that Ctrl-C reaches only this process, which then stops its members.
      detached: true,
      windowsHide: true,
    });
    this.#child = child;
    this.#failure = "";
    this.#plainLines = [];
    this.#exited = new Promise((resolve) => {
      const onExit = () => {
        if (this.#child === child) this.#child = undefined;
        resolve();
      };
      child.once("close", onExit);
      child.once("error", (error) => {
        this.#failure = error.message;
        onExit();
      });
    });
    return new Promise((resolve, reject) => {
      const fail = (reason: string) => reject(new Error(`the member did not start: ${reason}`));
      const timer = setTimeout(() => fail(`it is not ready after ${START_MS_MAX / 1000} s`), START_MS_MAX);
      void this.#exited.then(() => {
        clearTimeout(timer);
        fail(this.exitReason || "it exited");
      });
      let rest = "";
      child.stderr?.setEncoding("utf8").on("data", (text: string) => {
        const lines = (rest + text).split("\n");
        rest = lines.pop()!;
        if (!lines.map((line) => this.#read(line)).includes(READY)) return;
        clearTimeout(timer);
        resolve();
      });
    });
  }

  /**
   * Parses a line of the member's output, and returns its log message, or "" if it has none. Warnings, errors and
   * non-JSON lines are remembered, since they may explain an exit.
   */
  #read(line: string): string {
    try {
      const { level, msg, error } = JSON.parse(line) as Record<string, string | undefined>;
      if (level !== "info") this.#failure = error === undefined ? `${msg}` : `${msg}: ${error}`;
      return msg ?? "";
    } catch {
      if (this.#plainLines.length < PLAIN_LINES_MAX) this.#plainLines.push(line);
      return "";
    }
  }

  /** Lets this process exit while the member runs. */
  unref(): void {
    for (const handle of this.#handles()) handle?.unref?.();
  }

  /**
   * Signals the member's process, and waits for its exit. SIGTERM is a clean shutdown. SIGKILL is a crash, after which,
   * unlike after a power loss, the operating system still has the writes that were not synced.
   */
  async stop(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    for (const handle of this.#handles()) handle?.ref?.();
    this.#child?.kill(signal);
    await this.#exited;
  }

  #handles(): (Referenced | null | undefined)[] {
    const child = this.#child;
    return [child, child?.stdin as Referenced | null, child?.stderr as Referenced | null];
  }
}
