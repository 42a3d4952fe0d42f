/** Assembles the tracking and the transfer of leadership. */

import type { Peers } from "../cluster/mod.ts";
import type { Core } from "../core/mod.ts";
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
  /** Transfers leadership to the voter that has been reachable longest. A failure is only logged. */
  readonly handOver: () => Promise<void>;
  /**
   * Transfers leadership to the voter with the most complete log, since any other might first need a snapshot of this
   * member's database.
   */
  readonly handOverToMostCurrent: () => Promise<void>;
}

export function assembleLeadership(core: Core, links: LeadershipLinks): LeadershipSubsystem {
  const { raft, log, options: { tickMs, electionTicks } } = core;
  const { peers, hasSpace } = links;
  const isActive = (id: bigint): boolean => peers.isActiveSince(id, Infinity);
  const mayLead = (id: bigint): boolean => isActive(id) && hasSpace(id) !== false;
  const preferSpace = (choose: (isFit: (id: bigint) => boolean) => bigint | undefined): bigint | undefined =>
    choose((id) => isActive(id) && hasSpace(id) === true) ?? choose(mayLead) ?? choose(isActive);
  /** Chooses the voter with the most complete log. */
  const successor = (): bigint | undefined =>
    preferSpace((isFit) =>
      raft.progress.members.filter(({ id, isLearner }) => !isLearner && id !== raft.id && isFit(id))
        .sort((a, b) => b.match - a.match).at(0)?.id
    );
  const transferTo = (target: bigint): void => {
    raft.transferLeader(target);
    core.wake();
  };
  const leadership = new Leadership({
    ...core,
    tickMs,
    electionTicks,
    isActiveSince: (id, sinceMs) => peers.isActiveSince(id, sinceMs),
    isQuorumActiveSince: (sinceMs) => peers.isQuorumActiveSince(sinceMs),
    onLeading: links.onLeading,
  });
  const transfer = new LeaderTransfer({ ...core, leader: () => raft.leader, transfer: transferTo, tickMs });
  const handOverTo = (target: bigint | undefined): Promise<void> => {
    if (target === undefined || !leadership.isLeading) return Promise.resolve();
    return new Promise((resolve) =>
      transfer.begin(target, (error) => {
        if (error !== undefined) log.warn("leadership transfer failed", { error });
        resolve();
      })
    );
  };
  return {
    leadership,
    transfer,
    diskHandOver: new DiskHandOver({ ...core, ...links, successor, transfer: transferTo }),
    handOver: () => handOverTo(preferSpace((isFit) => peers.longestActive(raft.confState.voters.filter(isFit)))),
    handOverToMostCurrent: () => handOverTo(successor()),
  };
}
