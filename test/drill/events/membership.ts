/** Members that lose their disks, and changes of the size, by the procedures of the manual. */
import type { Random } from "../../robustness/context.ts";
import { pick } from "../choices.ts";
import { heal } from "../invariants/healing.ts";
import type { Life } from "../life.ts";
import type { Machine } from "../site/machine.ts";
import { type Event, onOne } from "./event.ts";

const SIZES = [1, 3, 3, 5];

/** Gives a stopped machine an empty disk. */
export async function emptyDisk(life: Life, machine: Machine): Promise<void> {
  await machine.shutDown();
  machine.disk = await life.site.disks.create();
  life.emptied.add(machine);
}

/** Starts a machine that is not a member yet. With etcd's flags its disk must be empty. */
export async function join({ site, operator }: Life, machine: Machine): Promise<void> {
  if (!site.isSelfManaging) {
    const others = site.members.filter((other) => other !== machine && other.isRunning);
    const login = operator.needsLogin ? ["--join-user=root", "--join-password=root"] : [];
    machine.clusterFlags = [`--join=${site.endpointsOf(others)}`, ...login];
    if (machine.program === "etcd") machine.program = "keelson";
  }
  await machine.start();
}

async function removeMember({ operator }: Life, { name }: Machine, others: readonly Machine[]): Promise<void> {
  const { text } = await operator.insist(["member", "list"], undefined, { endpoints: others, isQuiet: true });
  const id = text.split("\n").find((line) => line.includes(`//${name}.`))?.split(",")[0];
  if (id !== undefined) await operator.insist(["member", "remove", id], /member not found/, { endpoints: others });
}

const wipe: Event = {
  name: "wipe",
  needsPeers: () => true,
  weight: () => 2,
  run(life, random) {
    const { site, emptied } = life;
    const replace = async (machine: Machine) => {
      // A quorum keeps its data.
      if (2 * (emptied.size + 1) >= site.members.length) return "skipped";
      emptied.add(machine);
      await emptyDisk(life, machine);
      if (!site.isSelfManaging) await removeMember(life, machine, site.members.filter((other) => other !== machine));
      return await join(life, machine);
    };
    // An operator changes the membership while the other members run.
    if (site.isSelfManaging) return onOne(life, random, replace);
    return life.using(["machines"], () => replace(pick(random, site.members)));
  },
};

function sizeAfter(present: number, random: Random): number {
  return pick(random, SIZES.filter((size) => size !== present));
}

const resize: Event = {
  name: "resize",
  sizeAfter,
  weight: ({ size }) => size === 1 ? 4 : 2,
  run: (life, random) =>
    life.using(["machines"], async () => {
      const { site } = life, { members } = site;
      const size = sizeAfter(members.length, random);
      if (!site.isSelfManaging) await heal(life);
      site.setSize(size);
      while (members.length < size) {
        const machine = await site.machine(members.length);
        // A self-managing member may come back with the disk that it had when it was removed.
        if (!site.isSelfManaging && machine.run > 0) await emptyDisk(life, machine);
        members.push(machine);
        await join(life, machine);
        if (!site.isSelfManaging) await heal(life);
      }
      const leaving = members.splice(size);
      for (const machine of site.isSelfManaging ? [] : leaving) {
        await removeMember(life, machine, members);
        await machine.shutDown("SIGTERM");
      }
      await heal(life);
      for (const machine of leaving) await machine.shutDown("SIGTERM");
    }),
};

export const MEMBERSHIP_EVENTS: readonly Event[] = [wipe, resize];
