/** Disks that go back in time: snapshots of volumes that are restored, volumes that turn up again, and clones. */

import type { SimulatedDisk } from "../../../harness/simulated_disk.ts";
import type { Random } from "../../world/random.ts";
import { tokensOn } from "../ledger.ts";
import type { Machine } from "../machine.ts";
import type { Site } from "../site.ts";
import { conflict, type Event, exclusively, hasPeers, type Scene } from "./event.ts";
import { separate } from "./faults.ts";
import { moveSome } from "./membership.ts";

/** The volumes of all members at one moment. */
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

  /** Those of the cluster as it is now, of which a minority can outvote no member. */
  get current(): Moment[] {
    const { generation, size } = this.#site;
    return this.#moments.filter((moment) => moment.generation === generation && moment.volumes.size === size);
  }

  /** Those of another size, or of the generation before. A restore need not know its ancestors beyond that one. */
  get earlier(): Moment[] {
    const { current } = this;
    return this.#moments.filter((moment) =>
      !current.includes(moment) && moment.generation >= this.#site.generation - 1
    );
  }

  /** Keeps the volumes as they are now, unless the membership is changing. */
  keep(): void {
    const { nowMs: ms, generation, setup, episode, running, clusterId } = this.#site;
    if (!setup.features.has("old-disks") || clusterId === "" || !episode.isWhole || episode.hadResize) return;
    const volumes = new Map(running.map((machine) => [machine, machine.computer.snapshot()]));
    if (this.#moments.length === MOMENTS_MAX) this.#moments.splice(this.#random.below(MOMENTS_MAX), 1);
    this.#moments.push({ ms, volumes, generation });
  }

  async #takeSnapshots(): Promise<never> {
    for (;;) {
      await this.#site.sleep(this.#random.exponential(SNAPSHOT_INTERVAL_MS));
      this.keep();
    }
  }
}

/**
 * Whether an old disk on this machine is a minority. It is not if it can make a quorum with members that lack an
 * acknowledged write, or with those of another size.
 */
function isMinority({ episode, running, size, ledger: { owed } }: Site, machine: Machine): boolean {
  if (episode.hadResize || !episode.hasIntactQuorum) return false;
  const intact = running.filter((other) => other !== machine && !episode.touched.has(other));
  const disks = intact.map(({ computer }) => tokensOn(computer.volume));
  return 2 * disks.filter((tokens) => owed.every(({ token }) => tokens.has(token))).length > size;
}

/** Machines that boot from a snapshot often have no network at first, and the others may be off meanwhile. */
async function revert(
  { site, random, durationMs }: Scene,
  moment: Moment,
  machines: readonly Machine[],
): Promise<void> {
  const { episode } = site;
  const reverted = machines.filter((machine) => moment.volumes.has(machine));
  const others = site.running.filter((machine) => !reverted.includes(machine));
  const circumstance = random.pick(["none", "none", "no network", "others off"]);
  const isQuorum = 2 * reverted.length > moment.volumes.size;
  site.tell(() => `${reverted.map(({ name }) => name)} go back to ${moment.ms.toFixed(0)} ms: ${circumstance}`);
  episode.hadOldDisk = true;
  episode.hadTwoClusters = moment.generation !== site.generation;
  episode.hadGivenUpQuorum = isQuorum && episode.hadTwoClusters;
  episode.hadUnseenQuorum = isQuorum && others.length > 0 && circumstance !== "none";
  for (const machine of reverted) site.replaceVolume(machine, machine.computer.snapshot(moment.volumes.get(machine)));
  if (circumstance === "no network") await separate(site, reverted.map((machine) => [machine]), 2 * durationMs);
  if (circumstance !== "others off") return;
  episode.hadFault = true;
  for (const { computer } of others) computer.losePower();
  await Promise.all(others.map((machine) => machine.whileDown(() => site.sleep(3000 + 2 * durationMs))));
}

function revertToAnyMoment(scene: Scene, machines: readonly Machine[]): Promise<void> {
  const { current, earlier } = scene.oldDisks;
  const moments = [...current, ...earlier].filter(({ volumes }) => volumes.has(machines[0]));
  return revert(scene, scene.random.pick(moments), machines);
}

/** Members start on empty directories meanwhile, and may found a cluster or restore the backup there. */
async function unmountAll({ site, random, durationMs }: Scene): Promise<void> {
  const { episode, running } = site;
  const volumes = running.map(({ computer }) => computer.snapshot());
  episode.hadOldDisk = episode.hadTwoClusters = true;
  for (const machine of running) site.replaceVolume(machine);
  await site.sleep(4000 + 2 * durationMs);
  for (const [i, machine] of running.entries()) {
    if (i === 0 || random.chance(0.7)) site.replaceVolume(machine, volumes[i]);
    else episode.hadPartialReturn = true;
  }
}

/** The member may be removed meanwhile. All addresses may change too. */
function unmountOne({ site, random, machine, durationMs }: Scene): Promise<void> {
  return exclusively([machine], async () => {
    if (!isMinority(site, machine)) return;
    const volume = machine.computer.snapshot();
    site.episode.hadOldDisk = true;
    site.replaceVolume(machine);
    await site.sleep(random.pick([durationMs, REPLACEMENT_MS]));
    if (isMinority(site, machine)) site.replaceVolume(machine, volume);
    if (random.chance(0.3)) moveSome(site, machine, 1);
  });
}

export const OLD_DISKS: readonly Event[] = [
  {
    name: "one disk reverted",
    needs: ["old-disks"],
    isPossible: hasPeers,
    async run(scene) {
      const { site, random, machine, oldDisks } = scene;
      if (!machine.isBusy && isMinority(site, machine)) await revert(scene, random.pick(oldDisks.current), [machine]);
    },
  },
  { name: "one volume fails to mount, and returns", needs: ["old-disks"], isPossible: hasPeers, run: unmountOne },
  conflict({
    name: "all disks but one reverted",
    needs: ["old-disks"],
    isPossible: hasPeers,
    run: (scene) => revertToAnyMoment(scene, scene.site.running.filter((machine) => machine !== scene.machine)),
  }),
  conflict({
    name: "all disks reverted",
    needs: ["old-disks"],
    run: (scene) => revertToAnyMoment(scene, scene.site.running),
  }),
  conflict({
    name: "disk of an earlier cluster or size returns",
    needs: ["old-disks"],
    isPossible: (_, { earlier }) => earlier.length > 0,
    run(scene) {
      const { site, random, oldDisks } = scene;
      const moment = random.pick(oldDisks.earlier);
      return revert(scene, moment, [random.pick(site.running.filter((machine) => moment.volumes.has(machine)))]);
    },
  }),
  conflict({ name: "all volumes fail to mount, and return", needs: ["old-disks"], run: unmountAll }),
  conflict({
    name: "disk cloned",
    needs: ["old-disks"],
    isPossible: hasPeers,
    run({ site, random, machine }) {
      const original = random.pick(site.running.filter((other) => other !== machine));
      site.tell(() => `${machine.name} gets a copy of the disk of ${original.name}`);
      site.episode.hadClone = true;
      site.replaceVolume(machine, original.computer.snapshot());
    },
  }),
];
