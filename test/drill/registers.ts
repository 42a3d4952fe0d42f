/** The linearizability checker, as one more application. Each history has keys of its own, and ends before a restore. */
import { History } from "../robustness/cluster/history.ts";
import type { Context } from "../robustness/context.ts";
import type { Deployment } from "../robustness/pods/deployment.ts";
import { Sidecar } from "../robustness/pods/sidecar.ts";
import type { Story } from "./story.ts";

const REGISTERS_PREFIX = "/registers/";
const ENDPOINT_COUNT = 3;
const FLAGS = ["--clients=4", "--pause=200ms", "--timeout=3s"];

export class Registers {
  /** The number of operations that were checked. */
  operationCount = 0;
  readonly #context: Context;
  readonly #story: Story;
  readonly #sidecars: readonly Sidecar[];
  readonly #flags: readonly string[];
  #history: History | undefined;
  #historyCount = 0;

  static async create(context: Context, deployment: Deployment, story: Story, hasUsers: boolean): Promise<Registers> {
    const sidecars = Array.from({ length: ENDPOINT_COUNT }, (_, index) => Sidecar.start(context, deployment, index));
    const login = hasUsers && deployment.isPlaintext ? ["--user=root:root"] : [];
    return new Registers(context, story, await Promise.all(sidecars), [...FLAGS, ...login]);
  }

  private constructor(context: Context, story: Story, sidecars: readonly Sidecar[], flags: readonly string[]) {
    this.#context = context;
    this.#story = story;
    this.#sidecars = sidecars;
    this.#flags = flags;
  }

  /** Spreads the clients over the first `size` members. */
  start(size: number): void {
    for (const [slot, sidecar] of this.#sidecars.entries()) sidecar.routeTo(slot % size);
    const endpoints = this.#sidecars.map(({ endpoint }) => endpoint);
    const prefix = `--prefix=${REGISTERS_PREFIX}${this.#historyCount++}`;
    this.#history = new History(this.#context, endpoints, [...this.#flags, prefix]);
  }

  async judge(): Promise<void> {
    const history = this.#history;
    this.#history = undefined;
    try {
      this.operationCount += (await history?.verdict())?.acknowledged ?? 0;
    } catch (error) {
      this.#story.violate(1, "a history is not linearizable", (error as Error).message);
    }
  }
}
