/** What operators do with snapshots and backups, by the manual and against it. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { LEDGER_PREFIX, STAGING_MARK } from "../ledger.ts";
import { Machine } from "../machine.ts";
import { moveAway, recover, restore, whileStopped } from "../procedures.ts";
import { type Event, exclusively, type Scene } from "./event.ts";
import { separate } from "./faults.ts";

function sourceOf({ site, random }: Scene): "snapshot" | "backup" {
  return site.setup.features.has("backup") && random.chance(0.5) ? "backup" : "snapshot";
}

/** It runs until the run ends: by the manual with `--restore-from`, or with production's settings, which write to its backup. */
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

export const RESTORES: readonly Event[] = [
  {
    name: "one member restored beside the cluster",
    needs: ["restores"],
    run(scene) {
      const { site, machine } = scene;
      return exclusively([machine], () =>
        whileStopped([machine], async () => {
          site.episode.hadStrangeDisk = true;
          moveAway(site, machine);
          if (await restore(site, machine, sourceOf(scene))) site.episode.restoredBeside.add(machine);
        }));
    },
  },
  {
    name: "cluster restored",
    needs: ["restores"],
    run(scene) {
      const { site, machine, oldDisks } = scene, machines = site.running;
      return exclusively(machines, () =>
        whileStopped(machines, async () => {
          site.episode.hadReplacement = true;
          oldDisks.keep(...machines);
          for (const other of machines) moveAway(site, other);
          await restore(site, machine, sourceOf(scene));
        }));
    },
  },
  {
    name: "each member restored as a cluster of its own",
    needs: ["restores"],
    run(scene) {
      const { site } = scene, machines = site.running;
      return exclusively(machines, () =>
        whileStopped(machines, async () => {
          site.episode.hadReplacement = site.episode.hadStrangeDisk = true;
          const source = sourceOf(scene);
          for (const machine of machines) moveAway(site, machine);
          for (const machine of machines) await restore(site, machine, source);
        }));
    },
  },
  {
    name: "recover while the others are off",
    needs: ["restores"],
    run({ site, random, machine, durationMs }) {
      const machines = site.running, others = machines.filter((other) => other !== machine);
      site.episode.hadFault = true;
      return exclusively(machines, async () => {
        for (const { computer } of others) computer.losePower();
        await whileStopped(others, async () => {
          await whileStopped([machine], () => recover(site, machine));
          if (random.chance(0.5)) await site.sleep(2 * durationMs);
        });
        if (random.chance(0.4)) await separate(site, [others], 2 * durationMs);
      });
    },
  },
  { name: "staging copy", needs: ["restores", "backup"], run: startStaging },
];
