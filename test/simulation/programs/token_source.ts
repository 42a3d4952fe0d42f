/** The token function of a program. It returns the token that a sign-in library keeps fresh, but misbehaves for a while. */

import { Auth } from "../../../src/client/messages/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import type { Random } from "../world/random.ts";
import { LOGIN, type Program } from "./program.ts";
import type { Stage } from "./stage.ts";

/** Two of these, with the time that a login may take, stay below the minute for which a handle retries. */
const DURATIONS_MS = [300, 3000, 12_000];
const REFRESH_MS = 1000;

export class TokenSource {
  readonly #stage: Stage;
  readonly #random: Random;
  readonly #operator: Client;
  #token = "";
  #misbehavior: ((program: Program) => string | Promise<string>) | undefined;
  #isCalled = false;

  constructor(stage: Stage, random: Random, operator: Client) {
    this.#stage = stage;
    this.#random = random;
    this.#operator = operator;
  }

  /** Runs in the program's process. */
  async get(program: Program): Promise<string> {
    if (this.#isCalled) program.fail("independence", "its token function is called twice at once");
    this.#isCalled = true;
    try {
      await program.sleep(this.#random.exponential(5));
      if (this.#misbehavior === undefined) return this.#token;
      this.#stage.coverage.count("calls of a token function that misbehaves");
      return await this.#misbehavior(program);
    } finally {
      this.#isCalled = false;
    }
  }

  /** This and the following methods run in the stage's `lab`. */
  async refresh(): Promise<void> {
    const request = { name: LOGIN.user, password: LOGIN.password };
    await this.#operator.call(Auth.authenticate, request, { signal: AbortSignal.timeout(2000) })
      .then(({ token }) => this.#token = token, () => {});
  }

  async keepFresh(isOver: () => boolean): Promise<void> {
    for (; !isOver(); await this.#stage.sleep(REFRESH_MS)) await this.refresh();
  }

  /** As after a laptop's sleep, the program's token has expired, its connections are gone, and it gets no new token. */
  async misbehave(program: Program): Promise<void> {
    const stage = this.#stage;
    const random = this.#random;
    const stale = this.#token;
    const durationMs = random.pick(DURATIONS_MS);
    const fail = () => Promise.reject(new TypeError("fetch failed"));
    const [name, misbehavior] = random.pick(Object.entries({
      "throws": fail,
      "throws late": (own: Program) => own.sleep(random.exponential(300)).then(fail),
      "returns a stale token": () => stale,
      "returns no token": () => "",
      "throws or returns a stale token": () => random.chance(0.5) ? fail() : stale,
    }));
    stage.coverage.count(`event: a token function ${name}`);
    stage.story.tell(() => `EVENT the token function of ${program.name} ${name} (${durationMs} ms)`);
    const request = { name: LOGIN.user, password: LOGIN.password };
    await this.#operator.call(Auth.userChangePassword, request, { signal: AbortSignal.timeout(2000) }).catch(() => {});
    this.#misbehavior = misbehavior;
    for (const { node } of [...stage.computers, stage.balancer.computer]) {
      stage.cloud.network.reset(node, program.process.node);
    }
    await stage.sleep(durationMs);
    this.#misbehavior = undefined;
  }
}
