/** One life of a deployment: it is founded, gets its clients, and goes through the episodes of a plan. */
import { join } from "node:path";
import { delay } from "../harness/until.ts";
import { type Context, Random } from "../robustness/context.ts";
import { pick } from "./choices.ts";
import { admitGuest } from "./events/guests.ts";
import { found } from "./founding.ts";
import { heal } from "./invariants/healing.ts";
import { watchResources } from "./invariants/resources.ts";
import type { Occurrence } from "./pairs.ts";
import type { Plan, Step } from "./plan.ts";
import { Registers } from "./registers.ts";
import type { Setup } from "./setup.ts";
import type { Disk } from "./site/disk.ts";
import type { Machine } from "./site/machine.ts";
import { Operator } from "./site/operator.ts";
import { Site } from "./site/site.ts";
import { LifeEnded, Story } from "./story.ts";
import { Unserved, type Workload } from "./workload.ts";

/** A disk that a machine once had, or a copy of one. */
export interface OldDisk {
  readonly machine: Machine;
  readonly disk: Disk;
}

/** What an event needs for itself. An event that finds it taken waits, and then follows at once. */
export type Resource = Machine | "machines" | "network" | "data" | "secret";

export class Life {
  readonly site: Site;
  readonly operator: Operator;
  readonly registers: Registers;
  readonly story: Story;
  readonly setup: Setup;
  readonly workload: Workload;
  /** The events that took place, by episode. */
  readonly happened: Occurrence[][] = [];
  /** Snapshots of disks, and the sets of disks that an event has replaced together. */
  readonly copies: OldDisk[] = [];
  readonly replaced: OldDisk[][] = [];
  /** Revisions at which the data was verified. */
  readonly marks: { readonly clusterId: string; readonly revision: number }[] = [];
  /** Members that have lost data since the cluster was last whole. */
  readonly emptied = new Set<Machine>();
  /** A disk has been full since the cluster was last whole. */
  wasDiskFull = false;
  /** A tenant has filled the quota. */
  hasExceededFill = false;
  #hasBeenShortOfSpace = false;
  readonly #turns = new Map<Resource, Promise<unknown>>();

  static async create(context: Context, setup: Setup, story: Story): Promise<Life> {
    const site = await Site.create(context, setup, story);
    const registers = await Registers.create(context, site.deployment, story, setup.features.has("users"));
    return new Life(site, await Operator.create(site), registers);
  }

  private constructor(site: Site, operator: Operator, registers: Registers) {
    this.site = site;
    this.operator = operator;
    this.registers = registers;
    this.story = site.story;
    this.setup = site.setup;
    this.workload = site.workload;
  }

  /** Then files may be larger than usual for the rest of the life. */
  get hasBeenShortOfSpace(): boolean {
    return this.#hasBeenShortOfSpace || this.wasDiskFull || this.hasExceededFill;
  }

  /** Runs `action` after all earlier users of these resources. "machines" includes each machine. */
  using<T>(resources: readonly Resource[], action: () => Promise<T>): Promise<T> {
    const taken = resources.includes("machines") ? [...resources, ...this.site.machines] : resources;
    const awaited = taken.some((resource) => typeof resource === "object") ? [...taken, "machines" as const] : taken;
    const turn = Promise.all(awaited.map((resource) => this.#turns.get(resource))).then(action);
    for (const resource of taken) this.#turns.set(resource, turn);
    return turn;
  }

  /** Stops after the episode in which `isOver` becomes true, or in which data was lost. */
  async run({ episodes, seed }: Plan, isOver: () => boolean): Promise<void> {
    watchResources(this);
    await found(this);
    await this.verify();
    for (const [number, steps] of episodes.entries()) {
      this.story.endIfDataIsLost();
      if (isOver()) return;
      await admitGuest(this);
      if (episodes.slice(number).flat().some(({ event }) => event.needsCopies)) {
        const machine = pick(new Random(seed + steps[0]!.number), this.site.members);
        this.copies.push({ machine, disk: await this.site.copyDiskOf(machine) });
      }
      this.story.step = steps.at(-1)!.number;
      this.happened.push([]);
      this.registers.start(this.site.members.length);
      await Promise.all(steps.map((step) => this.#play(step)));
      await this.verify();
      await this.registers.judge();
    }
  }

  /** Waits until the cluster is whole, and checks all its data. */
  async verify(): Promise<void> {
    const clusterId = await heal(this);
    const revision = await this.workload.order("verify", {});
    this.marks.push({ clusterId, revision });
    this.story.comment(`all members serve all data, at revision ${revision}`);
    this.#hasBeenShortOfSpace ||= this.wasDiskFull;
    this.wasDiskFull = false;
    await this.workload.order("expectRefusals", { isOn: false });
  }

  async #play({ number, event, delayMs, seed }: Step): Promise<void> {
    await delay(delayMs);
    this.story.comment(`step ${number}: ${event.name}`);
    const { members } = this.site, size = members.length;
    if (await event.run(this, new Random(seed)) === "skipped") {
      return this.story.comment(`step ${number} is not possible at present`);
    }
    const isSizeKnown = size === members.length || event.sizeAfter !== undefined;
    this.happened.at(-1)!.push({ name: event.name, size: isSizeKnown ? size : undefined });
  }
}

/** Runs `action` in a new life. What goes wrong is in the story; it throws only for a fault of the drill itself. */
export async function live(
  context: Context,
  setup: Setup,
  action: (life: Life) => Promise<void>,
): Promise<Life> {
  const story = new Story(join(context.directory, "story.log"));
  try {
    const life = await Life.create(context, setup, story);
    await action(life).catch((error) => {
      if (error instanceof Unserved) story.violate(3, "the cluster does not serve its clients", error.message);
      else if (!(error instanceof LifeEnded)) throw error;
    });
    return life;
  } finally {
    story.close();
    await context.end();
  }
}
