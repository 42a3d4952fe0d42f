/** What a test is given: fresh directories, free ports, servers that are stopped after it. */
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../harness/until.ts";
import { execute, type ExecuteOptions, executeOrThrow, type Execution } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import type { CaseDescription } from "../runner/mod.ts";
import { etcdCommand, Server, type ServerKind, type ServerOptions } from "./process.ts";
import { CACHE_DIRECTORY } from "./tools.ts";

export interface Settings {
  readonly subject: string;
  readonly seed: number;
  readonly operations: number;
  readonly port: number;
  /** Selects larger sizes in the cases that have them. */
  readonly isLong: boolean;
}

export interface Case extends CaseDescription {
  /** Throws if the case fails. The result is printed after the case's name. */
  run(context: Context): Promise<string | void>;
}

/** What a test has started, to be stopped after it. */
export interface Running {
  stop(signal: "SIGTERM" | "SIGKILL"): Promise<unknown>;
  logTail(lineCount?: number): string;
}

export class Context {
  readonly settings: Settings;
  readonly directory: string;
  readonly #servers: Running[] = [];
  #nextPort: number;

  constructor(name: string, settings: Settings) {
    this.settings = settings;
    this.directory = join(CACHE_DIRECTORY, "run", name);
    this.#nextPort = settings.port;
    removeTree(this.directory);
    mkdirSync(this.directory, { recursive: true });
  }

  takePort(): number {
    return this.#nextPort++;
  }

  /** Registers a server to be stopped after the case. Its log is shown if the case fails. */
  adopt<Started extends Running>(server: Started): Started {
    this.#servers.push(server);
    return server;
  }

  /** A single member of the server under test, or of etcd, which is not started yet. By default it gets new ports. */
  server(kind: ServerKind, options: Partial<ServerOptions> = {}): Server {
    const { clientPort = this.takePort(), peerPort = this.takePort(), directory = this.directory } = options;
    const { command = kind === "etcd" ? etcdCommand() : this.settings.subject } = options;
    return this.adopt(new Server({ ...options, kind, command, directory, clientPort, peerPort }));
  }

  /** Like `server`, but also starts the member and waits until it serves. */
  async startServer(kind: ServerKind, options: Partial<ServerOptions>): Promise<Server> {
    const server = this.server(kind, options);
    await server.start();
    return server;
  }

  /** Like `startServer`. All members that this starts advertise the same address, and so have equal IDs. */
  start(kind: ServerKind, flags: string[] = [], clientPort?: number): Promise<Server> {
    return this.startServer(kind, { clientPort, advertisedPort: this.settings.port + 90, flags });
  }

  /** Starts etcd and the server under test, which give themselves equal member and cluster ids. */
  async startBoth(flags: string[] = []): Promise<[etcd: Server, subject: Server]> {
    return await Promise.all([this.start("etcd", flags), this.start("subject", flags)]);
  }

  /** The command of the server under test, as words. */
  get subject(): string[] {
    return this.settings.subject.split(/\s+/);
  }

  /** Runs a command of the server under test to its end. Throws if it fails. */
  keelson(args: readonly string[], options?: ExecuteOptions): Promise<Execution> {
    const [program, ...words] = this.subject;
    return executeOrThrow(program, [...words, ...args], options);
  }

  /** Like `keelson`, for a command that may fail. */
  attempt(args: readonly string[], options?: ExecuteOptions): Promise<Execution> {
    const [program, ...words] = this.subject;
    return execute(program, [...words, ...args], options);
  }

  /** Launches a program that is stopped after the test. It logs to NAME.log. */
  launch(name: string, command: readonly string[]): Process {
    return this.adopt(new Process(join(this.directory, `${name}.log`)).launch(command));
  }

  async stopServers(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.stop("SIGKILL")));
  }

  /** Every server preallocates 128 MB for its WAL, so all cases together would otherwise leave 28 GB. */
  removeFiles(): Promise<void> {
    return removeWhenFree(this.directory);
  }

  logTails(): string {
    return this.#servers.map((server) => server.logTail()).join("");
  }
}

/**
 * Windows cannot remove the working directory of a process, and the archiver of a killed member takes a moment to exit. Bun's
 * `rmSync` does not wait, whatever `maxRetries` says.
 */
export async function removeWhenFree(directory: string): Promise<void> {
  const remove = () => {
    removeTree(directory);
    return !existsSync(directory);
  };
  await until(remove, `no process uses ${directory}`, { retriesErrors: true });
}

/** Under Wine, `rmSync` silently stops at an inner folder with a dot in its name, and the next run would find the rest. */
function removeTree(directory: string): void {
  if (process.platform === "win32" && existsSync(directory)) {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      if (entry.isDirectory()) removeTree(join(directory, entry.name));
    }
  }
  rmSync(directory, { recursive: true, force: true });
}

export function expectMatch(what: string, text: string, pattern: RegExp): void {
  if (!pattern.test(text)) throw new Error(`${what}: expected ${pattern}, got:\n${text}`);
}

/** Throws unless the two texts are equal, showing the first line that differs. */
export function expectEqual(what: string, etcd: string, subject: string): void {
  if (etcd === subject) return;
  const a = etcd.split("\n");
  const b = subject.split("\n");
  const at = a.findIndex((line, index) => line !== b[index]);
  const line = at < 0 ? a.length : at;
  throw new Error(`${what}\n  line ${line + 1}\n  etcd:    ${a[line] ?? "(ends)"}\n  subject: ${b[line] ?? "(ends)"}`);
}
