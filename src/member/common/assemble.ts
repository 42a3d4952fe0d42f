/** The objects that every part of a member shares. Each part's `assemble.ts` builds on them. */

import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { ChecksumBatches } from "../../io/stages/mod.ts";
import { TaskGroup } from "../../io/tasks.ts";
import { Keyspace } from "../../state/keyspace/mod.ts";
import { Membership } from "../../cluster/membership/mod.ts";
import type { Raft } from "../../cluster/raft/mod.ts";
import type { DataDirectory } from "../../storage/data_directory.ts";
import { AppliedWaits } from "./applied_waits.ts";
import type { Patience } from "./caller.ts";
import { Impairments } from "./impairments.ts";
import { Inbox } from "../../replication/mod.ts";
import type { TimeAccount } from "../../transport/admission/mod.ts";
import type { Job } from "../../base/steps.ts";
import { type MemberOptions, requestTimeoutMs } from "./options.ts";
import { PendingReads, type Read } from "./pending_reads.ts";
import { PendingProposals, type PendingProposalsParts } from "./proposals/pending_proposals.ts";
import type { Settle } from "./proposals/proposal.ts";
import { Replica } from "./replica.ts";
import { RequestIds } from "./request_ids.ts";
import type { Statistics } from "./statistics.ts";

/** What startup has opened and loaded. */
export interface OpenedState {
  readonly options: MemberOptions;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly raft: Raft;
  readonly directory: DataDirectory;
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  readonly statistics: Statistics;
}

/**
 * Callbacks into the member's main loop and its API facade. Those are assembled last, so no constructor may use these.
 */
export interface LoopUpcalls extends Pick<PendingProposalsParts, "identifyAgain" | "admitAgain" | "caughtUpMs"> {
  /** Requests an iteration of the member's main loop. */
  readonly wake: () => void;
  /** Runs a job in the background, one step at a time. */
  readonly runJob: (job: Job, account?: TimeAccount) => void;
  /** Gives the jobs that are waiting another try. */
  readonly retryJobs: () => void;
  readonly isLeader: () => boolean;
  readonly propose: (operation: number, body: Uint8Array, settle: Settle) => void;
  readonly linearizableRead: (read: Read, call?: Patience) => void;
}

export interface Common extends OpenedState, LoopUpcalls {
  readonly clock: Clock;
  /** The member's background work. `Lifecycle` stops it. */
  readonly tasks: TaskGroup;
  readonly log: Logger;
  readonly nowMs: () => number;
  /** The timeout of proposals and reads. */
  readonly timeoutMs: number;
  /** Three election timeouts: for how long a slow disk is given the chance to recover before a member acts. */
  readonly diskPatienceTicks: number;
  /** Leaves the rows of a hash to the database thread. It is undefined if the member has none. */
  readonly checksumBatches: ChecksumBatches | undefined;
  readonly impairments: Impairments;
  readonly replica: Replica;
  readonly ids: RequestIds;
  readonly proposals: PendingProposals;
  readonly reads: PendingReads;
  readonly inbox: Inbox;
  readonly appliedWaits: AppliedWaits;
  /** Settles once everything committed so far is applied, or with false after a timeout. */
  readonly whenCaughtUp: (settle: (isCaughtUp: boolean) => void) => void;
}

export function assembleCommon(opened: OpenedState, upcalls: LoopUpcalls): Common {
  const { options, memberId, raft, keyspace, membership, statistics } = opened;
  const { clock, log } = options;
  const nowMs = (): number => clock.monotonicMs();
  const applied = { index: raft.appliedIndex, term: raft.log.term(raft.appliedIndex) };
  const replica = new Replica({ keyspace, membership, applied });
  const ids = new RequestIds(memberId, clock.wallMs());
  const timeoutMs = requestTimeoutMs(options);
  const appliedWaits = new AppliedWaits();
  return {
    ...opened,
    ...upcalls,
    clock,
    tasks: new TaskGroup(clock),
    log,
    nowMs,
    timeoutMs,
    diskPatienceTicks: 3 * options.electionTicks,
    checksumBatches: options.databaseStage && new ChecksumBatches(options.databaseStage),
    impairments: new Impairments(),
    replica,
    ids,
    proposals: new PendingProposals({ ...upcalls, ids, keyspace, statistics, options, timeoutMs, nowMs }),
    reads: new PendingReads({
      log,
      statistics,
      nextId: () => ids.next(),
      readIndex: (context) => raft.readIndex(context),
    }),
    inbox: new Inbox(),
    appliedWaits,
    whenCaughtUp: (settle) =>
      replica.isBroken ? settle(false) : appliedWaits.add(raft.commitIndex, replica.appliedIndex, nowMs(), settle),
  };
}

export function newKeyspace(options: MemberOptions): Keyspace {
  return new Keyspace({
    electionTimeoutMs: options.electionTicks * options.tickMs,
    slabSize: options.slabSize,
    prefault: options.prefault,
    revokeRetryMs: requestTimeoutMs(options),
    hashSeed: new DataView(options.entropy.fill(new Uint8Array(4)).buffer).getUint32(0),
    quotaBackendBytes: options.quotaBackendBytes,
    leaseCheckpointIntervalMs: options.leaseCheckpointIntervalMs,
  });
}

export function newMembership({ learnersMax }: MemberOptions): Membership {
  return new Membership({ learnersMax });
}
