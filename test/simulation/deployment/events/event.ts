/** Something that happens to a deployment. It notes in the episode what it did, and leaves the judgment to others. */

import type { Random } from "../../world/random.ts";
import type { Clients } from "../clients.ts";
import type { Machine } from "../machine.ts";
import type { Feature } from "../setup.ts";
import type { Site } from "../site.ts";
import type { OldDisks } from "./old_disks.ts";

export interface Scene {
  readonly site: Site;
  readonly clients: Clients;
  readonly oldDisks: OldDisks;
  readonly random: Random;
  /** One of the running machines. */
  readonly machine: Machine;
  /** How long a fault lasts. */
  readonly durationMs: number;
}

export interface Event {
  readonly name: string;
  /** It happens only in deployments with all of these. */
  readonly needs: readonly Feature[];
  /** Nothing else happens in its episode: the manual promises little for a disaster beside a second fault. */
  readonly isDisaster?: boolean;
  /** No seed that has its features leaves it out. */
  readonly isAlwaysOn?: boolean;
  /** Asked before each episode. Default: always. */
  isPossible?(site: Site, oldDisks: OldDisks): boolean;
  /** Resolves when the event is over. */
  run(scene: Scene): Promise<void> | void;
}

/** A disaster that starts data which can contradict the cluster's. It spares deployments that may run out of space. */
export function conflict(event: Event): Event {
  return {
    ...event,
    isDisaster: true,
    isPossible: (site, oldDisks) => site.setup.bulk === undefined && (event.isPossible?.(site, oldDisks) ?? true),
    run(scene) {
      scene.site.episode.hadConflict = true;
      return event.run(scene);
    },
  };
}

export function hasPeers({ size }: Site): boolean {
  return size > 1;
}

/** Runs `work` unless another event is working on the data directory of one of the machines. */
export async function exclusively(machines: readonly Machine[], work: () => Promise<void> | void): Promise<void> {
  if (machines.some(({ isBusy }) => isBusy)) return;
  for (const machine of machines) machine.isBusy = true;
  await work();
  for (const machine of machines) machine.isBusy = false;
}
