/** The running member as the autopilot sees and steers it. */

import type { ClusterReport, Contact, Decision, Report, View } from "../../cluster/autopilot/mod.ts";
import type { Clock } from "../../io/clock.ts";
import { Level, type Member } from "../../member/mod.ts";
import { idFromText, idText, isSameIncarnation, type OpenedData } from "../../cluster/membership/mod.ts";
import type { Transport } from "../../cluster/peer/mod.ts";

/**
 * After a disk stall or a full disk or memory, a member is not made the leader for this long, or leadership would move
 * back and forth.
 */
const DISTRUST_MS = 30_000;
/** A leadership transfer pauses writes, so one that failed is not tried again before this. */
const TRANSFER_PAUSE_MS = 30_000;

export class MemberControls {
  readonly #member: Member;
  readonly #data: OpenedData;
  readonly #transport: Transport;
  readonly #clock: Clock;
  /** When each other member was last connected or reporting. */
  #seenMs = new Map<string, number>();
  /** The recorded and the actual peer URLs, joined in one string, of each member for which they differ. */
  #urlOverrides = new Map<string, string>();
  #leadership = { term: 0, sinceMs: 0 };
  #unfitMs = -Infinity;
  #failedTransfer = { untilMs: 0, error: "" };

  constructor(member: Member, data: OpenedData, transport: Transport, clock: Clock) {
    this.#data = data;
    this.#member = member;
    this.#transport = transport;
    this.#clock = clock;
  }

  /** False for a while after a slow disk, a full disk or full memory. As leader, the member would step down again. */
  get canLead(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const { disk: { stalledMs }, impairments, isLeader, capacity: { disk, memory } } = this.#member;
    // A follower also lags while it catches up, which says nothing about its disk.
    const isSlow = impairments.turnsAway || (isLeader && impairments.has("DISK_LAGGING"));
    if (stalledMs > 0 || isSlow || Math.max(disk, memory) >= Level.FULL) this.#unfitMs = nowMs;
    return nowMs - this.#unfitMs >= DISTRUST_MS;
  }

  report(askerId: string): ClusterReport {
    const member = this.#member;
    const { leader, appliedIndex } = member.raftStatus;
    const asker = idFromText(askerId);
    return {
      clusterId: idText(member.clusterId),
      memberId: idText(member.id),
      isLeader: member.isLeader,
      hasLeader: leader !== 0n,
      isReady: !member.impairments.active.some(({ isUncounted }) => isUncounted),
      stalledMs: member.disk.stalledMs,
      appliedIndex,
      members: member.members.map(({ id, name, peerUrls, isLearner }) => ({
        id: idText(id),
        name,
        peerUrls,
        isLearner,
      })),
      removed: asker !== undefined && member.wasRemoved(asker) ? [idText(asker)] : [],
      connectedIds: member.members.filter(({ id }) => this.#transport.activeSinceMs(id) !== undefined)
        .map(({ id }) => idText(id)),
      acknowledged: this.#data.acknowledgedBy(askerId),
    };
  }

  /** Updates the peers' addresses and contact times from the reports of one round. */
  observe(peers: readonly Report[]): Pick<View, "contacts" | "leadingMs"> {
    const { id: ownId, clusterId, members, isLeader, raftTerm } = this.#member;
    const nowMs = this.#clock.monotonicMs();
    const own = this.#data.file.record.history;
    const sameCluster = peers.filter(({ cluster, data }) =>
      cluster?.clusterId === idText(clusterId) && (data === undefined || isSameIncarnation(data.history, own))
    );
    this.#followMoves(sameCluster);
    const contacts = new Map<string, Contact>();
    const seenMs = new Map<string, number>();
    for (const member of members.filter(({ id }) => id !== ownId)) {
      const id = idText(member.id);
      const sinceMs = this.#transport.activeSinceMs(member.id);
      // A voter may take long to open its data. A learner has none at first, so it counts only once it runs.
      const isSeen = sinceMs !== undefined ||
        peers.some(({ disk, data, cluster }) => disk === id && (cluster || !(data || member.isLearner)));
      seenMs.set(id, isSeen ? nowMs : this.#seenMs.get(id) ?? nowMs);
      contacts.set(id, {
        connectedMs: sinceMs === undefined ? undefined : nowMs - sinceMs,
        awayMs: nowMs - seenMs.get(id)!,
      });
    }
    this.#seenMs = seenMs;
    if (isLeader && this.#leadership.term !== raftTerm) this.#leadership = { term: raftTerm, sinceMs: nowMs };
    return { contacts, leadingMs: isLeader ? nowMs - this.#leadership.sinceMs : 0 };
  }

  /** Resolves to an error text, or to undefined if the change succeeded or the decision asks for no change. */
  execute(decision: Decision): Promise<string | undefined> {
    if (!("id" in decision)) return Promise.resolve(undefined);
    const member = this.#member;
    const id = idFromText(decision.id)!;
    return new Promise((resolve) => {
      const settle = (_members: unknown, error: string | undefined) => resolve(error?.replaceAll("_", " "));
      switch (decision.kind) {
        case "add_learner":
          return member.admitLearner(id, [decision.peerUrl], settle);
        case "promote":
          return member.promoteMember(id, undefined, settle);
        case "remove":
          return member.removeMember(id, settle);
        case "update":
          return member.updateMember(id, [decision.peerUrl], settle);
        case "transfer":
          return this.#transfer(id, resolve);
      }
    });
  }

  #transfer(id: bigint, settle: (error: string | undefined) => void): void {
    if (this.#clock.monotonicMs() < this.#failedTransfer.untilMs) return settle(this.#failedTransfer.error);
    this.#member.moveLeader(id, (error) => {
      if (error === undefined) return settle(undefined);
      this.#failedTransfer = {
        untilMs: this.#clock.monotonicMs() + TRANSFER_PAUSE_MS,
        error: error.replaceAll("_", " "),
      };
      settle(this.#failedTransfer.error);
    });
  }

  /**
   * Points the transport at the URL that each member reports, without waiting for the member list to change. If most
   * members have moved, there is no quorum that could record the new URLs first.
   */
  #followMoves(sameCluster: readonly Report[]): void {
    for (const { cluster, peerUrl } of sameCluster) {
      const { memberId } = cluster!;
      const id = idFromText(memberId)!;
      const recorded = this.#member.members.find((member) => member.id === id)?.peerUrls ?? [];
      // If two copies of one disk report, the copy at the recorded peer URL counts.
      const isCopy = (other: Report) => other.cluster!.memberId === memberId && other.peerUrl !== peerUrl;
      if (!recorded.includes(peerUrl) && sameCluster.some(isCopy)) continue;
      // The member sets the transport's URLs itself whenever the recorded ones change, which undoes an override. So
      // `urlOverride` includes the recorded URLs, and the override is applied again after such a change.
      const urlOverride = recorded.includes(peerUrl) ? undefined : `${recorded} ${peerUrl}`;
      if (urlOverride === this.#urlOverrides.get(memberId)) continue;
      this.#transport.updatePeer(id, urlOverride === undefined ? recorded : [peerUrl]);
      if (urlOverride === undefined) this.#urlOverrides.delete(memberId);
      else this.#urlOverrides.set(memberId, urlOverride);
    }
    for (const id of this.#urlOverrides.keys()) {
      if (this.#member.wasRemoved(idFromText(id)!)) this.#urlOverrides.delete(id);
    }
  }
}
