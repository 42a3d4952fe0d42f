/** Members that lose their disks, and changes of the size, by the procedures of the manual. */
import type { Random } from "../../robustness/context.ts";
import { pick } from "../choices.ts";
import { heal } from "../invariants/healing.ts";
import type { Life } from "../life.ts";
import type { Machine } from "../site/machine.ts";
import { type Event, onOne } from "./event.ts";

const SIZES = [1, 3, 3, 5];

/** Gives an empty disk to a machine whose member is down. */
export async function emptyDisk(life: Life, machine: Machine): Promise<void> {
  life.emptied.add(machine);
  await machine.refit({ disk: await life.site.disks.create() });
}

/** With etcd's flags, makes the next start join these members. The disk must be empty. */
async function prepareJoin({ site, operator }: Life, machine: Machine, others: readonly Machine[]): Promise<void> {
  if (site.isSelfManaging) return;
  const login = operator.needsLogin ? ["--join-user=root", "--join-password=root"] : [];
  machine.clusterFlags = [`--join=${site.endpointsOf(others)}`, ...login];
  if (machine.program === "etcd") await machine.refit({ program: "keelson" });
}

/** Starts a machine that is not a member yet. */
export async function join(life: Life, machine: Machine): Promise<void> {
  life.emptied.add(machine);
  await prepareJoin(life, machine, life.site.members.filter((other) => other !== machine));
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
    const { site } = life;
    const replace = async (machine: Machine) => {
      const disk = await site.disks.create();
      const others = site.members.filter((other) => other !== machine);
      if (!life.takeDataOf(machine)) return "skipped";
      return await machine.whileDown("SIGKILL", async () => {
        await machine.refit({ disk });
        await prepareJoin(life, machine, others);
        if (!site.isSelfManaging) await removeMember(life, machine, others);
      });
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
  isProcedure: true,
  sizeAfter,
  weight: ({ size }) => size === 1 ? 4 : 2,
  run: (life, random) =>
    life.using(["machines", "membership"], async () => {
      const { site } = life;
      const { members } = site;
      const size = sizeAfter(members.length, random);
      if (!site.isSelfManaging) await life.awaitWhole();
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
