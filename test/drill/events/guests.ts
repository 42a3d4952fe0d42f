/** Members that run etcd or the last release. If the setup has such a guest, each episode begins with one. */
import { delay } from "../../harness/until.ts";
import { pick } from "../choices.ts";
import { heal } from "../invariants/healing.ts";
import type { Life, Resource } from "../life.ts";
import type { Setup } from "../setup.ts";
import type { Machine } from "../site/machine.ts";
import type { Program } from "../site/programs.ts";
import type { Event, Result } from "./event.ts";

const GUEST_MS_MAX = 8000;

function guestOf({ features }: Setup): Program | undefined {
  if (features.has("etcd member")) return "etcd";
  return features.has("last release") ? "keelson-last-release" : undefined;
}

export function replaceProgram(life: Life, machine: Machine, program: Program): Promise<void> {
  return machine.whileDown("SIGTERM", async () => {
    // A guest does not notice that its disk is empty or old.
    if (program !== "keelson" && life.emptied.has(machine)) return;
    await machine.refit({ program });
    // etcd has no --join. With a data directory, the initial cluster is ignored.
    if (!life.site.isSelfManaging && !life.emptied.has(machine)) {
      machine.clusterFlags = [life.site.initialClusterOf(life.site.members), "--initial-cluster-state=existing"];
    }
  });
}

/** The cluster must be whole. */
export async function admitGuest(life: Life): Promise<void> {
  const program = guestOf(life.setup);
  if (program === undefined || life.site.hasGuests) return;
  await replaceProgram(life, life.site.members.at(-1)!, program);
  await heal(life);
}

/** Upgrades the guests one at a time. */
async function upgradeGuests(life: Life): Promise<void> {
  if (!life.site.hasGuests) return;
  if (life.hasLocks) await heal(life);
  for (const machine of life.site.members.filter(({ program }) => program !== "keelson")) {
    await replaceProgram(life, machine, "keelson");
    if (life.hasLocks) await heal(life);
  }
}

/** Like `life.using`, for an event that a guest is not expected to survive. It follows an upgrade of all guests. */
export function withoutGuests(life: Life, resources: readonly Resource[], action: () => Result): Result {
  return life.using(guestOf(life.setup) === undefined ? resources : ["machines", ...resources], async () => {
    await upgradeGuests(life);
    life.begin();
    return await action();
  });
}

const swap: Event = {
  name: "etcd swap",
  isPossible: ({ features }) => features.has("etcd member"),
  weight: () => 4,
  run: (life, random) =>
    life.using(["machines", "data"], async () => {
      const machine = pick(random, life.site.members);
      if (life.emptied.has(machine)) return "skipped";
      const before = machine.program;
      await replaceProgram(life, machine, before === "etcd" ? "keelson" : "etcd");
      if (random.below(2) === 0) return;
      await delay(random.below(GUEST_MS_MAX));
      return await replaceProgram(life, machine, before);
    }),
};

/** If all members are upgraded, one is rolled back first. */
const upgrade: Event = {
  name: "upgrade",
  isPossible: ({ features }) => features.has("last release"),
  weight: () => 6,
  run: (life) =>
    life.using(["machines", "data"], async () => {
      await life.awaitWhole();
      await admitGuest(life);
      await upgradeGuests(life);
    }),
};

export const GUEST_EVENTS: readonly Event[] = [swap, upgrade];
