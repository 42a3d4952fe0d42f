import { expect, test } from "bun:test";
import { type ClusterMember, SimulatedCluster } from "../harness/cluster.ts";
import { type Operation, SimulatedRandom } from "../harness/simulated_disk.ts";
import { beginPut, type Put, read, untilEqual, valueAt } from "./cluster_support.ts";

/** With these options, checkpoints, segment cuts and snapshots happen constantly. */
const SHORT_LOG = { snapshotCatchUpEntries: 5, snapshotCount: 15, checkpointLogSize: 512 };
const LIVES = 3;
const CLIENTS = 4;
/** The longest life of the cluster. The power then fails even if no disk has reached its fault. */
const LIFE_MS = 20_000;

/** Writers that put without a pause. Each key is written once, so every acknowledged put must remain visible. */
class Writers {
  readonly puts: Put[] = [];
  #open: Put[] = [];

  step(machines: readonly ClusterMember[], random: SimulatedRandom): void {
    const running = machines.filter(({ member }) => member !== undefined);
    this.#open = this.#open.filter(({ answer }) => answer === undefined);
    while (this.#open.length < CLIENTS && running.length > 0) {
      const number = this.puts.length;
      const put = beginPut(running[random.below(running.length)], `key${number}`, `value${number}`);
      this.puts.push(put);
      this.#open.push(put);
    }
  }

  /** Forgets the pending calls, because their processes have ended. */
  forget(): void {
    this.#open = [];
  }
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  "what was acknowledged survives a loss of power of all members at any disk operation (seed %d)",
  async (seed) => {
    const random = new SimulatedRandom(seed);
    const cluster = await SimulatedCluster.start(3, SHORT_LOG, seed);
    const writers = new Writers();
    for (let life = 0; life < LIVES; life++) {
      let hasPower = true;
      // One disk loses power at a chosen operation. The others then lose whatever they have in progress.
      const victim = random.below(3);
      let operationsLeft = 20 + random.below(200);
      const fault = (_: Operation) => {
        if (operationsLeft-- > 0) return undefined;
        hasPower = false;
        return "crash-before" as const;
      };
      cluster.machines.forEach((machine, i) => {
        const diskSeed = random.below(2 ** 31);
        cluster.crash(machine, i === victim ? { seed: diskSeed, fault } : { seed: diskSeed });
      });
      writers.forget();
      for (const machine of cluster.machines) {
        const started = cluster.begin(machine);
        await Promise.race([cluster.clock.settle(), started]);
      }
      for (const endMs = cluster.clock.nowMs + LIFE_MS; hasPower && cluster.clock.nowMs < endMs;) {
        writers.step(cluster.machines, random);
        await cluster.clock.advance(2);
      }
      expect(hasPower).toBe(false);
    }
    for (const machine of cluster.machines) cluster.crash(machine, { seed });
    for (const machine of cluster.machines) await cluster.restart(machine);
    const leader = await cluster.untilLeader();
    const acknowledged = writers.puts.filter(({ answer }) => answer === "done");
    expect(acknowledged.length).toBeGreaterThan(20);
    const { key, value } = acknowledged.at(-1)!;
    expect(await read(cluster, leader, key)).toBe(value);
    await untilEqual(cluster);
    for (const machine of cluster.machines) {
      const lost = acknowledged.filter((put) => valueAt(machine, put.key) !== put.value);
      expect(lost).toEqual([]);
      expect(machine.fatal).toEqual([]);
    }
    await cluster.stopAll();
  },
);

test("a new member that has saved its database while it waited for its peers starts again", async () => {
  const cluster = await SimulatedCluster.start(3);
  for (const machine of cluster.machines) {
    cluster.crash(machine);
    cluster.wipe(machine);
  }
  const [first] = cluster.machines;
  await cluster.restart(first);
  await cluster.clock.advance(5000);
  cluster.crash(first);
  for (const machine of cluster.machines) await cluster.restart(machine);
  await cluster.ready();
  expect(first.running.membership.list()).toHaveLength(3);
});
