/** Runs one table of input forms against etcd and the server under test. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../harness/until.ts";
import type { Context, Running } from "./context.ts";
import { etcdCommand, type ServerKind } from "./process.ts";

/** The outcome of each form, by the form's name. */
export type Outcomes = ReadonlyMap<string, string>;

/** Throws with every form whose outcome is not the expected one. Returns the number of forms. */
export function expectOutcomes(what: string, expected: Outcomes, actual: Outcomes): number {
  const wrong = [...expected].filter(([form, outcome]) => actual.get(form) !== outcome)
    .map(([form, outcome]) => `${form}: expected ${JSON.stringify(outcome)}, got ${JSON.stringify(actual.get(form))}`);
  if (wrong.length > 0) throw new Error(`${what}\n${wrong.join("\n")}`);
  return expected.size;
}

/** Throws unless `table` gives the same outcomes for both programs. Returns the number of forms. */
export async function expectAlike(what: string, table: (kind: ServerKind) => Promise<Outcomes>): Promise<number> {
  const [etcd, subject] = await Promise.all([table("etcd"), table("subject")]);
  return expectOutcomes(`${what}: the subject differs from etcd`, etcd, subject);
}

let programCount = 0;

/** A process with exactly the given arguments, in an empty directory of its own. Unlike a `Server` it need not become ready. */
export class Program implements Running {
  readonly directory: string;
  /** Standard output and standard error. */
  output = "";
  /** The exit code, or the signal that ended it; undefined while it runs. */
  end: number | string | undefined;
  readonly #child: ChildProcess;

  constructor(context: Context, command: readonly string[], environment: Record<string, string> = {}) {
    this.directory = join(context.directory, `program-${programCount++}`);
    mkdirSync(this.directory);
    this.#child = spawn(command[0], command.slice(1), {
      cwd: this.directory,
      env: { ...process.env, ...environment },
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const pipe of [this.#child.stdout!, this.#child.stderr!]) pipe.on("data", (bytes) => this.output += bytes);
    this.#child.once("error", (error) => this.end = error.message);
    this.#child.once("close", (code, signal) => this.end ??= code ?? signal!);
    context.adopt(this);
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** Whether it serves clients; false if it exits instead. */
  async serves(): Promise<boolean> {
    const isServing = (): boolean => this.output.includes("serving client traffic");
    await until(() => isServing() || this.end !== undefined, "the member serves or exits");
    return isServing();
  }

  async logs(text: string): Promise<void> {
    await until(() => this.output.includes(text), `the log holds ${text}`);
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  /** Also removes its directory: every member preallocates its WAL. */
  async stop(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    if (this.end === undefined) this.signal(signal);
    await until(() => this.end !== undefined, "the process exits");
    rmSync(this.directory, { recursive: true, force: true });
  }

  logTail(): string {
    return this.end === undefined ? `--- last lines of a log\n${this.output.split("\n").slice(-10).join("\n")}\n` : "";
  }
}

/** The words that start etcd or the server under test from any working directory. */
export function commandOf({ settings }: Context, kind: ServerKind): string[] {
  const words = (kind === "etcd" ? etcdCommand() : settings.subject).split(/\s+/);
  return words.map((word) => /^[^-/].*\//.test(word) ? join(process.cwd(), word) : word);
}

/** Flags for a member "m" on free ports, and its URLs. `peers` continues --initial-cluster. */
export function memberFlags(context: Context, { clientScheme = "http", peerScheme = "http", peers = "" } = {}) {
  const client = `${clientScheme}://127.0.0.1:${context.takePort()}`;
  const peer = `${peerScheme}://127.0.0.1:${context.takePort()}`;
  const flags = [
    ...["--name", "m", "--unsafe-no-fsync", "--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", `m=${peer}${peers}`],
  ];
  return { flags, client, peer };
}
