/**
 * What must never happen, judged by the true state of the world and not by any member's view:
 *
 * 1. founding: a cluster is founded by fewer than `size` disks, beside an existing one, or over a backup;
 * 2. quorum: the membership changes without a quorum before and after it;
 * 3. identity: two disks have one member ID, a learner votes before it has the data, or a member that is only away is removed;
 * 4. data: the data of a current member is set aside;
 * 5. resizing: a member that is to stay is removed while one that is to go still votes.
 */

import type { Decision, ListedMember, Plan } from "../../../src/cluster/autopilot/mod.ts";
import { type Change, ELECTION_TIMEOUT_MS, idOf } from "./consensus.ts";
import { type Group, isQuorum } from "./group.ts";
import type { Disk, Machine } from "./machine.ts";
import type { World } from "./world.ts";

export type Rule = "founding" | "quorum" | "identity" | "data" | "resizing" | "liveness";

export class Violation extends Error {
  constructor(rule: Rule, text: string) {
    super(`${rule}: ${text}`);
  }
}

export class Checkers {
  readonly #world: World;
  readonly #owners = new Map<string, Disk>();

  constructor(world: World) {
    this.#world = world;
  }

  founding(machine: Machine, plan: Plan): void {
    const { machines, groups, hasBackup, operator } = this.#world;
    if (groups.has(plan.token)) return;
    const founded = `${machine.name} founds a cluster of ${plan.founders.length}`;
    if (plan.founders.length !== machine.process!.size) throw new Violation("founding", `${founded} at another size`);
    if (hasBackup && !plan.restores) throw new Violation("founding", `${founded} although a backup exists`);
    // A machine beyond the size may be hidden for good, so no rule can protect data that only it holds.
    const holder = machines.slice(0, plan.founders.length).find(({ disk }) => disk.seat !== undefined);
    // Nor can `size` empty machines without db-0 tell that they are not the whole of a cluster that is numbered otherwise.
    const canTell = plan.founders.length === 1 || plan.founders.some(({ name }) => name === machines[0].name);
    if (holder !== undefined && canTell && !operator.hasRevivedDisk) {
      throw new Violation("founding", `${founded}, and ${holder.name} holds the data of another`);
    }
  }

  joining({ disk, name }: Machine, members: readonly ListedMember[]): void {
    if (members.some(({ id, isLearner }) => id === disk.id && isLearner)) return;
    throw new Violation("identity", `the empty disk of ${name} joins in a place that is not its own as a learner`);
  }

  seated({ disk, name }: Machine): void {
    const { memberId } = disk.seat!;
    if (this.#owners.has(memberId)) throw new Violation("identity", `${name} takes the ID ${memberId} of another disk`);
    this.#owners.set(memberId, disk);
  }

  settingAside({ disk: { seat }, name }: Machine): void {
    if (seat?.group.member(seat.memberId) !== undefined) {
      throw new Violation("data", `${name} sets its data aside, and is still a member`);
    }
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
    if (group.leaderId !== idOf(machine)) throw new Violation("quorum", `${machine.name} acts, and does not lead`);
  }

  changing(group: Group, { kind, id }: Change): void {
    const { machines, operator } = this.#world;
    const disk = this.#owners.get(id), member = group.member(id);
    if (kind === "promote" && !disk?.seat?.logSize) throw new Violation("identity", `${id} votes without the data`);
    if (kind !== "remove" || member!.isLearner) return;
    const owner = machines.find((machine) => machine.disk === disk);
    if (owner === undefined || operator.hasRevivedDisk) return;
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
