/** The machines of a life, with their network and disks. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "../../robustness/context.ts";
import { CLIENT_PORT, Deployment, DOMAIN } from "../../robustness/pods/deployment.ts";
import type { Mount } from "../../robustness/pods/pod.ts";
import { AFTERMATH_MS, SAMPLE_MS, Starvation } from "../../runner/starvation.ts";
import { Errors } from "../invariants/errors.ts";
import type { Setup } from "../setup.ts";
import type { Story } from "../story.ts";
import { Workload } from "../workload.ts";
import { type Disk, Disks } from "./disk.ts";
import { dataVolumeSizeOf, urlOf, WAL_SIZE } from "./flags.ts";
import { Machine } from "./machine.ts";

/** The clone's index follows the indexes of the largest cluster. There is one clone at a time. */
export const CLONE_INDEX = 5;
/** `recover` keeps the old WAL beside the new one. */
const WAL_VOLUME_SIZE = 2 * WAL_SIZE;

export class Site {
  readonly context: Context;
  readonly setup: Setup;
  readonly story: Story;
  readonly deployment: Deployment;
  readonly errors: Errors;
  readonly workload: Workload;
  readonly disks: Disks;
  /** The directory that all pods see as /scratch, and use for temporary files. */
  readonly scratch: string;
  /** The machines that the cluster should consist of. */
  readonly members: Machine[] = [];
  /** These mounts and flags apply to every member. */
  extraMounts: readonly Mount[] = [];
  extraFlags: readonly string[] = [];
  memberEnvironment: Readonly<Record<string, string>> = {};
  readonly #machines = new Map<number, Machine>();

  static async create(context: Context, setup: Setup, story: Story): Promise<Site> {
    const { features } = setup;
    const sizes = [dataVolumeSizeOf(setup), ...features.has("WAL volume") ? [WAL_VOLUME_SIZE] : []];
    const disks = new Disks(context.directory, sizes);
    let site: Site | undefined = undefined;
    // Registered first, so it runs after the pods have been deleted.
    context.onEnd(async () => {
      for (const machine of site?.machines ?? []) machine[Symbol.dispose]();
      await disks.remove();
    });
    const peers = features.has("self-managing") ? "one name" : "none";
    const deployment = await Deployment.create(context, { peers, isPlaintext: !features.has("secret") });
    return site = new Site(context, setup, story, deployment, disks);
  }

  private constructor(context: Context, setup: Setup, story: Story, deployment: Deployment, disks: Disks) {
    this.context = context;
    this.setup = setup;
    this.story = story;
    this.deployment = deployment;
    this.disks = disks;
    const starvation = new Starvation();
    let lastStarvedMs = -Infinity;
    const starvedAtMs = () => {
      const evidence = starvation.sample(this.machines.flatMap(({ pod }) => pod?.runningPid ?? []));
      if (evidence === undefined) return lastStarvedMs;
      if (performance.now() - lastStarvedMs > AFTERMATH_MS) story.comment(evidence);
      return lastStarvedMs = performance.now();
    };
    const timer = setInterval(starvedAtMs, SAMPLE_MS);
    context.onEnd(() => clearInterval(timer));
    this.errors = new Errors(story, starvedAtMs);
    this.workload = new Workload(context, setup, story, this.errors, deployment.config);
    this.scratch = join(context.directory, "scratch");
    mkdirSync(this.scratch);
  }

  get machines(): Machine[] {
    return [...this.#machines.values()];
  }

  get commonMounts(): Mount[] {
    return [{ source: this.scratch, target: "/scratch" }, ...this.extraMounts];
  }

  get isSelfManaging(): boolean {
    return this.setup.features.has("self-managing");
  }

  /** Whether a member runs another program than the one under test. */
  get hasGuests(): boolean {
    return this.members.some(({ program }) => program !== "keelson");
  }

  endpointsOf(machines: readonly Machine[]): string {
    const urls = machines.map(({ name }) => urlOf(this.setup, name, "client")).join(",");
    // Under one DNS name, a member's certificate has only its short host name.
    return this.isSelfManaging ? urls.replaceAll(`.${DOMAIN}`, "") : urls;
  }

  initialClusterOf(machines: readonly Machine[]): string {
    return `--initial-cluster=${machines.map(({ name }) => `${name}=${urlOf(this.setup, name, "peer")}`).join(",")}`;
  }

  /** The machine keeps the disk that it had when it last was a member. */
  async machine(index: number): Promise<Machine> {
    if (!this.#machines.has(index)) {
      this.#machines.set(index, new Machine(this, index, this.deployment.nameOf(index), await this.disks.create()));
    }
    return this.#machines.get(index)!;
  }

  cloneOf(original: Machine, disk: Disk): Machine {
    this.#machines.get(CLONE_INDEX)?.[Symbol.dispose]();
    const clone = new Machine(this, CLONE_INDEX, original.name, disk);
    this.#machines.set(CLONE_INDEX, clone);
    return clone;
  }

  /** A consistent copy of a member's disk, as a volume snapshot is. Undefined if the member does not run. */
  async copyDiskOf(machine: Machine): Promise<Disk | undefined> {
    const copy = await this.disks.create();
    return await machine.exclusively(async () => {
      // A command may be using the member's files.
      if (!machine.isRunning) return undefined;
      await machine.paused(async () => {
        for (const [i, volume] of copy.volumes.entries()) await volume.copyFrom(machine.disk.volumes[i]!);
      });
      this.story.command(machine.label, `cp -a ${machine.disk.name} ${copy.name}  # a snapshot of its volumes`);
      return copy;
    });
  }

  setSize(size: number): void {
    this.errors.allow();
    if (!this.isSelfManaging) return;
    this.story.command("all", `echo ${size} > /config/size`);
    this.deployment.setSize(size);
  }

  /** Tells the clients which members run. */
  announce(): void {
    const members = this.machines.filter(({ isRunning }) => isRunning).map(({ label, pod, run, program }) => ({
      name: label,
      address: `${pod!.address}:${CLIENT_PORT}`,
      run,
      isGuest: program !== "keelson",
    }));
    this.workload.order("members", { members }).catch(() => {});
  }
}
