/** Failures that destroy nothing: of processes, disks, the network, DNS and the object store. */

import type { Computer } from "../../os/mod.ts";
import { type Machine, WAL_PATHS } from "../machine.ts";
import type { Feature } from "../setup.ts";
import type { Site } from "../site.ts";
import type { Event, Scene } from "./event.ts";

/** Longer than a spare waits, and shorter than the grace period of a member that is told to stop. */
export const LONG_STALL_MS = 22_000;

function fault(name: string, feature: Feature, run: Event["run"]): Event {
  return {
    name,
    needs: [feature],
    run(scene) {
      scene.site.episode.hadFault = true;
      return run(scene);
    },
  };
}

function powerOff(site: Site, machine: Machine, durationMs: number): Promise<void> {
  machine.computer.losePower();
  return machine.whileDown(() => site.sleep(durationMs));
}

export function stall(site: Site, computer: Computer, durationMs: number): Promise<void> {
  site.tell(() => `the disk of ${computer.name} stalls for ${durationMs.toFixed(0)} ms`);
  computer.stalledUntilMs = site.nowMs + durationMs;
  return site.sleep(durationMs);
}

/** Each group reaches only its own machines for that time. */
export async function separate(site: Site, groups: readonly (readonly Machine[])[], durationMs: number): Promise<void> {
  site.episode.hadFault = true;
  const setSides = (sideOf: (group: number) => number): void => {
    groups.forEach((group, i) => group.forEach(({ computer }) => computer.side = sideOf(i)));
    site.cloud.updateLinks();
  };
  const first = 1 + site.random.below(1_000_000);
  site.tell(() => `cut off: ${groups.map((group) => group.map(({ name }) => name).join("+")).join(", ")}`);
  setSides((group) => first + group);
  await site.sleep(durationMs);
  site.tell(() => "a partition ends");
  setSides(() => 0);
}

/** Some resolvers keep the records of now, and lack a part of them. */
async function freezeDns({ site, random, machine, durationMs }: Scene): Promise<void> {
  site.episode.hadWrongDns = true;
  const askers = site.running.filter((other) => other === machine || random.chance(0.5));
  for (const { computer } of askers) {
    const share = random.pick([0, 0.5, 1]);
    const known = site.running.filter((other) => other.computer === computer || random.chance(share));
    const records = known.map((other) => ({ name: other.name, address: other.computer.address }));
    computer.wrongDns = (name) =>
      records.filter((record) => record.name === name || site.cloud.services.has(name)).map(({ address }) => address);
    site.tell(() => `${computer.name} resolves only ${records.map(({ name }) => name)}`);
  }
  await site.sleep(2 * durationMs);
  for (const { computer } of askers) computer.wrongDns = undefined;
}

export const FAULTS: readonly Event[] = [
  fault("kill", "processes", ({ site, machine, durationMs }) => {
    machine.process?.signal("SIGKILL");
    return machine.whileDown(() => site.sleep(durationMs));
  }),
  fault("restart", "processes", ({ machine }) => machine.whileDown(() => machine.stop())),
  fault("rolling restart", "processes", async ({ site }) => {
    for (const machine of site.running) {
      await machine.whileDown(() => machine.stop());
      await site.sleep(3000);
    }
  }),
  fault("power loss", "processes", ({ site, machine, durationMs }) => powerOff(site, machine, durationMs)),
  fault("long absence", "processes", ({ site, machine }) => powerOff(site, machine, 25_000)),
  fault("power loss everywhere", "processes", async ({ site, random, durationMs }) => {
    await Promise.all(site.running.map((machine) => powerOff(site, machine, random.between(0, durationMs))));
  }),
  fault("power loss at a disk operation", "processes", async ({ site, random, durationMs }) => {
    const computers = site.running.filter(() => random.chance(0.5)).map(({ computer }) => computer);
    for (const computer of computers) computer.operationsLeft = random.below(random.pick([10, 60]));
    await site.sleep(2 * durationMs);
    for (const computer of computers) computer.operationsLeft = Infinity;
  }),
  fault("pause", "processes", ({ site, machine, durationMs }) => {
    for (const { time } of machine.computer.processes) time.pauseUntil(site.nowMs + durationMs);
    return site.sleep(durationMs);
  }),
  fault("slow disk", "processes", async ({ site, random, machine: { computer }, durationMs }) => {
    if (random.chance(0.5)) computer.syncMs = random.pick([30, 300]);
    else computer.stalledUntilMs = site.nowMs + durationMs;
    await site.sleep(durationMs);
    computer.healDisk();
  }),
  fault("long stall", "processes", ({ site, machine }) => stall(site, machine.computer, LONG_STALL_MS)),
  fault("stalled WAL, then a power loss", "processes", async ({ site, random, machine, durationMs }) => {
    const { computer } = machine;
    computer.stalledPaths = WAL_PATHS;
    computer.stalledUntilMs = site.nowMs + durationMs;
    await site.sleep(durationMs - 1);
    if (random.chance(0.4)) return computer.losePower();
    // The power goes while the backlog is written, perhaps by a member that is stopping.
    computer.operationsLeft = random.below(20);
    await (random.chance(0.5) ? machine.whileDown(() => machine.stop()) : site.sleep(1000));
    computer.healDisk();
  }),
  fault("isolation", "network", ({ site, machine, durationMs }) => separate(site, [[machine]], 2 * durationMs)),
  fault("partition", "network", ({ site, random, durationMs }) => {
    return separate(site, [site.running.filter(() => random.chance(0.5))], 2 * durationMs);
  }),
  fault("wrong DNS", "network", freezeDns),
  {
    name: "archivers killed",
    needs: ["backup"],
    run({ site }) {
      site.episode.hadArchiverKill = true;
      for (const { computer } of site.running) {
        for (const process of computer.processes) if (process.args[1] === "run") process.signal("SIGKILL");
      }
    },
  },
  {
    name: "object store fails",
    needs: ["backup"],
    async run({ site, random, durationMs }) {
      site.episode.hadStoreFault = true;
      site.cloud.storeFailureRate = random.pick([0.3, 1]);
      await site.sleep(3 * durationMs);
      site.cloud.storeFailureRate = 0;
    },
  },
];
