/**
 * Every reason for which a check may let the product fail. Each is a limit that the manual states, and applies by what the
 * simulation has done: never by what the product prints or stores, or a wrong product would excuse itself. Only
 * `hadCrowdedMember` depends on the product, by the space that it takes; it excuses no loss and no lasting refusal.
 *
 * A check that lacks its precondition is skipped where it stands, such as a restore to a time that no backup need cover.
 * `minimums.ts` notices one that is always skipped.
 *
 * A minority of old disks is not among them. Before you add an exemption, narrow the event that needs it.
 *
 * No exemption excuses a failed call as such. It excuses one kind of error, which `errors.ts` recognizes.
 */

import type { KnownFaultTitle } from "../../harness/known_faults.ts";
import type { Computer } from "../os/mod.ts";
import type { Site } from "./site.ts";

/** What the product otherwise must not do. */
export type Lapse =
  /** A linearizable read misses an acknowledged write, or two writes get one revision. */
  | "stale read"
  /** Two groups of members still serve different data when they can see each other. */
  | "two sides"
  /** It needs an operator, holds a member or changes its ID, or drops the last second's writes. */
  | "operator"
  /** No member takes a write until the operator acts. */
  | "outage"
  /** Writes that only the backup has do not come back. */
  | "archived writes lost"
  | "new timeline"
  | "failed restore"
  /** A call times out or finds its member unavailable, before the cluster is whole again. */
  | "interrupted call"
  /** A put or a command is refused with an error that names a lack of space. */
  | "shortage"
  /** A member sends its clients away, gives up its leadership, or reports that it is short of space. */
  | "exhaustion"
  /** Puts stay refused until the operator acts. */
  | "lasting refusal"
  /** The same for one tenant, which is no failure of the cluster. */
  | "tenant refused"
  | "leadership withheld"
  | "exit for disk space"
  | "exit for memory";

export interface Exemption {
  /** In `docs`. */
  readonly section: string;
  readonly limit: string;
  /** Set if the limit is a fault of the product, and not inherent in what the simulation has done. */
  readonly knownFault?: KnownFaultTitle;
  readonly excuses: readonly Lapse[];
  /** `computer` is where the lapse has happened, if it concerns only one. */
  applies(site: Site, computer: Computer | undefined): boolean;
}

export const EXEMPTIONS: readonly Exemption[] = [
  {
    section: "disaster-recovery.md#lost-quorum",
    limit: "A cluster that has lost a quorum of its disks needs `recover` or a restore.",
    excuses: ["operator", "outage", "new timeline"],
    applies: ({ episode }) => !episode.hasIntactQuorum,
  },
  {
    section: "disaster-recovery.md#held-members",
    limit: "The operator decides between data in conflict.",
    excuses: ["operator"],
    applies: ({ episode }) => episode.hadConflict,
  },
  {
    section: "failures.md#reverted-disks",
    limit: "A reverted quorum that reaches no intact member serves.",
    excuses: ["stale read", "two sides"],
    applies: ({ episode }) => episode.hadUnseenQuorum,
  },
  {
    section: "failures.md#reverted-disks",
    limit: "Disks that were given up must be removed, since nothing may show that they were replaced.",
    excuses: ["stale read", "archived writes lost"],
    applies: ({ episode }) => episode.hadGivenUpQuorum,
  },
  {
    section: "disaster-recovery.md#lost-quorum",
    limit: "Members that were taken for lost, or started without their volumes, make a second cluster.",
    excuses: ["stale read"],
    applies: ({ episode }) => episode.recovered !== undefined || episode.hadPartialReturn,
  },
  {
    section: "reference/known-limits.md#empty-members-found-a-second-cluster",
    knownFault: "Empty members found a second cluster",
    limit: "Empty members may found a second cluster if DNS does not list the others.",
    excuses: ["stale read"],
    applies: ({ episode }) => episode.hadWrongDns && episode.hadResize && episode.touched.size >= episode.sizeMin,
  },
  {
    section: "disaster-recovery.md#held-members",
    limit: "The cluster continues from one side, and the operator gives up the other.",
    excuses: ["archived writes lost"],
    applies: ({ episode }) => episode.hadPlannedRestore || (episode.hadConflict && episode.hasGivenUpData),
  },
  {
    section: "disaster-recovery.md#restore-empty-members",
    limit: "A restore ends with an error if the object store fails.",
    excuses: ["failed restore"],
    applies: ({ episode }) => episode.hadStoreFault,
  },
  {
    section: "backup.md#timelines",
    limit: "A gap follows if a member catches up by a snapshot, or purges WAL that its archiver has not kept.",
    excuses: ["new timeline"],
    applies({ episode, size, setup: { features, bulk } }) {
      const purgesFast = features.has("bursts") || bulk !== undefined;
      const mayCatchUp = episode.hadAbsence && (size > 1 || episode.hadResize);
      const mayPurge = purgesFast && (episode.hadAbsence || episode.hadArchiverKill);
      return mayCatchUp || mayPurge || episode.hadWriteBurst || episode.hadCrowdedMember;
    },
  },
  {
    section: "consistency.md#what-a-timeout-means",
    limit: "A call fails if its member or the quorum is away, or the leader changes.",
    excuses: ["interrupted call"],
    applies: ({ episode }) => episode.hadAbsence,
  },
  {
    section: "capacity.md#levels",
    limit: "At its quota, or at the end of its disk or memory, a member refuses puts.",
    excuses: ["shortage"],
    applies: ({ setup }) => setup.bulk !== undefined,
  },
  {
    section: "capacity.md#levels",
    limit: "A full member gives up its leadership, and an exhausted one falls behind.",
    excuses: ["exhaustion"],
    applies: ({ episode }) => episode.hadCrowdedMember,
  },
  {
    section: "capacity.md#a-quorum-is-full",
    limit: "Puts are refused while the live keys do not fit, or nothing compacts.",
    excuses: ["lasting refusal"],
    applies: ({ setup: { bulk, hasAutoCompaction } }) => bulk !== undefined && (bulk.isHeavy || !hasAutoCompaction),
  },
  {
    section: "capacity.md#a-quorum-is-full",
    limit: "Puts need a quorum of members that have their data, and space.",
    excuses: ["lasting refusal", "outage"],
    applies: ({ episode: { squeezed, touched, sizeMin } }) =>
      squeezed.size > 0 && 2 * squeezed.union(touched).size >= sizeMin,
  },
  {
    section: "capacity.md#one-member-is-full-and-the-others-are-not",
    limit: "A full member does not lead, and no compaction helps it once it is behind.",
    excuses: ["lasting refusal", "leadership withheld"],
    applies: ({ episode }, computer) => episode.squeezed.values().some((machine) => machine.computer === computer),
  },
  {
    section: "capacity.md#the-wal-cannot-be-written",
    limit: "A member exits if another program fills its disk.",
    excuses: ["exit for disk space"],
    applies: (_, computer) => computer!.foreignSize > 0,
  },
  {
    section: "sizing.md#at-the-memory-limit",
    limit: "Data may not fit under a lower memory limit than it was written with.",
    excuses: ["exit for memory"],
    applies: ({ memoryLimitMax }, computer) => computer!.memoryLimit < memoryLimitMax,
  },
  {
    section: "multi-tenancy.md#limits",
    limit: "A tenant at its `--history-bytes` is refused until the next compaction.",
    excuses: ["tenant refused"],
    applies: ({ setup }) => setup.features.has("tenants"),
  },
];
