/** One life of a deployment: it is founded, gets its clients, and goes through the episodes of a plan. */
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { join } from "node:path";
import { delay } from "../harness/until.ts";
import { describeCounts, expectSound } from "../interop/history/verdict.ts";
import { type Context, Random } from "../robustness/context.ts";
import { pick } from "./choices.ts";
import { admitGuest } from "./events/guests.ts";
import { found } from "./founding.ts";
import { heal } from "./invariants/healing.ts";
import { checkLogs } from "./invariants/logs.ts";
import { watchResources } from "./invariants/resources.ts";
import type { Occurrence } from "./pairs.ts";
import { patienceMs } from "./patience.ts";
import type { Plan, Step } from "./plan.ts";
import { Registers } from "./registers.ts";
import type { Setup } from "./setup.ts";
import type { Disk } from "./site/disk.ts";
import type { Machine } from "./site/machine.ts";
import { Operator } from "./site/operator.ts";
import { Site } from "./site/site.ts";
import { LifeEnded, Story, STORY_FILE } from "./story.ts";
import { Application } from "./typescript/application.ts";
import { Unserved, type Workload } from "./workload.ts";

/** Without locks, events may block each other forever. The life ends if an episode takes longer than this. */
const UNLOCKED_EPISODE_MS = 120_000;
const UNSERVED = "the cluster does not serve its clients";

/** A disk that a machine once had, or a copy of one. */
export interface OldDisk {
  readonly machine: Machine;
  readonly disk: Disk;
}

/**
 * Something that an event uses exclusively. An event that finds it taken waits, and starts as soon as it is released.
 */
export type Resource = Machine | "machines" | "network" | "data" | Procedure;

/** An operator runs only one procedure of each kind at a time, so these locks apply even in a life without locks. */
const PROCEDURES = ["membership", "secret", "clone"] as const;
type Procedure = typeof PROCEDURES[number];

export class Life {
  readonly site: Site;
  readonly operator: Operator;
  readonly registers: Registers;
  readonly application: Application;
  readonly story: Story;
  readonly setup: Setup;
  readonly workload: Workload;
  readonly hasLocks: boolean;
  readonly happened: Occurrence[] = [];
  /** How many of the events were followed by a verification. A life that ends early says nothing about the others. */
  verifiedCount = 0;
  /**
   * `copies` has snapshots of disks, each with the cluster's size at that time. `replaced` has the sets of disks that
   * an event has replaced together.
   */
  readonly copies: (OldDisk & { readonly size: number })[] = [];
  readonly replaced: OldDisk[][] = [];
  /** Revisions at which the data was verified. */
  readonly marks: { readonly clusterId: string; readonly revision: number }[] = [];
  /** The ID that the cluster had when it was last whole. */
  clusterId = "";
  /** Members that have lost data since the cluster was last whole. */
  readonly emptied = new Set<Machine>();
  /** A disk has been full since the cluster was last whole. */
  wasDiskFull = false;
  /** A client has filled the quota or the memory. */
  hasExceededFill = false;
  #hasBeenShortOfSpace = false;
  readonly #turns = new Map<Resource, Promise<unknown>>();
  /** The step that the calling code belongs to. */
  readonly #playing = new AsyncLocalStorage<{ beganMs: number }>();

  static async create(context: Context, setup: Setup, story: Story): Promise<Life> {
    const site = await Site.create(context, setup, story);
    const registers = await Registers.create(context, site.deployment, story, setup.features.has("users"));
    return new Life(site, await Operator.create(site), registers);
  }

  private constructor(site: Site, operator: Operator, registers: Registers) {
    this.site = site;
    this.operator = operator;
    this.registers = registers;
    this.application = new Application(site);
    this.hasLocks = !site.setup.features.has("no locks");
    this.story = site.story;
    this.setup = site.setup;
    this.workload = site.workload;
  }

  /** If so, files may be larger than usual for the rest of the life. */
  get hasBeenShortOfSpace(): boolean {
    return this.#hasBeenShortOfSpace || this.wasDiskFull || this.hasExceededFill;
  }

  /** Runs `action` after all earlier users of these resources. "machines" includes each machine. */
  using<T>(wanted: readonly Resource[], action: () => Promise<T>): Promise<T> {
    const resources = this.hasLocks ? wanted : PROCEDURES.filter((procedure) => wanted.includes(procedure));
    const taken = resources.includes("machines") ? [...resources, ...this.site.machines] : resources;
    const awaited = taken.some((resource) => typeof resource === "object") ? [...taken, "machines" as const] : taken;
    const turn = Promise.all(awaited.map((resource) => this.#turns.get(resource))).then(() => {
      this.begin();
      return action();
    });
    for (const resource of taken) this.#turns.set(resource, turn);
    return turn;
  }

  /**
   * Marks the time at which the calling event begins to act. Its wait until now does not count as an overlap with
   * others.
   */
  begin(): void {
    const playing = this.#playing.getStore();
    if (playing !== undefined) playing.beganMs = performance.now();
  }

