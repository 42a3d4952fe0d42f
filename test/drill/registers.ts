/** Clients that contend for a few keys, as one more application. Each history has its own keys, and ends before a restore. */
import { Traffic } from "../interop/cluster/traffic.ts";
import type { Context } from "../robustness/context.ts";
import type { Deployment } from "../robustness/pods/deployment.ts";
import { Sidecar } from "../robustness/pods/sidecar.ts";
import type { Story } from "./story.ts";

const ENDPOINT_COUNT = 3;

export class Registers {
  /** The number of operations that were checked. */
  operationCount = 0;
  readonly #context: Context;
  readonly #story: Story;
  readonly #sidecars: readonly Sidecar[];
  readonly #flags: readonly string[];
  #traffic: Promise<Traffic> | undefined;

  static async create(context: Context, deployment: Deployment, story: Story, hasUsers: boolean): Promise<Registers> {
    const sidecars = Array.from({ length: ENDPOINT_COUNT }, (_, index) => Sidecar.start(context, deployment, index));
    const login = hasUsers && deployment.isPlaintext ? ["--user=root:root"] : [];
    return new Registers(context, story, await Promise.all(sidecars), ["--profile=drill", ...login]);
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
    this.#traffic = Traffic.start(this.#context, { endpoints, clientEnvironment: {} }, this.#flags);
  }

  async judge(): Promise<void> {
    const traffic = this.#traffic;
    this.#traffic = undefined;
    if (traffic === undefined) return;
    const { violations, failures = [], counts } = await (await traffic).finish();
    this.operationCount += (counts.writes ?? 0) + (counts.reads ?? 0);
    for (const { kind, text } of violations) this.#story.violate(1, kind, text);
    for (const text of failures) this.#story.violate(1, "a response contradicts itself", text);
  }
}
