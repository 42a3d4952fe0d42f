/**
 * Disks that come back from the past, or are missing for a while. A member can notice that only by asking its peers, so
 * these events begin with a whole cluster and keep the other machines and the network up until it has.
 */
import { delay } from "../../harness/until.ts";
import { pick, shuffled } from "../choices.ts";
import { explain, heal, observe } from "../invariants/healing.ts";
import type { Life, OldDisk } from "../life.ts";
import { Deadline, patienceMs } from "../patience.ts";
import type { Setup } from "../setup.ts";
import { Disk } from "../site/disk.ts";
import { recover } from "./disasters.ts";
import type { Event, Result } from "./event.ts";
import { withoutGuests } from "./guests.ts";
import { emptyDisk } from "./membership.ts";

/** How long an operator watches a cluster that may need a decision. */
const ATTENTION_MS = 15_000, STATUS_INTERVAL_MS = 3000;
const MISSING_MS_MIN = 3000, MISSING_MS_MAX = 8000, NOTICE_MS = 3000, CLONE_MS_MAX = 10_000;
const ADVICE_TO_EMPTY = /data (?:directory )?of ([\w-]+)(?:, move its data directory away|[^.\n]*: empty it)/g;

const isSelfManaging = ({ features }: Setup) => features.has("self-managing");

function withWholeCluster(life: Life, action: () => Result): Result {
  return withoutGuests(life, ["machines", "network"], async () => {
    await heal(life);
    return await action();
  });
}

/** Boots the machines with these disks, and returns the disks that they had. */
async function exchange(disks: readonly OldDisk[]): Promise<OldDisk[]> {
  const before = disks.map(({ machine }) => ({ machine, disk: machine.disk }));
  await Promise.all(disks.map(({ machine }) => machine.shutDown()));
  for (const { machine, disk } of disks) {
    machine.disk = disk;
    await machine.start();
  }
  return before;
}

const revert: Event = {
  name: "reverted disk",
  needsPeers: () => true,
  isPossible: isSelfManaging,
  weight: () => 2,
  needsCopies: true,
  run: (life, random) =>
    withWholeCluster(life, async () => {
      const { members } = life.site, copies = life.copies.filter(({ machine }) => members.includes(machine));
      if (members.length < 3 || copies.length === 0) return "skipped";
      await exchange(life.copies.splice(life.copies.indexOf(pick(random, copies)), 1));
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
      // The first member keeps its disk, so the present history is there to be noticed.
      const old = life.replaced.pop()?.filter(({ machine }) => members.indexOf(machine) > 0) ?? [];
      if (old.length === 0) return "skipped";
      const returning = shuffled(random, old).slice(0, pick(random, [1, old.length, old.length]));
      return await attend(life, await exchange(returning));
    });
  },
};

/**
 * Follows the advice of `status` to give up the data of a minority, as soon as it appears. If there is none and the
 * cluster does not heal, mounts the right disks again.
 */
async function attend(life: Life, right: readonly OldDisk[]): Promise<void> {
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
    const outdated = new Set([...advised, ...right.map(({ machine }) => machine)]);
    if (advised.length > 0 && 2 * outdated.size < members.length) {
      for (const machine of advised) {
        life.story.comment(`the operator follows the advice, and empties the disk of ${machine.label}`);
        await emptyDisk(life, machine);
        await machine.start();
      }
    } else await exchange(right);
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
      const { site, story } = life, machine = pick(random, site.members), { name, data, wal } = machine.disk;
      const isWalMissing = wal !== undefined && random.below(2) === 0;
      // An only member without any data cannot know that it had some.
      if (wal === undefined && site.members.length === 1) return "skipped";
      // With --join, an empty disk is the manual's way to become a new member.
      if (!site.isSelfManaging) machine.clusterFlags = [site.initialClusterOf(site.members)];
      const empty = await site.disks.create();
      const disk = isWalMissing
        ? new Disk(`${name}, without its WAL volume`, data, empty.wal)
        : new Disk(`${name}, without its data volume`, empty.data, wal);
      const right = await exchange([{ machine, disk }]);
      await delay(patienceMs(MISSING_MS_MIN) + random.below(MISSING_MS_MAX - MISSING_MS_MIN));
      story.comment(`the volume of ${machine.label} is back`);
      await exchange(right);
      await site.disks.remove(empty.volumes);
      return await attend(life, []);
    }),
};

/** A copy of a running machine boots at another address. Once it can have been noticed, any member may fail beside it. */
const clone: Event = {
  name: "cloned machine",
  needsPeers: () => true,
  isPossible: isSelfManaging,
  weight: () => 2,
  run: (life, random) =>
    withWholeCluster(life, async () => {
      const { site } = life;
      if (site.members.length < 3) return "skipped";
      const original = pick(random, site.members), copy = site.cloneOf(original, await site.copyDiskOf(original));
      await copy.start();
      await delay(patienceMs(NOTICE_MS));
      const failing = pick(random, site.members.filter((machine) => machine !== original));
      if (random.below(2) === 0) await failing.stop("SIGKILL");
      await delay(random.below(CLONE_MS_MAX));
      if (!failing.isRunning) await failing.start();
      await delay(random.below(CLONE_MS_MAX));
      await copy.shutDown();
      await site.disks.remove(copy.disk.volumes);
      return await attend(life, []);
    }),
};

export const OLD_DISK_EVENTS: readonly Event[] = [revert, comeback, missingVolume, clone];
