/** Wipes, restarts at new addresses and resizes under load. The test never runs a membership command. */
import { delay } from "../../../harness/until.ts";
import { goProgram } from "../../../interop/tools.ts";
import { ROOT_USER } from "../../../runner/mod.ts";
import { History } from "../../cluster/history.ts";
import type { Case, Context } from "../../context.ts";
import { Deployment } from "../../pods/deployment.ts";
import { Sidecar } from "../../pods/sidecar.ts";

/** `--rounds` sets another number. */
const STEPS = 200;
const SIZES = [3, 5, 3, 1];
/** Members with clients of their own. While the size is 1, all clients use the first. */
const ENDPOINT_COUNT = 3;
/** Short elections keep the steps short, and a small log makes members that return need a snapshot. */
const FLAGS = [
  ...["--heartbeat-interval=50", "--election-timeout=500"],
  ...["--snapshot-count=400", "--snapshot-catchup-entries=100"],
];
/** Some members are killed once more within this time of their start, while they join. */
const INTERRUPTION_MS_MAX = 1500;

export const autopilotChurn: Case = {
  name: "autopilot_churn",
  about:
    "200 wipes, restarts at new addresses and resizes (1, 3, 5, 3) heal by themselves; the history is linearizable",
  nightly: "takes about 20 minutes",
  needs: [ROOT_USER, goProgram("history")],
  isTimed: true,
  timeoutMs: 60 * 60_000,
  async run(context) {
    const deployment = await Deployment.create(context, { peers: "one name", flags: FLAGS });
    await deployment.startAll();
    await deployment.untilWhole();
    const sidecars = await Promise.all(
      Array.from({ length: ENDPOINT_COUNT }, (_, index) => Sidecar.start(context, deployment, index)),
    );
    const history = new History(context, sidecars.map(({ endpoint }) => endpoint), ["--clients=6", "--pause=40ms"]);
    const churn = new Churn(context, deployment, history, sidecars);
    const steps = context.settings.rounds ?? STEPS;
    for (let step = 1; step <= steps; step++) await churn.step(step);
    const verdict = await history.verdict();
    return `${[...churn.counts].map(([kind, count]) => `${count} ${kind}s`).join(", ")}; ${verdict.operations} ` +
      `operations, ${verdict.acknowledged} acknowledged, linearizable; at most ${verdict.longestWithoutWriteMs} ms ` +
      `without a write (${verdict.longestWithoutWriteDuring})`;
  },
};

class Churn {
  readonly counts = new Map<string, number>([["wipe", 0], ["restart", 0], ["resize", 0]]);
  readonly #context: Context;
  readonly #deployment: Deployment;
  readonly #history: History;
  readonly #sidecars: readonly Sidecar[];

  constructor(context: Context, deployment: Deployment, history: History, sidecars: readonly Sidecar[]) {
    this.#context = context;
    this.#deployment = deployment;
    this.#history = history;
    this.#sidecars = sidecars;
  }

  get #size(): number {
    return SIZES[this.counts.get("resize")! % SIZES.length]!;
  }

  /** Returns when the cluster is complete again. */
  async step(number: number): Promise<void> {
    const { random } = this.#context, before = this.#size;
    // The only copy is not wiped.
    const kinds = before === 1 ? ["restart", "resize"] : ["wipe", "wipe", "restart", "restart", "resize"];
    const kind = kinds[random.below(kinds.length)]!;
    this.counts.set(kind, this.counts.get(kind)! + 1);
    // Five members tolerate two at once.
    const victims = [...new Set(Array.from({ length: before === 5 ? 2 : 1 }, () => random.below(before)))];
    const text = `step ${number}: ${kind} ${kind === "resize" ? `to ${this.#size}` : victims} of ${before}`;
    this.#history.fault(text);
    const sinceMs = performance.now();
    try {
      if (kind === "resize") await this.#resize(before, this.#size);
      else for (const index of victims) await this.#replacePod(index, kind === "wipe");
      await this.#deployment.untilWhole(this.#size);
    } catch (error) {
      throw new Error(`${text}: ${(error as Error).message}`);
    }
    if (process.env["KEELSON_VERBOSE"] === "1") console.log(`${text}, ${Math.round(performance.now() - sinceMs)} ms`);
  }

  async #replacePod(index: number, isWiped: boolean): Promise<void> {
    const { random } = this.#context, deployment = this.#deployment;
    if (isWiped) await deployment.wipe(index);
    else await deployment.stop(index, random.below(2) === 0 ? "SIGTERM" : "SIGKILL");
    await this.#start(index);
    if (random.below(4) !== 0) return;
    await delay(random.below(INTERRUPTION_MS_MAX));
    await deployment.stop(index);
    await this.#start(index);
  }

  async #start(index: number): Promise<void> {
    for (const [slot, sidecar] of this.#sidecars.entries()) if (sidecar.index === index) this.#route(slot, index);
    await this.#deployment.start(index);
  }

  /** Pods go at once from 5 to 3, as in a StatefulSet. From 3 to 1 they stay until the cluster has removed them. */
  async #resize(from: number, to: number): Promise<void> {
    const deployment = this.#deployment;
    if (to === 1) { for (let slot = 1; slot < ENDPOINT_COUNT; slot++) this.#route(slot, 0); }
    deployment.setSize(to);
    for (let index = from; index < to; index++) await deployment.start(index);
    if (to === 1) await deployment.untilComplete(to);
    // A volume that is kept comes back with the next growth, with the data of a removed member.
    for (let index = to; index < from; index++) {
      await (this.#context.random.below(2) === 0 ? deployment.wipe(index) : deployment.stop(index, "SIGTERM"));
    }
    if (from !== 1) return;
    await deployment.untilComplete(to);
    for (let slot = 1; slot < ENDPOINT_COUNT; slot++) this.#route(slot, slot);
  }

  #route(slot: number, index: number): void {
    this.#history.restarting(slot);
    this.#sidecars[slot]!.routeTo(index);
  }
}
