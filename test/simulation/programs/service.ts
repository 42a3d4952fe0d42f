/** A typical service during an outage of one member: it follows its configuration, and may hold locks. */

import { EtcdError, type Observed } from "../../../src/client/mod.ts";
import type { Random } from "../world/random.ts";
import { Program } from "./program.ts";
import type { Stage } from "./stage.ts";

export const CONFIG = "config/value";
const DEFAULT_TTL_MS = 10_000;

export interface Expectation {
  /** When the member failed. */
  readonly startMs: number;
  /** Of a change of `CONFIG` that the failed member has missed. */
  readonly revision: number;
  /** From now, for the failover. */
  readonly limitMs: number;
  /** The time that an observer has to log in and load again, after its token was revoked. */
  readonly loginMs: number;
  readonly keepsLocks: boolean;
}

/** Its methods are called in the stage's `lab`. */
export class Service {
  readonly isBalanced: boolean;
  readonly #program: Program;
  /** Two more instances, whose first call comes as the member fails, and when that has long been unable to serve. */
  readonly #early: Program;
  readonly #late: Program;
  readonly #lapses: string[] = [];
  /** The calls to make as the member fails. */
  readonly #calls = new Map<string, () => Promise<unknown>>();
  /** What to report of each call that has not ended. */
  readonly #waiting = new Set<string>();
  #config!: Observed;
  /** The last revision at which `#config` said that it was current. */
  #currentRevision = 0;
  #lost: AbortSignal | undefined;

  constructor(stage: Stage, random: Random, index: number) {
    this.isBalanced = random.chance(0.7);
    this.#program = new Program(stage, random.branch("program"), `s${index}`, this.isBalanced);
    this.#early = new Program(stage, random.branch("early"), `s${index}-early`, this.isBalanced);
    this.#late = new Program(stage, random.branch("late"), `s${index}-late`, this.isBalanced && random.chance(0.3));
  }

  start(): Promise<void> {
    const program = this.#program;
    const { etcd, name, random } = program;
    return program.run(async () => {
      // Concurrent requests fill the pool of `fetch` with connections to every member.
      await Promise.all(Array.from({ length: random.pick([1, 1, 4, 12]) }, () => etcd.get(CONFIG)));
      this.#config = await etcd.observe(CONFIG);
      this.#config.subscribe(() => {
        const { revision, isCurrent } = this.#config;
        program.tell(`is at ${revision}, current: ${isCurrent}`);
        if (isCurrent) this.#currentRevision = revision;
      });
      // Each call helps the client to notice a failure, so some services make none.
      if (random.chance(0.25)) return;
      this.#lost = (await etcd.lock(`${name}/kept`)).lost;
      this.#lost.addEventListener("abort", () => program.tell("loses its lock"));
      if (random.chance(0.4)) return;
      const lease = await etcd.lease(60);
      const [own, shared, registration] = await Promise.all([
        etcd.lock(`${name}/own`),
        etcd.lock(`${name}/shared`, { lease }),
        etcd.register(`${name}/address`, "x"),
      ]);
      const calls = {
        "get": () => etcd.get(CONFIG),
        "lock": () => etcd.lock(`${name}/a`),
        "lock with a lease": () => etcd.lock(`${name}/b`, { lease }),
        "tryLock with a lease": () => etcd.tryLock(`${name}/c`, { lease }),
        "release": () => own.release(),
        "release with a lease": () => shared.release(),
        "release of a registration": () => registration.release(),
      };
      for (const [what, call] of Object.entries(calls)) if (random.chance(0.4)) this.#calls.set(what, call);
    });
  }

  /** They may fail, as after `connectTimeoutMs`, but must not wait for the failed member. */
  beginCalls(): void {
    for (const [what, call] of this.#calls) void this.#call(this.#program, what, call);
    void this.#call(this.#early, "get with the first login", () => this.#early.etcd.get(CONFIG));
  }

  async #call(program: Program, what: string, make: () => Promise<unknown>): Promise<unknown> {
    const lapse = `${program.description}: ${what} hangs`;
    this.#waiting.add(lapse);
    await program.stage.sleep(program.random.exponential(50));
    const result = await program.run(() => program.call(what, "handle", make));
    this.#waiting.delete(lapse);
    program.stage.coverage.count("failover: calls that ended");
    return result;
  }

  /** Resolves to what went wrong. */
  async judge({ startMs, revision, limitMs, loginMs, keepsLocks }: Expectation): Promise<string[]> {
    const { stage, description } = this.#program;
    const config = this.#config;
    await stage.sleep(limitMs);
    stage.coverage.count(`failover: observers ${this.isBalanced ? "behind the balancer" : "with all URLs"}`);
    // An observer that has completed the failover is interrupted again whenever the operator revokes its token.
    const isLoggingIn = this.#currentRevision >= revision && stage.nowMs < stage.revokedMs + loginMs;
    if ((!config.isCurrent || config.revision < revision) && !isLoggingIn) {
      this.#lapses.push(`${description}: its observer is not current`);
    }
    this.#reportWaiting();
    await Promise.race([Promise.all([this.#read(), this.#write()]), stage.sleep(limitMs)]);
    this.#reportWaiting();
    if (keepsLocks && this.#lost !== undefined) {
      await stage.until(() => stage.nowMs > startMs + DEFAULT_TTL_MS);
      stage.coverage.count("failover: locks that had to survive");
      if (this.#lost.aborted) this.#lapses.push(`${description}: its lock is lost`);
    }
    return this.#lapses;
  }

  #read(): Promise<void> {
    return this.#mustSucceed(this.#program, "get after the failover", () => this.#program.etcd.get(CONFIG));
  }

  /** A write is not repeated, so it shows which member the client has chosen. */
  #write(): Promise<void> {
    return this.#mustSucceed(this.#late, "put of a new client", () => this.#late.etcd.put(this.#late.name, "x"));
  }

  async #mustSucceed(program: Program, what: string, make: () => Promise<unknown>): Promise<void> {
    const result = await this.#call(program, what, make);
    if (result instanceof EtcdError) this.#lapses.push(`${program.description}: ${what} fails: ${result.message}`);
  }

  #reportWaiting(): void {
    this.#lapses.push(...this.#waiting);
    this.#waiting.clear();
  }

  async close(): Promise<void> {
    await Promise.all([this.#program, this.#early, this.#late].map((program) => program.run(() => program.close())));
  }
}
