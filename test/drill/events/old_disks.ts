/**
 * Disks that come back from the past, or are missing for a while. A member can notice that only by asking its peers, so
 * these events begin with a whole cluster and keep the other machines and the network up until it has. Without locks they
 * do neither, but never bring back a quorum of old disks, which would serve if it reached no other member.
 */
import { delay } from "../../harness/until.ts";
import { pick, shuffled } from "../choices.ts";
import { explain, heal, observe } from "../invariants/healing.ts";
import type { Life, OldDisk, Resource } from "../life.ts";
import { Deadline, patienceMs } from "../patience.ts";
import type { Setup } from "../setup.ts";
import { Disk } from "../site/disk.ts";
import { recover } from "./disasters.ts";
import type { Event, Result } from "./event.ts";
import { withoutGuests } from "./guests.ts";
import { emptyDisk } from "./membership.ts";

/** How long an operator watches a cluster that may need a decision. */
const ATTENTION_MS = 15_000;
const STATUS_INTERVAL_MS = 3000;
const MISSING_MS_MIN = 3000;
const MISSING_MS_MAX = 8000;
const NOTICE_MS = 3000;
const CLONE_MS_MAX = 10_000;
const ADVICE_TO_EMPTY = /data (?:directory )?of ([\w-]+)(?:, move its data directory away|[^.\n]*: empty it)/g;

const isSelfManaging = ({ features }: Setup) => features.has("self-managing");

function withWholeCluster(life: Life, action: () => Result, more: readonly Resource[] = []): Result {
  return withoutGuests(life, ["machines", "network", ...more], async () => {
    await life.awaitWhole();
    return await action();
  });
}

/** A machine's disk, and the one that it had before. */
interface Exchange extends OldDisk {
  readonly before: Disk;
}

/** Boots the machines with these disks. */
async function exchange(disks: readonly OldDisk[]): Promise<Exchange[]> {
  const exchanges = disks.map(({ machine, disk }) => ({ machine, disk, before: machine.disk }));
  // No old disk starts while another of these members still runs.
  const stopped = disks.map(() => Promise.withResolvers<void>());
  await Promise.all(disks.map(({ machine, disk }, i) =>
    machine.whileDown("SIGKILL", async () => {
      stopped[i]!.resolve();
      await Promise.all(stopped.map(({ promise }) => promise));
      await machine.refit({ disk });
    })
  ));
  return exchanges;
}

/** Mounts the earlier disks again, except where another event has replaced the disk meanwhile. */
async function undo(exchanges: readonly Exchange[]): Promise<void> {
  const unchanged = exchanges.filter(({ machine, disk }) => machine.disk === disk);
  await exchange(unchanged.map(({ machine, before }) => ({ machine, disk: before })));
}

const revert: Event = {
  name: "reverted disk",
  needsPeers: () => true,
  isPossible: isSelfManaging,
  weight: () => 2,
  needsCopies: true,
  run: (life, random) =>
    withWholeCluster(life, async () => {
      const copies = life.copies.filter(({ machine, size }) =>
        life.site.members.includes(machine) && (life.hasLocks || size > 1)
      );
      const copy = copies.length === 0 ? undefined : pick(random, copies);
      if (copy === undefined || !life.takeDataOf(copy.machine)) return "skipped";
      await exchange(life.copies.splice(life.copies.indexOf(copy), 1));
      return await attend(life, []);
    }),
};

/** The disks that a restore or `recover` has replaced are mounted again, some or all. If there are none, `recover` runs first. */
const comeback: Event = {
  name: "returning disks",
  needsPeers: () => true,
  isPossible: isSelfManaging,
  weight: () => 3,
  async run(life, random) {
    if (!life.replaced.at(-1)?.length) await recover.run(life, random);
    return await withWholeCluster(life, async () => {
      const { members } = life.site;
      // The first member keeps its disk, so that the other members can detect that their disks are outdated.
      const old = life.replaced.pop()?.filter(({ machine }) => members.indexOf(machine) > 0) ?? [];
      if (old.length === 0) return "skipped";
      const returning = shuffled(random, old).slice(0, life.hasLocks ? pick(random, [1, old.length, old.length]) : 1);
      if (!life.hasLocks && !life.takeDataOf(returning[0]!.machine)) return "skipped";
      return await attend(life, await exchange(returning));
    });
  },
};

