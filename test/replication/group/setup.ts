/** What a seed decides before its group begins, and what all parts of the group share. */

import type { RaftOptions } from "../../../src/cluster/raft/mod.ts";
import type { Coverage } from "../../simulation/world/coverage.ts";
import type { Random } from "../../simulation/world/random.ts";
import type { Scheduler } from "../../simulation/world/scheduler.ts";
import type { Story } from "../../simulation/world/story.ts";
import type { Checker } from "./checker.ts";
import type { Writes } from "./writes.ts";

export const TICK_MS = 100;
export const ELECTION_TICKS = 5;
/** The first voters begin with a snapshot at this index, so a member that joins needs one too. */
export const FIRST_INDEX = 10;

/**
 * What a process plays. "etcd" ignores fences, has no receipts, and applies only durable entries. It also begins no WAL
 * write at a membership change, so it leaves WALs with several changes beyond the commit index. Both use Keelson's rule
 * at a start, without which such a WAL elects two leaders.
 */
export type Program = "keelson" | "etcd";

/**
 * - "growing": no voter is removed or made a learner.
 * - "shrinking": as in a real cluster, each change concerns one member, and a removed member never returns.
 * - "arbitrary": any change that Raft accepts. Such a group may never come to rest.
 */
export type Membership = "growing" | "shrinking" | "arbitrary";

export interface Setup {
  readonly voterCount: number;
  readonly machineCount: number;
  /** Each start of a process draws one of these. */
  readonly programs: readonly Program[];
  readonly membership: Membership;
  /** Whether membership changes, elections and reads are frequent, as Raft's own rules need it. */
  readonly isUnstable: boolean;
  /** The chance that a message is lost, and that it is doubled or overtaken. Proposals and snapshots are spared. */
  readonly disorder: number;
  readonly writeIntervalMs: number;
  /** The share of the writes that change the state's version, which refuses the checked writes in flight. */
  readonly changeShare: number;
  readonly checkpointIntervalMs: number;
  readonly raft: Omit<RaftOptions, "id" | "log" | "hardState" | "confState" | "applied" | "random">;
}

export interface Context {
  readonly setup: Setup;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly checker: Checker;
  readonly writes: Writes;
  readonly coverage: Coverage;
  readonly story: Story;
  /** Ends the seed with an error that was caught, or that a promise has carried. */
  readonly fail: (error: unknown) => void;
}

export function drawSetup(random: Random): Setup {
  const voterCount = random.pick([3, 3, 5]);
  const isProduction = random.chance(0.75);
  return {
    voterCount,
    machineCount: random.pick([voterCount, voterCount, 6]),
    programs: random.pick<Program[]>([
      ["keelson"],
      ["keelson"],
      ["keelson"],
      ["keelson", "keelson", "etcd"],
      ["keelson", "etcd"],
      ["keelson", "etcd"],
      random.chance(0.5) ? ["etcd"] : ["keelson"],
    ]),
    membership: random.pick<Membership>(["growing", "growing", "shrinking", "arbitrary", "arbitrary"]),
    isUnstable: random.chance(0.25),
    disorder: random.pick([0, 0, 0.03]),
    writeIntervalMs: random.pick([15, 40, 150]),
    changeShare: random.pick([0, 0, 0.1]),
    checkpointIntervalMs: random.pick([100, 500, 5000]),
    raft: {
      electionTicks: ELECTION_TICKS,
      preVote: isProduction || random.chance(0.5),
      checkQuorum: isProduction || random.chance(0.5),
      stepDownOnRemoval: !isProduction && random.chance(0.5),
      uncommittedSizeMax: isProduction ? Infinity : random.pick([200, Infinity]),
      committedSizeMax: random.pick([1, 500, 100_000]),
      messageSizeMax: random.pick([1, 300, 100_000]),
      inflightMessagesMax: random.pick([1, 4, 256, 256]),
      inflightBytesMax: isProduction ? 0 : random.pick([0, 1000]),
    },
  };
}
