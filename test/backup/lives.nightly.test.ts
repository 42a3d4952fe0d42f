/** Random lives of a cluster. Every restore equals a state that the cluster had at that moment, or is refused. */
import { expect, test } from "bun:test";
import { BackupError, chooseRecording, type Target } from "../../src/backup/mod.ts";
import { TIME_PRECISION_MS } from "../../src/backup/archiver/notes.ts";
import { seeds } from "../harness/seeds.ts";
import {
  forceNewCluster,
  recreate,
  restoreBackup,
  restoreSnapshot,
  rollBackDisk,
  save,
  type Saved,
} from "./disasters.ts";
import { BackupWorld, type Restored } from "./support.ts";

const EVENTS = 30;

async function withoutFaults<T>({ objects }: BackupWorld, work: () => Promise<T>): Promise<T> {
  const { fault, failureRate } = objects;
  Object.assign(objects, { fault: undefined, failureRate: 0 });
  try {
    return await work();
  } finally {
    Object.assign(objects, { fault, failureRate });
  }
}

/** Undefined if it is refused. */
async function tryRestore(world: BackupWorld, target: Target, timeline?: number): Promise<Restored | undefined> {
  try {
    return await withoutFaults(world, () => world.restore(target, timeline));
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    return undefined;
  }
}

function momentsOf(world: BackupWorld, { revision, text }: Restored) {
  return world.moments.filter((moment) => moment.revision === revision && moment.text === text);
}

/** A backup with several clusters refuses every restore that names no timeline. */
async function anyTimeline(world: BackupWorld): Promise<number> {
  const recordings = await withoutFaults(world, () => world.recordings());
  return world.random.below(Math.max(recordings.length, 1));
}

/** Returns how many restores were not refused. */
async function probe(world: BackupWorld, count: number): Promise<number> {
  const { random, moments } = world;
  let restoredCount = 0;
  for (let i = 0; i < count; i++) {
    const { revision, ms: near } = moments[random.below(moments.length)];
    const ms = Math.floor(near + random.below(random.chance(0.7) ? 2000 : 15_000));
    const atTime = await tryRestore(world, { kind: "time", ms }) ??
      await tryRestore(world, { kind: "time", ms }, await anyTimeline(world));
    if (atTime !== undefined) {
      const periods = momentsOf(world, atTime).flatMap(({ periods }) => periods);
      const isThen = periods.some(({ fromMs, toMs }) => fromMs <= ms && toMs >= ms - TIME_PRECISION_MS);
      expect({ ms, periods, isThen }).toMatchObject({ isThen: true });
      restoredCount++;
    }
    const atRevision = await tryRestore(
      world,
      { kind: "revision", revision },
      random.chance(0.5) ? undefined : random.below(4),
    );
    if (atRevision !== undefined) {
      expect(atRevision.revision).toBe(revision);
      expect(momentsOf(world, atRevision)).not.toEqual([]);
      restoredCount++;
    }
  }
  return restoredCount;
}

function eventsOf(world: BackupWorld, saved: Saved[]): (() => unknown)[] {
  const { random, objects } = world;
  const anySaved = () => saved[random.below(saved.length)];
  const anyObject = () => world.names("/")[random.below(world.names("/").length)];
  const withoutArchiver = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await world.writeMany(random.below(8));
      await world.server.clock.advance(1000);
    }
  };
  return [
    async () => saved.push(await save(world)),
    () => restoreSnapshot(world, anySaved()),
    () => rollBackDisk(world, anySaved()),
    () => recreate(world),
    () => forceNewCluster(world),
    async () => {
      const newest = await tryRestore(world, { kind: "newest" });
      if (newest === undefined) return;
      const [moment] = momentsOf(world, newest);
      expect(moment).toBeDefined();
      // The command does not choose among unrelated timelines by itself.
      const { id, timeline } =
        chooseRecording(await withoutFaults(world, () => world.recordings()), { kind: "newest" }).recording;
      const choice = ["--cluster", timeline.name.cluster, "--timeline", id];
      await restoreBackup(
        world,
        moment,
        ...choice,
        ...random.chance(0.5) ? ["--initial-cluster-token", "etcd-cluster"] : [],
      );
    },
    async () => {
      await world.stopMember();
      await world.pass(random.below(6));
      await world.startMember();
    },
    () => world.startArchiver(),
    () => withoutArchiver(random.below(12)),
    () => world.pass(random.below(25)),
    async () => {
      objects.fault = random.chance(0.5) ? "away" : "full";
      world.freeSize = random.chance(0.3) ? 0 : 1e12;
      await world.pass(random.below(12), 6);
      // It may last into the next event.
      if (random.chance(0.5)) objects.fault = undefined;
    },
    () => objects.failureRate = [0, 0.05, 0.2][random.below(3)],
    () => objects.contents.delete(anyObject()),
    () => {
      const data = objects.contents.get(anyObject());
      if (data !== undefined) data[random.below(data.length)] ^= 1 << random.below(8);
    },
    () => world.jumpClock((random.chance(0.5) ? 1 : -1) * (4000 + random.below(30_000))),
    async () => {
      world.isCurrent = false;
      await world.pass(random.below(6), 1);
      world.isCurrent = true;
    },
  ];
}

test.each(seeds([3]))(
  "every restore is a state that the cluster had then, or is refused (seed %d)",
  async (seed) => {
    const world = await BackupWorld.start(seed, {
      intervalMs: 2000,
      baseIntervalMs: 20_000,
      retentionMs: seed % 2 ? 1e9 : 90_000,
    });
    const { random, objects } = world;
    objects.replaces = random.chance(0.5);
    await world.pass(3, 2);
    const events = eventsOf(world, [await save(world)]);
    let restoredCount = 0;
    for (let count = 0; count < EVENTS; count++) {
      const wasAway = objects.fault !== undefined;
      await events[random.below(events.length)]();
      // Unseen by the archiver, a new history may overtake the old one.
      if (random.chance(0.3)) await world.writeMany(random.below(30));
      if (wasAway) objects.fault = undefined;
      if (random.chance(0.7)) await world.adopt();
      world.freeSize = 1e12;
      if (random.chance(0.2)) world.startArchiver();
      await world.pass(random.below(7), random.below(3));
      restoredCount += await probe(world, 1);
    }
    // Whatever has happened, the backup heals once its cluster owns it.
    Object.assign(objects, { fault: undefined, failureRate: 0 });
    world.startArchiver();
    await world.adopt();
    await world.pass(60, 1);
    await world.archive(true);
    await world.server.clock.run(world.archiver.close());
    const { revision, text } = world.moments.at(-1)!;
    expect(await world.restore({ kind: "newest" }, (await world.recordings()).findLastIndex(isOwn))).toMatchObject({
      revision,
      text,
    });
    expect(restoredCount + await probe(world, 20)).toBeGreaterThan(3);
    await world.server.stop();

    function isOwn({ timeline }: { timeline: { name: { cluster: string } } }): boolean {
      return BigInt(`0x${timeline.name.cluster}`) === world.server.member.clusterId;
    }
  },
);
