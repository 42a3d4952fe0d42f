/** One seed: programs come and go, first in a calm cluster and then through faults. At the end the store judges them. */

import { connect } from "../../../src/client/grpc/mod.ts";
import { Auth, KV } from "../../../src/client/messages/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import type { SeedOptions, SeedResult } from "../seed_result.ts";
import { Random } from "../world/random.ts";
import { act, begin, DATA } from "./actions.ts";
import { runOutage } from "./outage.ts";
import { LOGIN, Program } from "./program.ts";
import { ROOT_LOGIN, Stage } from "./stage.ts";
import { TokenSource } from "./token_source.ts";

/** Enough for a client to give up a silent connection, and to catch up. */
const RECOVERY_MS = 50_000;
/** What a fault would otherwise seldom meet. */
const AT_FAULTS = ["put", "put", "put", "observe", "callObserve", "watch"];
const AT_TOKEN_FAULTS = ["observe", "observe", "watch", "watch", "followLeader", "lock", "register"];
const LIFE_MS_MAX = 600_000;

export function runPrograms({ seed, tellsStory }: SeedOptions): SeedResult {
  const startUsage = process.cpuUsage();
  const random = new Random(seed).branch("programs");
  const stage = new Stage(random.branch("stage"), tellsStory);
  const { lab, coverage, violations } = stage;
  lab.start(() => new Life(stage, random).live(new Random(seed).branch("tokens")).then(() => 0));
  try {
    const isOver = () => lab.exit !== undefined || violations.length > 0;
    if (!stage.cloud.run(isOver, LIFE_MS_MAX)) violations.push("the life does not end");
  } catch (error) {
    stage.fail("crash", `${error instanceof Error ? error.stack : error}`);
  }
  const { user, system } = process.cpuUsage(startUsage);
  const sum = (kind: string) =>
    [...coverage.counts].reduce((sum, [name, n]) => sum + (name.startsWith(kind) ? n : 0), 0);
  return {
    ...{ seed, violations, coverage, story: stage.story.lines, simulatedMs: stage.nowMs },
    ...{ processorMs: (user + system) / 1000, operationCount: sum("call"), faultCount: sum("event") },
  };
}

/** Waits until the cluster serves, and adds its users if it has any. */
export async function prepare(stage: Stage, operator: Client): Promise<void> {
  // Every member serves.
  for (const endpoint of stage.endpoints) {
    await using one = connect(endpoint, { connectTimeoutMs: 60_000 });
    await one.get("key");
  }
  await stage.until(() => stage.balancer.downSinceMs.size === 0);
  if (!stage.hasUsers) return;
  await operator.call(Auth.roleAdd, { name: "root" });
  for (const name of ["root", LOGIN.user]) {
    await operator.call(Auth.userAdd, { name, password: name });
    await operator.call(Auth.userGrantRole, { user: name, role: "root" });
  }
  await operator.call(Auth.enable, {});
}

class Life {
  readonly #stage: Stage;
  readonly #random: Random;
  readonly #operator: Client;
  readonly #programs = new Set<Program>();
  /** Keys of clients that were closed in a calm cluster. */
  readonly #revoked: string[] = [];
  #programCount = 0;
  #isResting = false;

  constructor(stage: Stage, random: Random) {
    this.#stage = stage;
    this.#random = random;
    this.#operator = connect(stage.endpoints, { ...ROOT_LOGIN, connectTimeoutMs: 60_000 });
    stage.onFault = () => {
      for (const program of this.#programs) {
        for (const name of AT_FAULTS) program.process.time.run(0, () => begin(program, name));
      }
    };
  }

