/** The applications of a life: test/interop/workload, which checks its responses and records a history. */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { judgeHistory, type Verdict } from "../interop/history/verdict.ts";
import { programPath } from "../interop/tools.ts";
import type { Context } from "../robustness/context.ts";
import type { Errors, Failure } from "./invariants/errors.ts";
import { patienceMs } from "./patience.ts";
import { type Setup, SMALL_TRANSACTION_SIZE } from "./setup.ts";
import type { Story, Violation } from "./story.ts";

/** Each is a user and owns /NAME/. */
export const TENANTS = ["t0", "t1", "t2"] as const;
/** If the members' clocks are ahead, this file in their /config says by how many seconds. */
export const CLOCK_FILE = "clock";
/** The history is written once in this time, unless an event hurries. */
const HISTORY_SECONDS = 6;
/** For a cluster that is whole, and for one that other events may keep from serving. */
const VERIFY_MS = 60_000;
export const OUTAGE_MS = 300_000;

export interface Process {
  readonly name: string;
  /** host:port */
  readonly address: string;
  readonly run: number;
  readonly isGuest: boolean;
}

/** What a member says of its cluster in a linearizable response, or the error instead. */
export interface View {
  readonly name: string;
  readonly error?: string;
  readonly clusterId: string;
  readonly voters: readonly string[];
  readonly learners: number;
  readonly alarms: readonly string[];
}

export interface Dump {
  readonly revision: number;
  /** A checksum for each key without a lease, by its name below the prefix. */
  readonly values: Readonly<Record<string, number>>;
  /** Keys with a write that failed lately, and may still take effect. */
  readonly doubtful: readonly string[];
}

/** The arguments and the result of each order. */
interface Orders {
  /** The members that run. Clients use all of them. */
  members: [{ members: readonly Process[] }, void];
  /** Loads the data and starts the clients. Returns the number of keys. */
  start: [object, number];
  /** Fails unless every member serves writes and all data, and the watchers catch up. Returns the revision. */
  verify: [object, number];
  /** For a whole cluster: sends each kind of request once to each member, and compares their HashKV. */
  audit: [object, void];
  survey: [object, View[]];
  /** Stops a tenant's requests, or all tenants', and waits for those in flight. Holds nest. */
  hold: [{ tenant: number; isOn: boolean }, void];
  holdAll: [{ isOn: boolean }, void];
  /** Suspends the regular compaction. It nests. */
  retain: [{ isOn: boolean }, void];
  expectRefusals: [{ isOn: boolean }, void];
  /** Compacts at the current revision, and returns that. */
  compact: [object, number];
  /** From here on the cluster has the state of this revision, as a restore said. */
  fork: [{ revision: number }, void];
  /** Between these two, a command may write the keys of a tenant that is held. */
  lend: [{ tenant: number }, void];
  takeBack: [{ tenant: number }, void];
  /** `text` is the prefix. */
  dump: [{ tenant: number; text: string }, Dump];
  churn: [{ tenant: number; ms: number }, void];
  burst: [{ tenant: number; count: number }, void];
  /** `text` is the user who rewrites a key until `size` bytes are written. Returns how that ended. */
  greed: [{ text: string; size: number }, string];
  /** Writes long keys until a member's memory is full. Returns its refusal, or "" if the time was over first. */
  flood: [object, string];
  /** Deletes and compacts those keys. */
  drain: [object, void];
  /** Adds `count` users in turn. Each connects, logs in, opens 100 watchers, writes with a lease, and is deleted. */
  visit: [{ count: number }, void];
  moveLeader: [object, void];
  pauseWatchers: [{ tenant: number; ms: number }, void];
  /** Counts the values in the file `text` that a compaction at the revision has removed. */
  countCompacted: [{ text: string; revision: number }, number];
  /** Of the writes since the last such order. */
  latency: [object, { count: number; p99Ms: number }];
  /** Completes the file of the history. Later requests are not recorded. */
  endHistory: [object, void];
}

/** The cluster did not serve an order in time. */
export class Unserved extends Error {}

interface Line {
  readonly id: number;
  readonly violation?: Violation;
  readonly failure?: Failure;
  readonly result?: unknown;
  readonly error?: string;
}

export class Workload {
  readonly #child: ChildProcess;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  readonly #historyFile: string;
  #orderCount = 0;

  /** `config` is the folder of the users' certificates. */
  constructor(context: Context, setup: Setup, story: Story, errors: Errors, config: string) {
    this.#historyFile = join(context.directory, "workload.jsonl");
    const settings = {
      historyFile: this.#historyFile,
      seed: context.settings.seed,
      tenants: TENANTS.length,
      liveBytes: setup.liveSize,
      historyBytes: setup.historySize,
      bytesPerSecond: Math.ceil(setup.historySize / HISTORY_SECONDS),
      valueSizeMin: setup.valueSizeMin,
      valueSizeMax: setup.valueSizeMax,
      batchKeysMax: setup.features.has("small transactions") ? SMALL_TRANSACTION_SIZE : 100,
      isAutoCompacted: setup.features.has("packaged defaults"),
      hasUsers: setup.features.has("users"),
      certificates: setup.features.has("secret") ? config : "",
      clockFile: join(config, CLOCK_FILE),
    };
    this.#child = spawn(programPath("workload"), [JSON.stringify(settings)], { stdio: ["pipe", "pipe", "inherit"] });
    this.#child.stdin!.on("error", () => {});
    this.#child.once("exit", () => this.#failPending());
    context.onEnd(() => this.stop());
    createInterface({ input: this.#child.stdout! }).on("line", (text) => {
      const { id, violation, failure, result, error } = JSON.parse(text) as Line;
      if (violation !== undefined) return story.violate(violation.invariant, violation.kind, violation.text);
      if (failure !== undefined) return errors.judge("a request", failure);
      if (error === undefined) this.#pending.get(id)?.resolve(result);
      else this.#pending.get(id)?.reject(new Unserved(error));
      this.#pending.delete(id);
    });
  }

  order<Name extends keyof Orders>(name: Name, fields: Orders[Name][0]): Promise<Orders[Name][1]> {
    const id = ++this.#orderCount;
    const outcome = Promise.withResolvers<unknown>();
    this.#pending.set(id, outcome);
    const timeoutMs = patienceMs(name === "verify" || name === "audit" ? VERIFY_MS : OUTAGE_MS);
    this.#child.stdin!.write(`${JSON.stringify({ id, name, timeoutMs, ...fields })}\n`);
    if (this.#child.killed || this.#child.exitCode !== null) this.#failPending();
    return outcome.promise as Promise<Orders[Name][1]>;
  }

  /** Runs `action` with a switch on. */
  async during<T>(name: "hold" | "holdAll", tenant: number, action: () => Promise<T>): Promise<T> {
    await this.order(name, { tenant, isOn: true });
    try {
      return await action();
    } finally {
      await this.order(name, { tenant, isOn: false });
    }
  }

  /** Ends the history, and judges it. */
  async judge(): Promise<Verdict> {
    await this.order("endHistory", {});
    return await judgeHistory(this.#historyFile);
  }

  stop(): void {
    this.#child.kill("SIGKILL");
  }

  #failPending(): void {
    for (const { reject } of this.#pending.values()) reject(new Error("the workload has ended"));
    this.#pending.clear();
  }
}
