/** Changes that a self-managing cluster must follow by itself: lost disks, new addresses and another size. */

import { Cluster } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { tokensOn } from "../ledger.ts";
import type { Machine } from "../machine.ts";
import type { Site } from "../site.ts";
import { type Event, exclusively, hasPeers, type Scene } from "./event.ts";
import { LONG_STALL_MS, stall } from "./faults.ts";

/** An operator waits this long for the cluster to shrink, and then leaves the machines running until it is whole. */
const SHRINK_MS = 20_000;

async function resize({ site, random }: Scene): Promise<void> {
  const { episode, machines } = site;
  if (episode.hadResize || episode.hadOldDisk) return;
  const mayShrinkToOne = site.setup.discovery !== "list" || !episode.touched.has(machines[0]);
  const size = site.size = site.size !== 3 ? 3 : mayShrinkToOne ? random.pick([1, 5]) : 5;
  site.tell(() => `the size becomes ${size}`);
  episode.hadResize = true;
  // The operator writes the lists anew.
  for (const machine of machines) machine.mistyped = undefined;
  episode.sizeMin = Math.min(episode.sizeMin, size);
  // Before the first founding, more machines than the size are a mistake that members report.
  const isUnfounded = machines.every(({ hasData }) => !hasData);
  // The list says which members are to stay, so it is shortened first.
  if (size < site.replicas && !isUnfounded) await applyList(site, site.replicas);
  for (const machine of machines) machine.configureSize(size);
  const hasShrunk = async (): Promise<boolean> => {
    const list = await site.call(machines[0], Cluster.memberList, { linearizable: true });
    return !(list instanceof EtcdError) && list.members.length === size;
  };
  if (size < site.replicas && isUnfounded) return await scale(site, size);
  // A StatefulSet deletes its pods at once, which only a cluster that keeps its quorum survives.
  const isStaged = size < site.replicas && (size === 1 || random.chance(0.5));
  episode.hadAbruptShrink = size < site.replicas && !isStaged;
  if (isStaged && !await site.until(SHRINK_MS, 1000, hasShrunk)) {
    episode.afterwards.push(() => scale(site, site.size));
  } else await scale(site, size);
}

export async function scale(site: Site, replicas: number): Promise<void> {
  const { machines, episode } = site;
  const before = site.replicas;
  site.tell(() => `${replicas} machines run`);
  site.replicas = replicas;
  for (const machine of machines.slice(replicas, before)) {
    machine.disable();
    site.onDestroyed(tokensOn(machine.computer.volume));
    // Its volume is kept only if the cluster is sure to stay the one that it belongs to.
    episode.afterwards.push(() => {
      if (!episode.isWhole || site.random.chance(0.5)) machine.computer.mount(machine.computer.newVolume());
    });
  }
  for (const machine of machines.slice(before, replicas)) {
    machine.computer.move();
    machine.enable();
  }
  await applyList(site, Math.min(before, replicas));
}

/** The list of peers is a flag, so the first `count` machines need a restart. */
async function applyList(site: Site, count: number): Promise<void> {
  if (site.setup.discovery !== "list") return;
  site.episode.hadFault = true;
  for (const machine of site.machines.slice(0, count)) {
    await machine.whileDown(() => machine.stop());
    await site.sleep(2000);
  }
}

/** `machine` gets a new address, and so does this share of the others. */
export function moveSome(site: Site, machine: Machine, share: number): void {
  site.episode.hadFault = true;
  for (const other of site.running) if (other === machine || site.random.chance(share)) other.computer.move();
}

function loseDisks({ site, random }: Scene, machines: readonly Machine[]): Promise<void> {
  const { episode, setup } = site;
  // The known limit "A shrink to one member" forbids it for a member that is to stay alone, and lists only itself.
  const isAlone = setup.discovery === "list" && site.size === 1 && site.replicas > 1;
  return exclusively(machines, () => {
    if (episode.touched.size >= episode.sizeMin || (isAlone && machines.includes(site.machines[0]))) return;
    for (const machine of machines) site.replaceVolume(machine);
    if (machines.length === 1 && random.chance(0.5)) machines[0].computer.move();
    if (!random.chance(0.3)) return;
    // The new disk stalls while its member founds or joins a cluster.
    const { computer } = random.pick(machines);
    episode.hadFault = true;
    return site.sleep(random.between(0, 4000)).then(() => stall(site, computer, random.between(0, LONG_STALL_MS)));
  });
}

/** One member restarts with a typo in its list. The member that it no longer lists may then lose its disk. */
async function mistype(scene: Scene): Promise<void> {
  const { site, random, machine } = scene;
  const { episode, running } = site;
  if (episode.hadResize || running.some(({ mistyped }) => mistyped)) return;
  const other = machine.mistyped = random.pick(running.filter((one) => one !== machine));
  episode.hadFault = true;
  await machine.whileDown(() => machine.stop());
  await site.sleep(scene.durationMs);
  if (random.chance(0.6) && other === machine.mistyped) await loseDisks(scene, [other]);
}

export function correctTypo(machine: Machine): Promise<void> {
  machine.mistyped = undefined;
  return machine.whileDown(() => machine.stop());
}

export const MEMBERSHIP: readonly Event[] = [
  { name: "resize", needs: ["membership"], run: resize },
  { name: "disk lost", needs: ["membership"], run: (scene) => loseDisks(scene, [scene.machine]) },
  { name: "all disks lost", needs: ["membership", "backup"], run: (scene) => loseDisks(scene, scene.site.running) },
  {
    name: "new addresses",
    needs: ["membership"],
    run: ({ site, random, machine }) => moveSome(site, machine, random.pick([0, 0.5, 1])),
  },
  {
    name: "typo in a list",
    needs: ["membership"],
    isPossible: (site) => site.setup.discovery === "list" && hasPeers(site),
    run: mistype,
  },
];