/**
 * Follows the advice of `status` to give up the data of a minority, as soon as it appears. If there is none and the
 * cluster does not heal, mounts the right disks again.
 */
async function attend(life: Life, exchanges: readonly Exchange[]): Promise<void> {
  const { members } = life.site;
  for (const deadline = new Deadline(ATTENTION_MS);;) {
    const { defect } = await observe(life, STATUS_INTERVAL_MS);
    if (defect === undefined) break;
    const { text } = await life.operator.run(["status"], { isQuiet: true });
    const names = [...text.matchAll(ADVICE_TO_EMPTY)].map(([, name]) => name);
    const advised = members.filter(({ name }) => names.includes(name));
    if (advised.length === 0 && !deadline.isOver) continue;
    await explain(life, defect);
    // A member that has set its old data aside gets no advice, but it lacks the present data too.
    const outdated = new Set([...advised, ...life.emptied, ...exchanges.map(({ machine }) => machine)]);
    if (advised.length > 0 && 2 * outdated.size < members.length) {
      for (const machine of advised) {
        life.story.comment(`the operator follows the advice, and empties the disk of ${machine.label}`);
        await machine.whileDown("SIGKILL", () => emptyDisk(life, machine));
      }
    } else if (life.hasLocks) await undo(exchanges);
    break;
  }
  await heal(life);
}

/** A volume fails to mount, so the member finds an empty directory. At the next boot it is there again. */
const missingVolume: Event = {
  name: "missing volume",
  needsPeers: ({ features }) => !features.has("WAL volume"),
  weight: ({ features }) => features.has("WAL volume") ? 2 : 1,
  run: (life, random) =>
    withWholeCluster(life, async () => {
      const { site, story, emptied } = life;
      const empty = await site.disks.create();
      const machine = pick(random, site.members);
      const { name, data, wal } = machine.disk;
      const isWalMissing = wal !== undefined && random.below(2) === 0;
      // An only member without any data cannot know that it had some.
      const isAlone = site.members.length === 1 && wal !== undefined && emptied.size === 0;
      if (isAlone) emptied.add(machine);
      else if (!life.takeDataOf(machine)) return "skipped";
      // With --join, an empty disk is the manual's way to become a new member.
      if (!site.isSelfManaging) machine.clusterFlags = [site.initialClusterOf(site.members)];
      const disk = isWalMissing
        ? new Disk(`${name}, without its WAL volume`, data, empty.wal)
        : new Disk(`${name}, without its data volume`, empty.data, wal);
      const exchanges = await exchange([{ machine, disk }]);
      await delay(patienceMs(MISSING_MS_MIN) + random.below(MISSING_MS_MAX - MISSING_MS_MIN));
      story.comment(`the volume of ${machine.label} is back`);
      await undo(exchanges);
      return await attend(life, []);
    }),
};

/**
 * A copy of a running machine boots at another address. Once the cluster has had time to detect the clone, any member
 * may fail.
 */
const clone: Event = {
  name: "cloned machine",
  needsPeers: () => true,
  isPossible: isSelfManaging,
  weight: () => 2,
  run: (life, random) =>
    withWholeCluster(life, async () => {
      const { site } = life;
      if (site.members.length < 3) return "skipped";
      const original = pick(random, site.members);
      const disk = await site.copyDiskOf(original);
      if (disk === undefined) return "skipped";
      const copy = site.cloneOf(original, disk);
      await copy.start();
      await delay(patienceMs(NOTICE_MS));
      const others = site.members.filter((machine) => machine !== original);
      const failing = pick(random, others);
      const isFailing = random.below(2) === 0 && others.length > 0;
      const wait = () => delay(random.below(CLONE_MS_MAX));
      await (isFailing ? failing.whileDown("SIGKILL", wait) : wait());
      await delay(random.below(CLONE_MS_MAX));
      await copy.shutDown();
      await site.disks.remove(copy.disk.volumes);
      return await attend(life, []);
    }, ["clone"]),
};

export const OLD_DISK_EVENTS: readonly Event[] = [revert, comeback, missingVolume, clone];
