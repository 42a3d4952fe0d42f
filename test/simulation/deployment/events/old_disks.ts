/** Disks that go back in time: snapshots of volumes that are restored, volumes that turn up again, and clones. */

import type { SimulatedDisk } from "../../../harness/simulated_disk.ts";
import type { Random } from "../../world/random.ts";
import type { Machine } from "../machine.ts";
import { hasBase } from "../procedures.ts";
import type { Site } from "../site.ts";
import { type Event, exclusively, type Scene } from "./event.ts";
import { separate } from "./faults.ts";
import { moveSome } from "./membership.ts";

/** The volumes of some machines at one moment. */
interface Moment {
  readonly ms: number;
  readonly generation: number;
  readonly volumes: ReadonlyMap<Machine, SimulatedDisk>;
}

const MOMENTS_MAX = 8;
const SNAPSHOT_INTERVAL_MS = 7000;
/** Usually enough for an empty disk to take the place of a lost one. */
const REPLACEMENT_MS = 8000;

export class OldDisks {
  readonly #site: Site;
  readonly #random: Random;
  readonly #moments: Moment[] = [];

  constructor(site: Site, random: Random) {
    this.#site = site;
    this.#random = random;
    if (site.setup.features.has("old-disks")) void this.#takeSnapshots();
  }

  /** Keeps the volumes of these machines as they are now. */
  keep(...machines: readonly Machine[]): void {
    const { nowMs: ms, generation, setup, episode } = this.#site;
    if (!setup.features.has("old-disks")) return;
    const volumes = new Map(machines.map((machine) => [machine, machine.computer.snapshot()]));
    // While the course of the data is open, the snapshot may be of a branch that will be given up.
    this.#moments.push({ ms, volumes, generation: episode.mayNeedOperator ? -1 : generation });
    if (this.#moments.length > MOMENTS_MAX) this.#moments.splice(this.#random.below(MOMENTS_MAX), 1);
  }

  /** Puts the machines back to one moment. Returns those that had a volume then. */
  revert(machines: readonly Machine[]): Machine[] {
    const site = this.#site;
    const moments = this.#moments.filter(({ volumes }) => volumes.has(machines[0]));
    if (moments.length === 0) return [];
    const { ms, generation, volumes } = this.#random.pick(moments);
    const reverted = machines.filter((machine) => volumes.has(machine));
    site.tell(() => `${reverted.map(({ name }) => name)} go back to ${ms.toFixed(0)} ms`);
    site.episode.hadOldDisk = true;
    site.episode.hadStrangeDisk ||= generation !== site.generation;
    for (const machine of reverted) site.replaceVolume(machine, machine.computer.snapshot(volumes.get(machine)));
    if (reverted.some(({ isFounding }) => isFounding)) site.hadSecondFounding = site.episode.hadStrangeDisk = true;
    const isUnarchived = ({ clusterId }: Machine): boolean =>
      clusterId !== undefined && clusterId !== site.clusterId && !hasBase(site, clusterId);
    site.hadSecondFounding ||= site.running.every((machine) => reverted.includes(machine) && isUnarchived(machine));
    return reverted;
  }

  async #takeSnapshots(): Promise<never> {
    // The first one may catch the founding.
    for (let pauseMs = this.#random.between(0, 3000);; pauseMs = this.#random.exponential(SNAPSHOT_INTERVAL_MS)) {
      await this.#site.sleep(pauseMs);
      this.keep(...this.#site.running);
    }
  }
}

/** Machines that boot from a snapshot often have no network at first, and the others may be off meanwhile. */
async function revert({ site, random, oldDisks, durationMs }: Scene, machines: readonly Machine[]): Promise<void> {
  let reverted: Machine[] = [];
  await exclusively(machines, () => void (reverted = oldDisks.revert(machines)));
  const others = site.running.filter((machine) => !reverted.includes(machine));
  const circumstance = reverted.length === 0 ? "none" : random.pick(["none", "no network", "others off"]);
  if (circumstance === "no network") await separate(site, reverted.map((machine) => [machine]), 2 * durationMs);
  if (circumstance !== "others off") return;
  site.episode.hadFault = true;
  for (const { computer } of others) computer.losePower();
  await Promise.all(others.map((machine) => machine.whileDown(() => site.sleep(3000 + 2 * durationMs))));
}

/** Members start on empty directories meanwhile, and may found a cluster or restore the backup there. */
function unmount({ site, random, machine, durationMs }: Scene): Promise<void> {
  const share = random.pick([0, 1, 1]);
  const machines = site.running.filter((other) => other === machine || random.chance(share));
  return exclusively(machines, async () => {
    const volumes = machines.map(({ computer }) => computer.snapshot());
    site.episode.hadOldDisk = site.episode.hadStrangeDisk = true;
    for (const other of machines) site.replaceVolume(other);
    await site.sleep(4000 + 2 * durationMs);
    for (const [i, other] of machines.entries()) {
      if (i === 0 || random.chance(0.7)) site.replaceVolume(other, volumes[i]);
    }
  });
}

/** The member is removed meanwhile. All addresses may change too. */
function replaceAndReturn({ site, machine }: Scene): Promise<void> {
  return exclusively([machine], async () => {
    const volume = machine.computer.snapshot();
    site.episode.hadOldDisk = true;
    site.replaceVolume(machine);
    await site.sleep(REPLACEMENT_MS);
    site.replaceVolume(machine, volume);
    if (site.random.chance(0.5)) moveSome(site, machine, 1);
  });
}

export const OLD_DISKS: readonly Event[] = [
  { name: "one disk reverted", needs: ["old-disks"], run: (scene) => revert(scene, [scene.machine]) },
  {
    name: "all disks but one reverted",
    needs: ["old-disks"],
    run(scene) {
      const others = scene.site.running.filter((machine) => machine !== scene.machine);
      return revert(scene, others.length > 0 ? others : [scene.machine]);
    },
  },
  { name: "all disks reverted", needs: ["old-disks"], run: (scene) => revert(scene, scene.site.running) },
  { name: "volumes fail to mount, and return", needs: ["old-disks"], run: unmount },
  { name: "replaced disk returns", needs: ["old-disks"], run: replaceAndReturn },
  {
    name: "disk cloned",
    needs: ["old-disks"],
    run({ site, random, machine }) {
      const original = random.pick(site.running);
      if (original === machine) return;
      return exclusively([machine, original], () => {
        site.tell(() => `${machine.name} gets a copy of the disk of ${original.name}`);
        site.episode.hadStrangeDisk = true;
        site.replaceVolume(machine, original.computer.snapshot());
      });
    },
  },
];