  /** For an event that begins with a whole cluster. Without locks it begins at once. */
  async awaitWhole(): Promise<void> {
    if (this.hasLocks) await heal(this);
    this.begin();
  }

  /**
   * Notes that a member is about to lose its data, or returns false if no quorum would keep its own. That holds even
   * without locks: the manual promises nothing beyond it.
   */
  takeDataOf(machine: Machine): boolean {
    if (2 * (this.emptied.size + 1) >= this.site.members.length) return false;
    this.emptied.add(machine);
    return true;
  }

  /** Until the next verification, a member may refuse writes for lack of space or memory. */
  async expectRefusals(): Promise<void> {
    this.site.errors.allow();
    await this.workload.order("expectRefusals", { isOn: true });
  }

  /** Stops after the episode in which `isOver` becomes true, or in which data was lost. */
  async run({ episodes, seed }: Plan, isOver: () => boolean): Promise<void> {
    watchResources(this);
    await found(this);
    await this.verify();
    // The founding is judged in full, or an executable that never starts would pass.
    if (!this.hasLocks) this.story.judgeSafetyOnly();
    for (const [number, steps] of episodes.entries()) {
      this.story.endIfDataIsLost();
      if (isOver()) return;
      await admitGuest(this);
      if (episodes.slice(number).flat().some(({ event }) => event.needsCopies)) {
        const machine = pick(new Random(seed + steps[0]!.number), this.site.members);
        const disk = await this.site.copyDiskOf(machine);
        if (disk !== undefined) this.copies.push({ machine, disk, size: this.site.members.length });
      }
      this.story.step = steps.at(-1)!.number;
      this.registers.start(this.site.members.length);
      await this.#playAll(steps);
      await this.verify();
      await this.registers.judge();
      this.verifiedCount = this.happened.length;
    }
  }

  /** Waits until the cluster is whole, and checks all its data. From then until the next fault, nothing may fail. */
  async verify(): Promise<void> {
    await heal(this);
    const revision = await this.workload.order("verify", {});
    await this.application.finish();
    this.marks.push({ clusterId: this.clusterId, revision });
    this.story.comment(`all members serve all data, at revision ${revision}`);
    this.#hasBeenShortOfSpace ||= this.wasDiskFull;
    this.wasDiskFull = false;
    await this.workload.order("expectRefusals", { isOn: false });
    this.site.errors.forbid();
    await Promise.all([this.workload.order("audit", {}), this.application.start()]);
    checkLogs(this);
  }

  /** Ends the histories of the clients, also in a life that has ended early. */
  async judgeHistories(): Promise<void> {
    const [verdict] = await Promise.all([this.workload.judge(), this.registers.judge()]);
    this.story.comment(`the tenants' history has ${describeCounts(verdict)}`);
    for (const { kind, text } of verdict.violations) this.story.violate(1, kind, text);
    if (this.story.violations.length > 0) return;
    if (this.marks.length > 0) expectSound(verdict, ["writes", "reads", "events", "leases"]);
    if (this.verifiedCount > 0) assert(this.registers.operationCount > 0, "no register operation has succeeded");
  }

  async #playAll(steps: readonly Step[]): Promise<void> {
    const played = Promise.all(steps.map((step) => this.#play(step))).then(() => true);
    if (this.hasLocks) return void await played;
    if (await Promise.race([played, delay(patienceMs(UNLOCKED_EPISODE_MS))])) return;
    this.story.abort(3, "events do not end", "they wait for a cluster that does not serve");
  }

  async #play({ number, event, delayMs, seed }: Step): Promise<void> {
    await delay(delayMs);
    this.story.comment(`step ${number}: ${event.name}`);
    const { members } = this.site;
    const size = members.length;
    const playing = { beganMs: performance.now() };
    if (await this.#playing.run(playing, () => event.run(this, new Random(seed))) === "skipped") {
      return this.story.comment(`step ${number} is not possible at present`);
    }
    const isSizeKnown = size === members.length || event.sizeAfter !== undefined;
    const period = { beganMs: playing.beganMs, endedMs: performance.now() };
    this.happened.push({ name: event.name, size: isSizeKnown ? size : undefined, ...period });
  }
}

/** Runs `action` in a new life. What goes wrong is in the story; it throws only for a fault of the drill itself. */
export async function live(
  context: Context,
  setup: Setup,
  action: (life: Life) => Promise<void>,
): Promise<Life> {
  const story = new Story(join(context.directory, STORY_FILE));
  try {
    const life = await Life.create(context, setup, story);
    await action(life).catch((error) => {
      if (error instanceof LifeEnded) return;
      if (!(error instanceof Unserved)) throw error;
      story.ending ??= UNSERVED;
      story.violate(3, UNSERVED, error.message);
    });
    life.site.errors.allow();
    checkLogs(life);
    await life.judgeHistories();
    return life;
  } finally {
    story.close();
    await context.end();
  }
}
