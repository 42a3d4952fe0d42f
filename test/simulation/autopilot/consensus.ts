/** Elections, replication and membership changes of every group, one tick at a time. */

import type { Action } from "../../../src/cluster/autopilot/mod.ts";
import { type Configuration, type Group, isQuorum } from "./group.ts";
import type { Machine } from "./machine.ts";
import type { World } from "./world.ts";

/** How long a member keeps believing in a leader that it no longer hears, and a leader in a quorum. */
export const ELECTION_TIMEOUT_MS = 1000;

export type Change = Extract<Action, { kind: "add_learner" | "promote" | "remove" | "update" | "transfer" }>;

export class Consensus {
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  tick(): void {
    const groups = new Set(this.#world.machines.flatMap(({ disk }) => disk.seat?.group ?? []));
    for (const group of groups) {
      const leader = this.leaderOf(group) ?? this.#elect(group);
      if (leader !== undefined) this.#lead(group, leader);
      for (const machine of this.#running(group)) this.#noteContacts(machine, group);
    }
  }

  /** The member that can commit now, if any. */
  leaderOf(group: Group): Machine | undefined {
    const leader = this.#running(group).find(({ process }) => process === group.leader);
    return leader !== undefined && this.#hasQuorum(leader, group) ? leader : undefined;
  }

  /** The members that exchange Raft messages with this one, and itself. */
  reachedBy(machine: Machine, group: Group): Machine[] {
    return this.#running(group).filter((other) => other === machine || this.#areConnected(machine, other, group));
  }

  /** Does nothing where a real cluster would time out or reject the change. It has no quorum check of its own. */
  change(machine: Machine, change: Change, sinceMs: number): void {
    const { group } = machine.disk.seat!;
    if (this.leaderOf(group) !== machine) return;
    if (change.kind === "transfer") {
      const successor = this.reachedBy(machine, group).find((other) => idOf(other) === change.id);
      if (successor?.disk.seat?.logSize !== group.log.length) return;
      machine.process!.leadsUntilMs = 0;
      return this.#appoint(successor, group);
    }
    const next = configurationAfter(group, change);
    if (next === undefined) return;
    this.#world.checkers.changing(group, change, sinceMs);
    this.#commit(machine, group, next);
  }

  #running(group: Group): Machine[] {
    return this.#world.machines.filter(({ process, disk }) => process?.isMember && disk.seat?.group === group);
  }

  /** Either end can open a connection, if it knows the other's address. Removed members are refused. */
  #areConnected(a: Machine, b: Machine, group: Group): boolean {
    const [x, y] = [group.member(idOf(a)), group.member(idOf(b))];
    if (x === undefined || y === undefined || a.side !== b.side) return false;
    return x.peerUrls.includes(a.peerUrl) || y.peerUrls.includes(b.peerUrl) || this.#world.isResolved(a, b) ||
      this.#world.isResolved(b, a);
  }

  #hasQuorum(machine: Machine, group: Group): boolean {
    const { voters } = group,
      reached = this.reachedBy(machine, group).filter((other) => !this.#hasLost(other, group)).map(idOf);
    return reached.includes(idOf(machine)) && voters.some(({ id }) => id === idOf(machine)) &&
      isQuorum(voters.filter(({ id }) => reached.includes(id)).length, voters.length);
  }

  #elect(group: Group): Machine | undefined {
    const { random, nowMs } = this.#world;
    group.leader = undefined;
    group.matches.clear();
    const candidates = this.#running(group).filter((machine) =>
      machine.disk.seat!.logSize === group.log.length && nowMs >= machine.process!.hasLeaderUntilMs &&
      this.#hasQuorum(machine, group)
    );
    if (candidates.length === 0 || !random.chance(0.3)) return undefined;
    const leader = random.pick(candidates);
    this.#appoint(leader, group);
    return leader;
  }

  #appoint(machine: Machine, group: Group): void {
    group.leader = machine.process;
    group.term++;
    group.matches.clear();
    machine.process!.leadsSinceMs = this.#world.nowMs;
  }

  #lead(group: Group, leader: Machine): void {
    const { random, nowMs, setup } = this.#world;
    leader.process!.leadsUntilMs = nowMs + ELECTION_TIMEOUT_MS;
    for (const machine of this.reachedBy(leader, group)) {
      const process = machine.process!, seat = machine.disk.seat!;
      process.hasLeaderUntilMs = nowMs + ELECTION_TIMEOUT_MS;
      if (machine !== leader) process.leadsUntilMs = 0;
      seat.term = group.term;
      // A leader never sends again what a follower has acknowledged.
      if (this.#hasLost(machine, group)) continue;
      // A snapshot takes longer than a few entries.
      if (random.chance(seat.logSize === 0 ? 0.1 : 0.5)) seat.logSize = group.log.length;
      group.matches.set(seat.memberId, seat.logSize);
      if (seat.logSize < group.log.length || process.hasCaughtUp) continue;
      process.hasCaughtUp = true;
      this.#commit(leader, group, group.changed(seat.memberId, { name: machine.name }));
    }
    if (random.chance(0.03)) this.#commit(leader, group, group.current, [this.#world.newId()]);
    if (setup.backup !== "none" && random.chance(0.1)) this.#world.backUp(group);
  }

  #commit(leader: Machine, group: Group, { members, removed }: Configuration, writes: string[] = []): void {
    const holders = this.reachedBy(leader, group).filter((machine) =>
      !this.#hasLost(machine, group) &&
      (!group.member(idOf(machine))!.isLearner || machine.disk.seat!.logSize === group.log.length)
    );
    group.log.push({ members, removed, term: group.term, writes: [...group.current.writes, ...writes] });
    for (const { disk } of holders) group.matches.set(disk.seat!.memberId, disk.seat!.logSize = group.log.length);
  }

  #hasLost(machine: Machine, group: Group): boolean {
    return (group.matches.get(idOf(machine)) ?? 0) > machine.disk.seat!.logSize;
  }

  #noteContacts(machine: Machine, group: Group): void {
    const { nowMs } = this.#world, { contacts } = machine.process!;
    const reached = this.reachedBy(machine, group).map(idOf);
    for (const { id } of group.log[machine.disk.seat!.logSize - 1]?.members ?? []) {
      const { connectedSinceMs = nowMs, seenMs = nowMs } = contacts.get(id) ?? {};
      contacts.set(id, reached.includes(id) ? { connectedSinceMs, seenMs: nowMs } : { seenMs });
    }
  }
}

export function idOf({ disk }: Machine): string {
  return disk.seat!.memberId;
}

/** Undefined if etcd's membership rules reject the change. */
function configurationAfter(group: Group, change: Exclude<Change, { kind: "transfer" }>): Configuration | undefined {
  const { members, removed } = group.current, { id } = change;
  if ("peerUrl" in change && members.some(({ peerUrls }) => peerUrls.includes(change.peerUrl))) return undefined;
  if (change.kind === "add_learner") {
    if (group.member(id) !== undefined || removed.includes(id)) return undefined;
    return { removed, members: [...members, { id, name: "", peerUrls: [change.peerUrl], isLearner: true }] };
  }
  if (group.member(id) === undefined) return undefined;
  if (change.kind === "remove") return { removed: [...removed, id], members: members.filter((one) => one.id !== id) };
  return group.changed(id, change.kind === "promote" ? { isLearner: false } : { peerUrls: [change.peerUrl] });
}
