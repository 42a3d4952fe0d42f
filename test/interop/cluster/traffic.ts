/** Runs test/interop/traffic, a load that stays on while members come and go, and judges its history. */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { within } from "../../harness/until.ts";
import type { Context } from "../context.ts";
import { describeCounts, expectSound, judgeHistory, type Verdict } from "../history/verdict.ts";
import { programPath } from "../tools.ts";
import type { Cluster } from "./cluster.ts";
import type { Member } from "./member.ts";

/** After the order to stop, leases expire and watches catch up. */
const RESPONSE_TIMEOUT_MS = 300_000;
/** The load writes one key at its start, and one at its end. */
const MARK_COUNT = 2;

/** What the load has found that is not a property of its history. */
interface Report {
  /** The requests that had to succeed, and did not. */
  readonly failures?: readonly string[];
  /** The errors that were retried, with their counts. */
  readonly errors: Record<string, number>;
  /** The longest request, with its retries. */
  readonly longestMs: number;
  /** The requests on connections of their own. */
  readonly newcomers: number;
  readonly compactions: number;
  /** The reads that were refused because their revision was compacted. */
  readonly compactedReads: number;
}

let historyCount = 0;

export class Traffic {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly #path: string;
  #errors = "";

  private constructor(child: ChildProcess, path: string) {
    this.#child = child;
    this.#path = path;
    this.#lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]();
    child.stderr!.setEncoding("utf8").on("data", (text: string) => this.#errors += text);
    child.stdin!.on("error", () => {}); // #response reports the end of the process.
  }

  /** Begins to send requests to all members and to watch at each. `flags` are the program's. */
  static async start(
    context: Pick<Context, "directory" | "adopt"> & { readonly settings: { readonly seed: number } },
    cluster: Pick<Cluster, "endpoints" | "clientEnvironment">,
    flags: readonly string[] = [],
  ): Promise<Traffic> {
    const path = join(context.directory, `traffic-${historyCount++}.jsonl`);
    const args = ["run", `--endpoints=${cluster.endpoints}`, `--history=${path}`, `--seed=${context.settings.seed}`];
    const env = { ...process.env, ...cluster.clientEnvironment };
    const traffic = context.adopt(new Traffic(spawn(programPath("traffic"), [...args, ...flags], { env }), path));
    await traffic.#response();
    return traffic;
  }

  /** Requests go to the cluster's members as they are now. */
  async follow(cluster: Cluster): Promise<void> {
    await this.#order(`endpoints ${cluster.endpoints}`);
  }

  async watch(member: Member): Promise<void> {
    await this.#order(`watch ${member.endpoint}`);
  }

  async unwatch(member: Member): Promise<void> {
    await this.#order(`unwatch ${member.endpoint}`);
  }

  /** The profile "faults" needs this before a member's process starts again. */
  async restarting(member: Member): Promise<void> {
    await this.#order(`restart ${member.endpoint}`);
  }

  async noteFault(text: string): Promise<void> {
    await this.#order(`fault ${text}`);
  }

  /** Ends the load, and returns what it and the judge have found. */
  async finish(): Promise<Report & Verdict> {
    const report = JSON.parse(await this.#order("stop")) as Report;
    return { ...report, ...await judgeHistory(this.#path) };
  }

  /** Ends the load. Throws if a client saw what it may not, or if the load has shown too little. Returns a summary. */
  async judge(): Promise<string> {
    const result = await this.finish();
    const { failures, counts, newcomers, longestMs } = result;
    const errors = Object.entries(result.errors).map(([text, count]) => `${count} x ${text}`).join("; ") || "none";
    expectSound(result, failures === undefined ? ["writes", "reads", "events", "leases"] : []);
    if (failures !== undefined) throw new Error(`clients saw:\n${failures.join("\n")}\nretries: ${errors}`);
    if (counts.writes! <= MARK_COUNT) throw new Error("no worker's write has succeeded");
    if (counts.silentWatches !== undefined) throw new Error(`${counts.silentWatches} watches have had no event`);
    const visits = newcomers > 0 ? `, ${newcomers} requests on connections of their own` : "";
    return `${describeCounts(result)}${visits}, longest ${longestMs} ms, retries: ${errors}`;
  }

  stop(): Promise<void> {
    this.#child.kill("SIGKILL");
    return Promise.resolve();
  }

  logTail(): string {
    return this.#errors === "" ? "" : `--- traffic\n${this.#errors}\n`;
  }

  #order(line: string): Promise<string> {
    this.#child.stdin!.write(`${line}\n`);
    return this.#response();
  }

  async #response(): Promise<string> {
    const { done, value } = await within(RESPONSE_TIMEOUT_MS, this.#lines.next());
    if (done) throw new Error(`the load ended: ${this.#errors}`);
    return value;
  }
}
