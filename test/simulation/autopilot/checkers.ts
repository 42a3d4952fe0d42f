/**
 * What must never happen, judged by the true state of the world and not by any member's view:
 *
 * 1. founding: a cluster is founded by fewer than `size` disks, beside an existing one, or over a backup;
 * 2. quorum: the membership changes without a quorum before and after it;
 * 3. identity: two disks have one member ID, a learner votes before it has the data, or a member that is only away is removed;
 * 4. data: a disk is set aside although it is a current member's, or has a write that no other disk has;
 * 5. resizing: a member that is to stay is removed while one that is to go still votes;
 * 6. history: of two histories of one cluster, or of two copies of one disk, both serve although they see each other.
 */

import type { Decision, Plan } from "../../../src/cluster/autopilot/mod.ts";
import type { ListedMember } from "../../../src/cluster/membership/mod.ts";
import { type Change, ELECTION_TIMEOUT_MS, idOf } from "./consensus.ts";
import { type Group, isQuorum } from "./group.ts";
import type { Disk, Machine, Seat } from "./machine.ts";
import { TICK_MS, type World } from "./world.ts";

export type Rule = "founding" | "quorum" | "identity" | "data" | "resizing" | "history" | "liveness";

export class Violation extends Error {
  constructor(rule: Rule, text: string) {
    super(`${rule}: ${text}`);
  }
}

export class Checkers {
  readonly #world: World;
  readonly #takenIds = new Set<string>();

  constructor(world: World) {
    this.#world = world;
  }

  founding(machine: Machine, plan: Plan, sinceMs: number): void {
    const { machines, groups, hasBackup } = this.#world;
    if (groups.has(plan.token)) return;
    const founded = `${machine.name} founds a cluster of ${plan.founders.length}`;
    if (plan.founders.length !== machine.process!.size) throw new Violation("founding", `${founded} at another size`);
    if (hasBackup && !plan.restores) throw new Violation("founding", `${founded} although a backup exists`);
    // A machine beyond the size may be hidden for good, so no rule can protect data that only it holds.
    const holder = machines.slice(0, plan.founders.length).find(({ disk }) => disk.seat !== undefined);
    // Nor can `size` empty machines without db-0 tell that they are not the whole of a cluster that is numbered otherwise.
    const canTell = plan.founders.length === 1 || plan.founders.some(({ name }) => name === machines[0].name);
    if (holder !== undefined && canTell && !isNewerThan(holder.disk, sinceMs)) {
      throw new Violation("founding", `${founded}, and ${holder.name} holds the data of another`);
    }
  }

  joining({ disk, name }: Machine, members: readonly ListedMember[]): void {
    if (members.some(({ id, isLearner }) => id === disk.id && isLearner)) return;
    throw new Violation("identity", `the empty disk of ${name} joins in a place that is not its own as a learner`);
  }

  seated({ disk, name }: Machine): void {
    const { memberId } = disk.seat!;
    if (this.#takenIds.has(memberId)) {
      throw new Violation("identity", `${name} takes the ID ${memberId} of another disk`);
    }
    this.#takenIds.add(memberId);
  }

