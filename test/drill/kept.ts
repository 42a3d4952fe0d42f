/** The lives that `.ci/nightly` repeats: short ones that cover the common events, and those that have found a fault. */
import { type Plan, planOf, withSteps } from "./plan.ts";
import type { Feature } from "./setup.ts";

export interface Kept {
  /** What it is kept for. */
  readonly about: string;
  readonly seed: number;
  /** Options that the seed draws, and that would hide what the life was kept for. */
  readonly without?: readonly Feature[];
  /** The names let a test notice when a new event has taken the place of one of these. */
  readonly steps: Readonly<Record<number, string>>;
}

export const KEPT: readonly Kept[] = [
  {
    seed: 8,
    without: ["no locks"],
    steps: { 1: "kill", 2: "etcd swap", 3: "kill", 5: "partition", 6: "churn", 10: "rollback" },
    about: "etcd's flags, with a member of etcd",
  },
  {
    seed: 118,
    steps: { 2: "wipe", 5: "rollback", 6: "reverted disk", 12: "power loss", 15: "recover" },
    about: "self-managing, with a secret and a WAL volume",
  },
  {
    seed: 2,
    without: ["small memory"],
    steps: { 4: "kill", 5: "backup restore", 6: "backup restore" },
    about: "a second restore from the first cluster reused revisions",
  },
  {
    seed: 10,
    without: ["small memory", "no locks"],
    steps: { 11: "power loss", 12: "resize", 13: "rollback", 14: "greedy tenant" },
    about: "a new member raised NOSPACE",
  },
  {
    seed: 1,
    steps: { 6: "greedy tenant", 7: "offline defragmentation", 9: "offline defragmentation", 11: "burst", 12: "kill" },
    about: "a file kept compacted values; a tenant stopped the others; a burst was refused; a restart raised NOSPACE",
  },
  {
    seed: 30150,
    without: ["small memory", "no locks"],
    steps: { 1: "kill", 2: "cloned machine", 3: "returning disks" },
    about: "a majority returns with old disks, of which only one has writes that the recovered data lacks",
  },
  {
    seed: 342,
    steps: { 6: "churn", 7: "burst", 9: "rollback" },
    about: "the packaged defaults: the member compacts by itself, and no request fails",
  },
  {
    seed: 488,
    steps: { 9: "kill", 10: "recover", 11: "rollback", 12: "rollback" },
    about: "without locks: two rollbacks meet a recovery",
  },
  {
    seed: 516,
    steps: {
      4: "snapshot restore",
      5: "compaction",
      7: "churn",
      15: "partition",
      16: "power loss",
      18: "wipe",
      19: "kill",
    },
    about: "members that were compiled ahead of time have the same hashes as a member of the JIT build",
  },
];

export function planOfKept({ seed, without, steps }: Kept): Plan {
  return withSteps(planOf(seed, without), Object.keys(steps).map(Number));
}
