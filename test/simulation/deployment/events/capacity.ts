/** What changes the space that a member has, or needs. */

import { KV, Maintenance } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { BULK_PREFIX, prefixRange } from "../clients.ts";
import { whileStopped } from "../procedures.ts";
import type { Feature } from "../setup.ts";
import { type Event, exclusively, type Scene } from "./event.ts";

/** Twice the reserve of an idle member. Below it the reserve shrinks, and is no longer sure to cover the runtime. */
const MEMORY_LIMIT_MIN = 500_000;

async function deleteBulk({ site, clients, machine }: Scene): Promise<void> {
  clients.restCount++;
  await site.sleep(1500);
  await site.call(machine, KV.deleteRange, prefixRange(BULK_PREFIX), 8000);
  clients.restCount--;
}

async function compact({ site, machine, random }: Scene): Promise<void> {
  const status = await site.call(machine, Maintenance.status, {});
  if (!(status instanceof EtcdError)) await site.call(machine, KV.compact, { revision: status.header!.revision });
  if (random.chance(0.5)) await site.call(machine, Maintenance.defragment, {}, 10_000);
}

/** The events of each resource. */
function withBulk(name: string, run: Event["run"]): Event[] {
  return (["quota", "disk", "memory"] as Feature[]).map((feature) => ({ name, needs: [feature], run }));
}

export const CAPACITY: readonly Event[] = [
  ...withBulk("steady load", ({ site }) => site.sleep(25_000)),
  ...withBulk("bulk keys deleted", deleteBulk),
  ...withBulk("compaction", compact),
  {
    name: "another program fills a disk",
    needs: ["disk"],
    run({ site, random, machine }) {
      const { computer } = machine;
      const freeSize = computer.volumeSize * random.pick([0, 0.02, 0.04, 0.1]);
      site.episode.squeezed.add(machine);
      computer.resizeVolume(computer.volumeSize, computer.foreignSize + Math.max(0, computer.volume.room - freeSize));
      return site.sleep(5000);
    },
  },
  {
    name: "memory limit lowered",
    needs: ["memory"],
    run({ site, machine }) {
      const { computer, process } = machine;
      if (process === undefined) return;
      site.episode.squeezed.add(machine);
      computer.memoryLimit = Math.min(computer.memoryLimit, Math.max(600_000, Math.ceil(1.5 * process.memorySize)));
      return site.sleep(5000);
    },
  },
  {
    name: "start on a machine with too little memory",
    needs: ["memory"],
    run: ({ site, machine }) =>
      exclusively([machine], async () => {
        const { computer, process } = machine;
        const { memoryLimit } = computer;
        const smaller = Math.max(MEMORY_LIMIT_MIN, Math.ceil(0.7 * (process?.memorySize ?? 0)));
        if (process === undefined || process.memorySize < smaller) return;
        site.episode.hadFault = true;
        await whileStopped([machine], () => Promise.resolve(computer.memoryLimit = smaller));
        await site.sleep(4000);
        await whileStopped([machine], () => Promise.resolve(computer.memoryLimit = memoryLimit));
      }),
  },
];