  /** `tokens` draws the program that has a token function. */
  async live(tokens: Random): Promise<void> {
    const stage = this.#stage;
    const random = this.#random;
    await prepare(stage, this.#operator);
    const operating = this.#operate(random.branch("operator"));
    this.#launch(random.branch("lasting"), Infinity);
    this.#launch(random.branch("passing"), 3000);
    await stage.sleep(random.between(1000, 8000));
    const store = await this.#read();
    const left = this.#revoked.filter((key) => store.has(key));
    if (left.length > 0) stage.fail("close", `close() has left ${left}`);
    const misbehaving = stage.hasUsers && tokens.chance(0.7) ? this.#runWithTokenFunction(tokens) : undefined;
    const hasOutage = stage.computers.length > 1 && random.chance(0.6);
    if (hasOutage) await runOutage(stage, random.branch("outage"));
    for (let count = random.within(1, 2) - Number(hasOutage); count > 0; count--) {
      await stage.disturb(random);
      await stage.sleep(random.exponential(3000));
    }
    await misbehaving;
    this.#isResting = true;
    await operating;
    await this.#judgeHandles();
    await this.#judgeWrites();
    for (const program of this.#programs) program.process.time.run(0, () => this.#close(program));
    while (this.#programs.size > 0) await stage.sleep(100);
  }

  /** Runs a program for about `meanMs`, and then the next. */
  #launch(random: Random, meanMs: number): void {
    const program = new Program(this.#stage, random.branch("program"), `p${++this.#programCount}`, random.chance(0.4));
    const { process } = program;
    this.#programs.add(program);
    process.time.run(0, () => void act(program, () => program.isClosing || this.#isResting));
    if (meanMs === Infinity) return;
    process.time.run(random.exponential(random.pick([20, meanMs, 3 * meanMs])), () => this.#close(program));
    process.onExit(this.#stage.lab, () => this.#isResting || this.#launch(random, meanMs));
  }

  /** Starts a program that has a token function. Resolves when that function has misbehaved for the last time. */
  async #runWithTokenFunction(random: Random): Promise<void> {
    const stage = this.#stage;
    const source = new TokenSource(stage, random.branch("source"), this.#operator);
    // Even a healthy function lags behind a token that the operator has just ended, which fails requests.
    stage.isCalm = false;
    await source.refresh();
    void source.keepFresh(() => this.#programs.size === 0);
    const program = new Program(stage, random.branch("program"), "t1", random.chance(0.4), (own) => source.get(own));
    this.#programs.add(program);
    program.process.time.run(0, () => void act(program, () => program.isClosing || this.#isResting));
    for (let count = random.within(1, 2); count > 0; count--) {
      for (const name of AT_TOKEN_FAULTS) program.process.time.run(0, () => begin(program, name));
      await stage.sleep(random.exponential(1500));
      await source.misbehave(program);
    }
  }

  async #close(program: Program): Promise<void> {
    if (program.isClosing) return;
    const keys = await program.close();
    this.#revoked.push(...keys);
    this.#programs.delete(program);
  }

  /** Changes the observed keys, compacts, and makes the programs' tokens expire. */
  async #operate(random: Random): Promise<void> {
    const stage = this.#stage;
    const operator = this.#operator;
    for (let count = 0; !this.#isResting; count++) {
      const key = DATA + random.below(5);
      const options = { signal: AbortSignal.timeout(20_000) };
      const step = random.weighted({ put: 10, delete: 3, compact: 2, expire: stage.hasUsers ? 1 : 0 });
      stage.story.tell(() => `operator: ${step}`);
      try {
        if (step === "put") {
          // A map may skip a key that comes and goes, so one key is never deleted.
          const { revision } = await operator.txn().do((t) => t.put(key, `${count}`).put(`${DATA}last`, "")).commit(
            options,
          );
          stage.changes.push({ ms: stage.nowMs, revision });
        } else if (step === "delete") {
          await operator.delete(key, options);
        } else if (step === "compact") {
          // Even a fast watcher is some milliseconds behind.
          await operator.call(KV.compact, { revision: BigInt(stage.revisionBefore(stage.nowMs - 100)) }, options);
        } else {
          stage.revokedMs = Infinity;
          await operator.call(Auth.userChangePassword, { name: LOGIN.user, password: LOGIN.password }, options)
            .finally(() => stage.revokedMs = stage.nowMs);
        }
      } catch {
        // A fault, or a revision that is compacted already.
      }
      await stage.sleep(random.exponential(400));
    }
  }

  async #read(): Promise<Map<string, { readonly value: string; readonly version: number }>> {
    return new Map((await this.#operator.list("")).map((entry) => [entry.key, entry]));
  }

  async #judgeHandles(): Promise<void> {
    const stage = this.#stage;
    for (const endMs = stage.nowMs + RECOVERY_MS;;) {
      await stage.sleep(3000);
      const values = new Map([...await this.#read()].map(([key, { value }]) => [key, value]));
      const checks = [...this.#programs].flatMap(({ isClosing, lastChecks }) => isClosing ? [] : [...lastChecks]);
      const difference = checks.map((check) => check(values)).find(Boolean);
      if (!difference) return stage.coverage.count("compared with the store", checks.length);
      if (stage.nowMs > endMs) return stage.fail("state", difference);
    }
  }

  async #judgeWrites(): Promise<void> {
    const stage = this.#stage;
    const writes = stage.writes.map((write) => ({ ...write }));
    const store = await this.#read();
    // No other line shows stored data, which the comparison with the compiled world must cover.
    for (const [key, { value, version }] of store) {
      stage.story.tell(() => `stored: ${key}=${value}, version ${version}`);
    }
    for (const { key, applied, told } of writes) {
      const count = store.get(key)?.version ?? 0;
      stage.coverage.count(`writes that were told ${applied}, and ${count > 0 ? "were" : "were not"} applied`);
      if (!{ yes: [1], no: [0], maybe: [0, 1] }[applied].includes(count)) {
        stage.fail("truth", `${key} was written ${count} times, and its program was told: ${told ?? "nothing"}`);
      }
    }
  }
}
