/** Runs one table of input forms against etcd and the server under test. */
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { until, type Waiting, within } from "../harness/until.ts";
import { type End, Process } from "../processes/process.ts";
import { type Context, removeWhenFree } from "./context.ts";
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

const STOP_TIMEOUT_MS = 60_000;

let programCount = 0;

/** A process with exactly the given arguments, in an empty directory of its own. Unlike a `Server` it need not become ready. */
export class Program extends Process {
  readonly directory: string;

  constructor(context: Context, command: readonly string[], environment: Record<string, string> = {}) {
    const directory = join(context.directory, `program-${programCount++}`);
    mkdirSync(directory);
    super(`${directory}.log`);
    this.directory = directory;
    context.adopt(this.launch(command, { directory, environment }));
  }

  /** Whether it serves clients; false if it exits instead. */
  async serves(waiting?: Waiting): Promise<boolean> {
    const isServing = (): boolean => this.log().includes("serving client traffic");
    await until(() => !this.isRunning || isServing(), "the member serves or exits", waiting);
    return isServing();
  }

  /** Also removes its directory: every member preallocates its WAL. */
  override async stop(signal: NodeJS.Signals = "SIGKILL"): Promise<End> {
    const end = await within(STOP_TIMEOUT_MS, super.stop(signal));
    await removeWhenFree(this.directory);
    return end;
  }

  /** Empty once it was stopped, since a table of forms starts many. */
  override logTail(): string {
    return existsSync(this.directory) ? super.logTail() : "";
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
