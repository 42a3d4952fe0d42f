/** Assembles the tracking and the transfer of leadership. */

import type { Peers } from "../cluster/mod.ts";
import type { Common } from "../common/mod.ts";
import { DiskHandOver, type DiskHandOverParts } from "./disk_hand_over.ts";
import { LeaderTransfer } from "./leader_transfer.ts";
import { Leadership, type LeadershipParts } from "./leadership.ts";

export interface LeadershipLinks extends Pick<LeadershipParts, "onLeading">, Pick<DiskHandOverParts, "connectedIds"> {
  readonly peers: Peers;
  /** Whether a peer has space on its disk and in its memory; undefined if it has not said. */
  readonly hasSpace: (id: bigint) => boolean | undefined;
}

export interface LeadershipSubsystem {
  readonly leadership: Leadership;
  readonly transfer: LeaderTransfer;
  readonly diskHandOver: DiskHandOver;
  /** Transfers leadership, if this member has it, to the fittest voter. A failure is only logged. */
  readonly handOver: () => Promise<void>;
}

export function assembleLeadership(common: Common, links: LeadershipLinks): LeadershipSubsystem {
  const { raft, log, options: { tickMs, electionTicks } } = common;
  const { peers, hasSpace } = links;
  const spaceRank = (id: bigint): number => [false, undefined, true].indexOf(hasSpace(id));
  /**
   * Chooses the reachable voter that has space and the most complete log. Any other may have a slow disk, or first
   * need a snapshot of this member's database.
   */
  const successor = (): bigint | undefined =>
    raft.progress.members.filter(({ id, isLearner }) =>
      !isLearner && id !== raft.id && peers.isActiveSince(id, Infinity)
    )
      .sort((a, b) => spaceRank(b.id) - spaceRank(a.id) || b.match - a.match).at(0)?.id;
  const transferTo = (target: bigint): void => {
    raft.transferLeader(target);
    common.wake();
  };
  const leadership = new Leadership({
    ...common,
    tickMs,
    electionTicks,
    isActiveSince: (id, sinceMs) => peers.isActiveSince(id, sinceMs),
    isQuorumActiveSince: (sinceMs) => peers.isQuorumActiveSince(sinceMs),
    onLeading: links.onLeading,
  });
  const transfer = new LeaderTransfer({ ...common, leader: () => raft.leader, transfer: transferTo, tickMs });
  const handOver = (): Promise<void> => {
    const target = successor();
    if (target === undefined || !leadership.isLeading) return Promise.resolve();
    return new Promise((resolve) =>
      transfer.begin(target, (error) => {
        if (error !== undefined) log.warn("leadership transfer failed", { error });
        resolve();
      })
    );
  };
  const diskHandOver = new DiskHandOver({ ...common, ...links, successor, transfer: transferTo });
  return { leadership, transfer, diskHandOver, handOver };
}
