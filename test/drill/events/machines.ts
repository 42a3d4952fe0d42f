/** Faults of processes, machines, disks and the network, from which a cluster heals by itself. */
import { delay } from "../../harness/until.ts";
import { pick, shuffled } from "../choices.ts";
import { KIB } from "../setup.ts";
import type { Signal } from "../site/machine.ts";
import { type Event, onOne, onSome, withFiller } from "./event.ts";
import { replaceProgram } from "./guests.ts";

const DOWN_MS_MAX = 4000;
const FAULT_MS_MIN = 2000;
const FAULT_MS_MAX = 8000;

function stopping(name: string, signal: Signal): Event {
  return {
    name,
    weight: () => 2,
    run(life, random) {
      const isMoved = random.below(2) === 0;
      const downMs = random.below(DOWN_MS_MAX);
      return onSome(life, random, (machine) =>
        machine.whileDown(signal, async () => {
          if (isMoved) await machine.refit();
          await delay(downMs);
        }));
    },
  };
}

const powerLoss: Event = {
  name: "power loss",
  weight: () => 2,
  run: (life, random) =>
    onSome(life, random, async (machine) => {
      life.story.comment(`${machine.label} loses power: writes that were not synced vanish`);
      await machine.losePower();
    }),
};

const pause: Event = {
  name: "pause",
  run: (life, random) =>
    onOne(life, random, async (machine) => {
      const ms = FAULT_MS_MIN + random.below(FAULT_MS_MAX - FAULT_MS_MIN);
      life.story.command(machine.label, `kill -STOP %1; sleep ${ms / 1000}; kill -CONT %1`);
      await machine.paused(() => delay(ms));
    }),
};

const partition: Event = {
  name: "partition",
  needsPeers: () => true,
  weight: () => 2,
  run: (life, random) =>
    life.using(["network"], async () => {
      const pods = shuffled(random, life.site.members).flatMap(({ pod }) => pod ?? []);
      if (pods.length < 2) return "skipped";
      const others = pods.splice(1 + random.below(pods.length >> 1));
      const isOneWay = random.below(4) === 0;
      const [left, right] = [pods, others].map((side) => side.map(({ name }) => name).join(", "));
      life.site.errors.allow();
      life.story.comment(`packets from ${left} to ${right} are lost${isOneWay ? "" : ", and back"}`);
      // Cutting a link may fail, because a pod may be deleted at any time. The pod that replaces it is not cut off.
      await Promise.allSettled(
        pods.flatMap((a) => others.flatMap((b) => isOneWay ? [a.cutFrom(b)] : [a.cutFrom(b), b.cutFrom(a)])),
      );
      await delay(FAULT_MS_MIN + random.below(FAULT_MS_MAX - FAULT_MS_MIN));
      await Promise.allSettled([...pods, ...others].filter((pod) => !pod.isDeleted).map((pod) => pod.reconnect()));
      return life.story.comment("the network is whole again");
    }),
};

const fullDisk: Event = {
  name: "full disk",
  run: (life, random) =>
    onOne(life, random, async (machine) => {
      // A guest does not survive every full disk.
      if (machine.program !== "keelson") await replaceProgram(life, machine, "keelson");
      const isOnWal = random.below(machine.disk.volumes.length) === 1;
      const freeSize = pick(random, [0, 64 * KIB, life.setup.liveSize]);
      await withFiller(life, machine, { isOnWal, freeSize }, () => delay(FAULT_MS_MIN + random.below(FAULT_MS_MAX)));
    }),
};

export const MACHINE_EVENTS: readonly Event[] = [
  stopping("restart", "SIGTERM"),
  stopping("kill", "SIGKILL"),
  powerLoss,
  pause,
  partition,
  fullDisk,
];
