import { expect, test } from "bun:test";
import { seeds } from "../harness/seeds.ts";
import { BackupWorld } from "./support.ts";

test.each(seeds([1]))(
  "whatever befalls store and archiver, no revision is lost, and each is the state that clients saw (seed %d)",
  async (seed) => {
    const world = await BackupWorld.start(seed);
    const { random, objects, server } = world;
    for (let round = 0; round < 120; round++) {
      for (let count = random.below(6); count > 0; count--) await world.write();
      await server.clock.advance(random.below(2000));
      if (round % 40 === 0) objects.failureRate = [0, 0.05, 0.3][random.below(3)];
      // For a while the store cannot be reached, and the member purges its log meanwhile.
      if (round % 40 === 20) objects.fault = random.chance(0.5) ? "away" : "full";
      if (round % 40 === 35) objects.fault = undefined;
      await world.archive();
      if (random.chance(0.08)) world.startArchiver();
    }
    objects.failureRate = 0;
    await world.archive(true);
    await world.archive(true);

    // Nothing acknowledged is missing at the end.
    const last = world.moments.at(-1)!;
    const newest = await world.restore({ kind: "newest" });
    expect(newest.revision).toBe(last.revision);
    expect(newest.text).toBe(last.text);

    const first = (await world.recordings())[0].bases[0];
    for (let count = 0; count < 12; count++) {
      const moment = world.moments[random.below(world.moments.length)];
      if (moment.revision >= first.revision) {
        const restored = await world.restore({ kind: "revision", revision: moment.revision });
        expect(restored.revision).toBe(moment.revision);
        expect(restored.text).toBe(world.textAt(restored.index));
      }
    }
    await server.stop();
  },
);
