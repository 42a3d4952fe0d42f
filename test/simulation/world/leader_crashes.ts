/**
 * Successive leaders lose power in the middle of replication. Each first loses its messages to some or all peers, from an append
 * or a commit on, and stays down until its successor fails too. So logs end in different entries of different terms, as
 * in figure 8 of the Raft paper.
 */

import type { Machine, Process } from "./machine.ts";
import type { Random } from "./random.ts";
import type { Scheduled } from "./scheduler.ts";
import type { World } from "./world.ts";

/** A leader's first append is its election. */
export type LeaderStep = "append" | "commit";

/** From the step to the power loss. The leader appends further entries meanwhile. */
const UNHEARD_MS_MIN = 100;
const UNHEARD_MS_MAX = 1000;
/** A member starts again by then, in case the others cannot elect a successor. */
const DOWN_MS_MAX = 4000;

export class LeaderCrashes {
  readonly #world: World;
  readonly #random: Random;
  readonly #endMs: number;
  /** The steps at which the next leaders fail. */
  #steps: LeaderStep[] = [];
  #unheardShare = 1;
  #down: { readonly machine: Machine; readonly start: Scheduled } | undefined;

  constructor(world: World, random: Random, endMs: number) {
    this.#world = world;
    this.#random = random;
    this.#endMs = endMs;
  }

  begin(): void {
    if (this.#steps.length > 0) return;
    const random = this.#random;
    // The first ones leave entries behind, and the last ones have begun to replicate them.
    this.#steps = [...Array(random.pick([2, 2, 3])).fill("append"), ...Array(random.within(1, 2)).fill("commit")];
    this.#unheardShare = random.pick([0.5, 1, 1, 1]);
  }

  /** Called before the leader sends anything about the step. */
  onStep(process: Process, step: LeaderStep): void {
    if (step !== this.#steps[0] || process.unheardBy !== undefined) return;
    const world = this.#world;
    const random = this.#random;
    const crashMs = world.scheduler.nowMs + random.between(UNHEARD_MS_MIN, UNHEARD_MS_MAX);
    if (crashMs >= this.#endMs) return;
    this.#steps.shift();
    process.unheardBy = world.machines.filter(() => random.chance(this.#unheardShare)).map(({ memberId }) => memberId);
    world.disturbedUntilMs = Math.max(world.disturbedUntilMs, crashMs + DOWN_MS_MAX);
    world.coverage.count(`leaders crashed after their ${step}`);
    world.story.tell(() => `${process.machine.name} loses its messages from this ${step} on`);
    world.scheduler.at(crashMs, () => this.#crash(process));
  }

  #crash(process: Process): void {
    const { machine } = process;
    if (machine.process !== process) return;
    this.#down?.start.cancel();
    this.#down?.machine.start();
    machine.crash();
    this.#down = { machine, start: this.#world.scheduler.after(DOWN_MS_MAX, () => machine.start()) };
  }
}