  settingAside({ disk: { seat }, name }: Machine, sinceMs: number): void {
    if (seat === undefined) return;
    const { group, memberId, logSize } = seat;
    const groups = [...this.#world.groups.values()].filter(({ root }) => root === group.root);
    if (group.member(memberId) !== undefined && logSize === group.log.length && groups.length === 1 && !group.parent) {
      throw new Violation("data", `${name} sets its data aside, and is still a member`);
    }
    const write = group.log[logSize - 1]?.writes.at(-1);
    const hasIt = (other: Seat | undefined) =>
      other !== seat && other?.group.log[other.logSize - 1]?.writes.includes(write!);
    if (write === undefined || this.#world.operator.lastFaultMs >= sinceMs) return;
    if (!this.#world.machines.some(({ disk }) => hasIt(disk.seat))) {
      throw new Violation("data", `${name} sets aside the last copy of the write ${write}`);
    }
  }

  /** An only voter would serve at once. */
  admitting(machine: Machine, sinceMs: number): void {
    const { group, logSize } = machine.disk.seat!;
    const isAlone = group.log[logSize - 1]?.members.filter(({ isLearner }) => !isLearner).length === 1;
    const rival = this.#world.machines.find((other) => {
      const { seat } = other.disk;
      if (other === machine || seat?.group.root !== group.root || !this.#leadsSince(other, sinceMs)) return false;
      const isOther = seat.group.id === group.id ? seat.group === group && logSize < group.log.length : true;
      return isOther && other.side === machine.side && this.#world.isResolved(machine, other);
    });
    if (
      isAlone && rival !== undefined && this.#world.operator.lastFaultMs < sinceMs &&
      group.log[logSize - 1].members.some(({ id, isLearner }) => id === idOf(machine) && !isLearner)
    ) {
      throw new Violation("history", `${machine.name} serves alone beside the leader ${rival.name}`);
    }
  }

  /** Call it when every member has been able to reach every other for a while. */
  reunited(machines: readonly Machine[]): void {
    const running = machines.filter(({ process }) => process?.isMember);
    for (const [i, one] of running.entries()) {
      for (const other of running.slice(i + 1)) {
        if (idOf(one) === idOf(other)) {
          throw new Violation("history", `${one.name} and ${other.name} run as one member`);
        }
        const [a, b] = [one, other].map(({ disk }) => disk.seat!.group);
        const lead = [one, other].every((machine) => this.#leadsSince(machine, Infinity));
        // Branches of one history may have the same members and marks, and then nothing tells them apart.
        if (lead && a.root === b.root && a.id !== b.id) {
          throw new Violation("history", `${one.name} and ${other.name} lead two histories of one cluster`);
        }
      }
    }
  }

  #leadsSince(machine: Machine, sinceMs: number): boolean {
    const { process, disk: { seat } } = machine;
    return this.#world.consensus.leaderOf(seat!.group) === machine && process!.leadsSinceMs < sinceMs - TICK_MS;
  }

  /** A view is always a little old, so a decision is judged only if no fault has happened while the view was collected. */
  decided(machine: Machine, decision: Decision, sinceMs: number): void {
    if (decision.kind !== "remove" && decision.kind !== "promote" && decision.kind !== "add_learner") return;
    const { consensus, operator } = this.#world, { group } = machine.disk.seat!;
    if (operator.lastFaultMs >= sinceMs - ELECTION_TIMEOUT_MS) return;
    const reached = consensus.reachedBy(machine, group).map(idOf);
    const before = group.voters.map(({ id }) => id);
    const others = before.filter((id) => id !== decision.id);
    for (const voters of [before, decision.kind === "promote" ? [...others, decision.id] : others]) {
      if (isQuorum(voters.filter((id) => reached.includes(id)).length, voters.length)) continue;
      throw new Violation("quorum", `${machine.name} reaches no quorum of ${voters.length}: ${decision.reason}`);
    }
    if (group.leader !== machine.process) throw new Violation("quorum", `${machine.name} acts, and does not lead`);
  }

  changing(group: Group, { kind, id }: Change, sinceMs: number): void {
    const { machines, operator } = this.#world;
    const holders = machines.filter(({ disk: { seat } }) => seat?.group === group && seat.memberId === id);
    const member = group.member(id);
    if (kind === "promote" && !group.matches.get(id)) throw new Violation("identity", `${id} votes without the data`);
    if (kind !== "remove" || member!.isLearner) return;
    // The name identifies a member, so a copy of its disk in another machine does not keep its place.
    const owner = holders.find(({ name }) => name === member!.name);
    if (owner === undefined || isNewerThan(owner.disk, sinceMs)) return;
    const { sizesLately } = operator;
    if (group.voters.length <= Math.min(...sizesLately)) {
      throw new Violation("identity", `${owner.name} is removed from ${group.voters.length} voters, and has its data`);
    }
    // After several resizes, the leader may rightly act on any of the sizes.
    if (!operator.isCalm || sizesLately.length > 2) return;
    const { size } = this.#world;
    const departing = machines.slice(size).find(({ name }) => group.voters.some((voter) => voter.name === name));
    if (owner.index < size && departing !== undefined) {
      throw new Violation("resizing", `${owner.name} is removed, and ${departing.name} is the one to go`);
    }
  }
}

/** It has come back while a view was collected, which may have shown its machine as empty. */
function isNewerThan({ mountedMs = -1 }: Disk, sinceMs: number): boolean {
  return mountedMs >= sinceMs;
}
