/** What operators do with snapshots and backups, by the manual and against it. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { LEDGER_PREFIX, STAGING_MARK } from "../ledger.ts";
import { DATA_DIRECTORY, Machine } from "../machine.ts";
import { moveAway, recover, restore, whileStopped } from "../procedures.ts";
import { conflict, type Event, hasPeers, type Scene } from "./event.ts";
import { separate } from "./faults.ts";

function sourceOf({ site, random }: Scene): "snapshot" | "backup" {
  return site.setup.features.has("backup") && random.chance(0.5) ? "backup" : "snapshot";
}

/** It runs until the run ends: by the manual with `--restore-from`, or with production's settings, which name its backup. */
async function startStaging({ site, random }: Scene): Promise<void> {
  if (site.staging !== undefined) return;
  const staging = new Machine(site, "staging", true);
  staging.onlyReadsBackup = random.chance(0.3);
  const restoresItself = staging.onlyReadsBackup || site.setup.restoresIfEmpty;
  if (!restoresItself && !await restore(site, staging, "backup")) return staging.disable();
  site.staging = staging;
  staging.enable();
  const write = async (): Promise<never> => {
    for (let number = 0;; number++) {
      const key = utf8(LEDGER_PREFIX + STAGING_MARK + String(number).padStart(5, "0"));
      await site.call(staging, KV.put, { key, value: utf8("x") });
      await site.sleep(1500);
    }
  };
  void write();
  await site.sleep(8000);
}

/** etcdutl records no ancestors in a restored directory. Nothing would then tie an old disk to it. */
async function sometimesAsEtcdutl({ site, random, machine }: Scene): Promise<void> {
  if (site.setup.features.has("old-disks") || random.chance(0.5)) return;
  const disk = machine.computer.volume.attach({ seed: 0 });
  await disk.remove(`${DATA_DIRECTORY}/member/history`);
  await disk.syncDirectory(`${DATA_DIRECTORY}/member`);
}

function restoreCluster(scene: Scene): Promise<void> {
  const { site, machine } = scene;
  const source = sourceOf(scene);
  return whileStopped(site.running, async () => {
    for (const other of site.running) moveAway(site, other);
    const isRestored = await restore(site, machine, source);
    site.episode.hadReplacement = site.episode.hadPlannedRestore = true;
    if (isRestored && source === "snapshot") await sometimesAsEtcdutl(scene);
  });
}

/** The survivor may lack the last writes, and the others may return without seeing it. */
async function recoverBeside({ site, random, machine, durationMs }: Scene): Promise<void> {
  const others = site.running.filter((other) => other !== machine);
  if (random.chance(0.3)) await separate(site, [[machine]], durationMs);
  site.episode.hadFault = true;
  site.episode.recovered = machine;
  for (const { computer } of others) computer.losePower();
  await whileStopped(others, async () => {
    if (!await whileStopped([machine], () => recover(site, machine))) {
      site.fail("command", "recover refuses a survivor");
    }
    if (random.chance(0.5)) await site.sleep(2 * durationMs);
  });
  if (random.chance(0.4)) await separate(site, [others], 2 * durationMs);
}

export const RESTORES: readonly Event[] = [
  { name: "cluster restored", needs: ["restores"], isDisaster: true, run: restoreCluster },
  conflict({
    name: "one member restored beside the cluster",
    needs: ["restores"],
    isPossible: hasPeers,
    run(scene) {
      const { site, machine } = scene;
      return whileStopped([machine], async () => {
        moveAway(site, machine);
        const source = sourceOf(scene);
        if (!await restore(site, machine, source)) return;
        site.episode.restoredBeside = machine;
        if (source === "snapshot") await sometimesAsEtcdutl(scene);
      });
    },
  }),
  conflict({
    name: "each member restored as a cluster of its own",
    needs: ["restores"],
    isPossible: hasPeers,
    run(scene) {
      const { site } = scene;
      const source = sourceOf(scene);
      return whileStopped(site.running, async () => {
        for (const machine of site.running) moveAway(site, machine);
        for (const machine of site.running) await restore(site, machine, source);
        site.episode.hadReplacement = true;
      });
    },
  }),
  conflict({ name: "recover while the others are off", needs: ["restores"], isPossible: hasPeers, run: recoverBeside }),
  // It happens alone, since a copy rightly takes the backup if production is down from the restore on.
  { name: "staging copy", needs: ["restores", "backup"], isDisaster: true, run: startStaging },
];
