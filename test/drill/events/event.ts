import type { Random } from "../../robustness/context.ts";
import { pick, shuffled } from "../choices.ts";
import type { Life } from "../life.ts";
import type { Setup } from "../setup.ts";
import { patienceMs } from "../patience.ts";
import type { Machine } from "../site/machine.ts";
import type { Interruption } from "../site/operator.ts";

/** "skipped": the deployment's present state does not allow the event. */
export type Result = Promise<void | "skipped">;

export interface Event {
  readonly name: string;
  /** Default: in every setup. */
  isPossible?(setup: Setup): boolean;
  /** Whether it is skipped while the cluster has one member. Default: false. */
  needsPeers?(setup: Setup): boolean;
  /** The size that it gives to a cluster, with the same choices as `run`. Default: the present one. */
  sizeAfter?(size: number, random: Random): number;
  /** How often it is chosen. Default: 1. */
  weight?(setup: Setup): number;
  /** It uses snapshots of disks, so the life takes some before it. */
  readonly needsCopies?: boolean;
  /** The event takes the resource "membership", so it never overlaps with another procedure. */
  readonly isProcedure?: boolean;
  /** When it returns, none of its faults remains. */
  run(life: Life, random: Random): Result;
}

export function isPossibleAt(event: Event, setup: Setup, size: number): boolean {
  return (event.isPossible?.(setup) ?? true) && (size > 1 || !event.needsPeers?.(setup));
}

/** Runs `action` on a random member, unless that member leaves the cluster while the event waits for it. */
export function onOne(life: Life, random: Random, action: (machine: Machine) => Result): Result {
  const machine = pick(random, life.site.members);
  return life.using([machine], async () => life.site.members.includes(machine) ? await action(machine) : "skipped");
}

/** Runs `action` on one member, on several, or on all at once. */
export async function onSome(life: Life, random: Random, action: (machine: Machine) => Promise<void>): Result {
  const { members } = life.site;
  const chosen = shuffled(random, members).slice(0, pick(random, [1, 1, 1, 2, members.length]));
  await life.using(chosen, () => Promise.all(chosen.filter((machine) => members.includes(machine)).map(action)));
}

/** Another program takes all but `freeSize` bytes of one of a machine's volumes during `action`. */
export async function withFiller<T>(
  life: Life,
  machine: Machine,
  { isOnWal, freeSize }: { readonly isOnWal: boolean; readonly freeSize: number },
  action: () => Promise<T>,
): Promise<T> {
  const path = `${isOnWal ? "/wal" : "/data"}/filler`;
  const volume = isOnWal ? machine.disk.wal! : machine.disk.data;
  life.wasDiskFull = true;
  await life.expectRefusals();
  life.story.command(machine.label, `fallocate --length FREE-${freeSize} ${path}`);
  await machine.exclusively(() => volume.fill(freeSize));
  const result = await action();
  life.story.command(machine.label, `rm ${path}`);
  await machine.exclusively(() => volume.release());
  return result;
}

/** Half of the commands are interrupted. */
export function maybeInterruption(random: Random, delayMsMax: number, after?: RegExp): Interruption | undefined {
  const interruption = {
    signal: pick(random, ["SIGINT", "SIGKILL"] as const),
    after,
    delayMs: patienceMs(random.below(delayMsMax)),
  };
  return random.below(2) === 0 ? interruption : undefined;
}
