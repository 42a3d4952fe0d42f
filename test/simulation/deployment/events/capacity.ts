/** What changes the space that a member has, or needs. */

import { KV, Maintenance } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { BULK_PREFIX, prefixRange } from "../clients.ts";
import { whileStopped } from "../procedures.ts";
import type { Feature } from "../setup.ts";
import { type Event, exclusively, type Scene } from "./event.ts";

/** Twice the reserve of an idle member. Below it the reserve shrinks, and is no longer sure to cover the runtime. */
const MEMORY_LIMIT_MIN = 500_000;

/** An operator notices a mistake within this time, and needs the history from before it. */
const NOTICE_MS = 70_000;
/** Below this share of the quota, a member has no reason to drop recent history. */
const ROOMY_SHARE = 0.9;

async function deleteBulk({ site, clients, machine, random }: Scene): Promise<void> {
  const { episode, setup } = site;
  clients.restCount++;
  await site.sleep(1500);
  const deleted = await site.call(machine, KV.deleteRange, prefixRange(BULK_PREFIX), 8000);
  const isOnlyQuota = !setup.features.has("disk") && !setup.features.has("memory") && !setup.features.has("tenants");
  if (!(deleted instanceof EtcdError) && isOnlyQuota && !setup.hasCompactor && random.chance(0.5)) {
    const status = await site.call(machine, Maintenance.status, {}), { tombstonesSize } = machine;
    const revision = deleted.header!.revision - 1n;
    const readOld = () => site.call(machine, KV.range, { ...prefixRange(BULK_PREFIX), revision, count_only: true });
    const before = await readOld();
    await site.sleep(NOTICE_MS);
    const after = await readOld();
    const isRoomy = !(status instanceof EtcdError) &&
      Number(status.dbSizeInUse) + tombstonesSize < ROOMY_SHARE * setup.quotaSize;
    const isCompacted = after instanceof EtcdError && after.code.includes("compacted");
    if (isCompacted && isRoomy && !(before instanceof EtcdError) && episode.isWhole && !episode.hadCompaction) {
      site.fail("history", `the revision before a delete is gone after a minute, at ${status.dbSizeInUse} bytes`);
    }
  }
  clients.restCount--;
}

async function compact({ site, machine, random }: Scene): Promise<void> {
  site.episode.hadCompaction = true;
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
        const { computer, process } = machine, { memoryLimit } = computer;
        const smaller = Math.max(MEMORY_LIMIT_MIN, Math.ceil(0.7 * (process?.memorySize ?? 0)));
        if (process === undefined || process.memorySize < smaller) return;
        site.episode.hadFault = true;
        await whileStopped([machine], () => Promise.resolve(computer.memoryLimit = smaller));
        await site.sleep(4000);
        await whileStopped([machine], () => Promise.resolve(computer.memoryLimit = memoryLimit));
      }),
  },
];
