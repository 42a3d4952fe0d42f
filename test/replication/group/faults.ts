/** What can happen to a group. Each seed turns about half of it off, so that the rest happens often. */

import { create, toBinary } from "@bufbuild/protobuf";
import { changeConfiguration } from "../../../src/cluster/raft/conf_change/mod.ts";
import { ConfChangeTransition, ConfChangeType, type ConfChangeV2, EntryType } from "../../../src/cluster/raft/mod.ts";
import { ConfChangeV2Schema } from "../../../src/gen/raftpb/raft_pb.ts";
import type { Group } from "./group.ts";
import type { Machine } from "./machine.ts";
import type { Process } from "./process.ts";
import { Kind } from "./writes.ts";

export const LEAVE_JOINT: ConfChangeV2 = { transition: ConfChangeTransition.AUTO, changes: [] };
const CHANGES = [ConfChangeType.ADD_NODE, ConfChangeType.ADD_LEARNER_NODE, ConfChangeType.REMOVE_NODE];
const ENDS = ["power failure", "power failure", "kill", "stop"] as const;
/** A fault that waits for a write is dropped after this time. */
const WRITE_WAIT_MS_MAX = 1500;

/** `machine` is drawn at random, and `ms` is a duration of up to several election timeouts. */
type Fault = (group: Group, machine: Machine, ms: number) => void;

export const FAULTS: Readonly<Record<string, Fault>> = {
  "a WAL stalls": (group, machine, ms) => stall(group, machine, "wal", 2 * ms),
  "a database stalls": (group, machine, ms) => stall(group, machine, "files", ms),
  "a disk changes its speed": ({ random }, machine) => machine.latencyMs = random.pick([2, 2, 30, 300]),
  "a process ends": (group, machine, ms) => end(group, machine, ms),
  "the leader ends": (group, machine) => end(group, group.machineOf(group.leader?.id ?? machine.id), 0),
  "a process ends directly after a write": (group, machine, ms) =>
    afterWrite(group, machine, () => true, () => crash(group, machine, ms)),
  "a process restarts in a partition": (group, machine, ms) => restartInPartition(group, machine, ms),
  "a process ends with a stalled WAL": (group, machine, ms) => {
    stall(group, machine, "wal", 2 * ms);
    group.scheduler.after(group.random.between(0, 2 * ms), () => end(group, machine, 0));
  },
  "a member with a stalled WAL falls behind": (group, machine, ms) => {
    stall(group, machine, "wal", 2 * ms);
    machine.latencyMs = group.random.pick([2, 300]);
    group.scheduler.after(group.random.between(0, 2 * ms), () => isolate(group, [machine.id], ms / 2));
  },
  "the leader reaches only a member with a stalled WAL": (group, machine) => {
    stall(group, machine, "wal", 4000);
    input(group.leader, ({ id, clients }) => (cutOffLeader(group, id), clients.write(Kind.PLAIN)));
  },
  "a member is isolated": (group, { id }, ms) => isolate(group, [id], ms),
  "the network is partitioned": (group, _, ms) =>
    isolate(group, group.machines.map(({ id }) => id).filter(() => group.random.chance(0.4)), ms),
  "a link is cut": ({ network, random, machines }, { id }, ms) => network.break(id, random.pick(machines).id, 0, ms),
  "the leader's link to a member is slow": ({ network, leader }, { id }, ms) =>
    leader && network.delay(leader.id, id, ms),
  "a connection to the leader hangs, and is replaced": ({ network, leader, scheduler, random }, { id }, ms) => {
    if (leader === undefined) return;
    network.delay(id, leader.id, ms);
    // The member may then know no leader when it hears of the loss.
    if (random.chance(0.5)) network.delay(leader.id, id, ms);
    scheduler.after(random.between(0, ms), () => network.break(id, leader.id, random.pick([0, Infinity]), 0));
  },
  "a connection to the leader hangs while leadership moves": ({ network, leader, random, machines }, { id }, ms) => {
    if (leader !== undefined) network.delay(id, leader.id, ms / 4);
    input(leader, ({ raft }) => raft.transferLeader(random.pick(machines).id));
  },
  "a member takes its leader for etcd": ({ network, leader, scheduler }, { id }, ms) => {
    if (leader === undefined || leader.program === "etcd") return;
    network.delay(id, leader.id, ms / 2);
    scheduler.after(ms / 4, () => network.forgetFences(id, leader.id, ms / 4));
  },
  "a connection to the leader breaks": ({ network, leader, random }, { id }, ms) =>
    leader && network.break(id, leader.id, 0, random.pick([0, ms / 8])),
  "leaders drop proposals, or stop that": ({ network, random }) => network.dropChance = random.pick([0, 0.2]),
  "a member is full": (group, { id }, ms) => {
    const process = group.random.pick([group.leader, group.processOf(id)]);
    if (process === undefined) return;
    process.isFull = true;
    group.scheduler.after(ms, () => process.isFull = false);
  },
  "a member campaigns": (group, { id }) => input(group.processOf(id), ({ raft }) => raft.campaign()),
  "a member forgets its leader": (group, { id }) => input(group.processOf(id), ({ raft }) => raft.forgetLeader()),
  "leadership is transferred": (group, { id }) =>
    input(group.random.pick(group.processes), ({ raft }) => raft.transferLeader(id)),
  "the membership changes": (group) => input(group.leader, (leader) => changeMembership(group, leader)),
  "a member misses a series of membership changes": (group, machine, ms) => {
    const awayMs = 300 + ms / 4;
    isolate(group, [machine.id], awayMs);
    for (let atMs = 0; atMs < awayMs; atMs += 100) {
      group.scheduler.after(atMs, () => input(group.leader, (leader) => changeMembership(group, leader)));
    }
    afterWrite(group, machine, hasWrittenSeries, () => restartInPartition(group, machine, 1000 + ms));
  },
};

/** Cuts most links of a leader, but seldom those to members with a stalled WAL, whose logs then diverge. */
export function cutOffLeader(group: Group, id: bigint): void {
  const { random, network, scheduler } = group;
  for (const { id: to, stalledUntilMs } of group.machines) {
    if (random.chance(stalledUntilMs.wal > scheduler.nowMs ? 0.1 : 0.9)) {
      network.break(id, to, 0, random.between(600, 1500));
    }
  }
}

export function end(group: Group, machine: Machine, downMs: number): void {
  group.restart(machine, group.random.pick(ENDS), downMs);
}

export function proposeChange({ raft }: Process, { transition, changes }: ConfChangeV2): void {
  const singles = changes.map(({ type, memberId }) => ({ type, nodeId: memberId }));
  const data = toBinary(ConfChangeV2Schema, create(ConfChangeV2Schema, { transition, changes: singles }));
  raft.propose(data, EntryType.CONF_CHANGE_V2);
}

/** Acts between the first write of the machine's process at which `isDue` holds, and the next write. */
function afterWrite(group: Group, machine: Machine, isDue: (process: Process) => boolean, action: () => void): void {
  const endMs = group.scheduler.nowMs + WRITE_WAIT_MS_MAX;
  group.writeWatchers.add((process) => {
    if (group.scheduler.nowMs > endMs) return true;
    if (process.id !== machine.id || !isDue(process)) return false;
    action();
    return true;
  });
}

/** Whether the WAL has several membership changes that the process has not applied. */
export function hasWrittenSeries({ raft }: Process): boolean {
  return raft.unappliedChangeCount(raft.durableIndex) > 1;
}

function crash(group: Group, machine: Machine, downMs: number): void {
  group.restart(machine, group.random.pick(["power failure", "kill"] as const), downMs);
}

/** The partition outlasts the restart, so the member campaigns with no more than its disk has told it. */
export function restartInPartition(group: Group, machine: Machine, ms: number): void {
  const others = group.machines.filter(({ id }) => id !== machine.id && id !== group.leader?.id);
  const companions = others.filter(() => group.random.chance(0.3));
  isolate(group, [machine, ...companions].map(({ id }) => id), ms);
  crash(group, machine, 0);
}

function input(process: Process | undefined, action: (process: Process) => void): void {
  if (process === undefined) return;
  action(process);
  process.wake();
}

function stall({ scheduler }: Group, machine: Machine, kind: "wal" | "files", ms: number): void {
  machine.stalledUntilMs[kind] = scheduler.nowMs + ms;
}

function isolate({ machines, network }: Group, ids: readonly bigint[], ms: number): void {
  for (const { id: other } of machines.filter(({ id }) => !ids.includes(id))) {
    for (const id of ids) {
      network.break(id, other, 0, ms);
      network.break(other, id, 0, ms);
    }
  }
}

/** The others do not learn that the leader's removal is committed, and its log becomes longer than theirs. */
export function hideRemoval(group: Group, id: bigint): void {
  isolate(group, [id], group.random.between(1000, 2500));
  group.scheduler.after(0, () => input(group.processOf(id), ({ clients }) => clients.write(Kind.PLAIN)));
}

function changeMembership(group: Group, leader: Process): void {
  const change = group.setup.membership === "shrinking" ? drawSingleChange(group, leader) : drawChange(group, leader);
  if (change === undefined) return;
  // The application must refuse a change that cannot be applied.
  if (changeConfiguration(leader.raft.confState, change).error === undefined) proposeChange(leader, change);
}

/** Most changes remove a member, and most of those the leader itself. */
function drawSingleChange({ random, machines, checker }: Group, leader: Process): ConfChangeV2 | undefined {
  const memberId = random.chance(0.5) ? leader.id : random.pick(machines).id;
  if (checker.removalIndexOf(memberId) < Infinity) return undefined;
  const isMember = leader.raft.progress.slotOf(memberId) >= 0;
  const type = isMember ? ConfChangeType.REMOVE_NODE : ConfChangeType.ADD_NODE;
  return { transition: ConfChangeTransition.AUTO, changes: [{ type, memberId }] };
}

function drawChange({ random, machines, setup }: Group, { raft: { progress } }: Process): ConfChangeV2 {
  const changes = Array.from({ length: random.within(1, 3) }, () => {
    const { id } = random.pick(machines);
    const keepsVoter = setup.membership === "growing" && progress.isVoter(id);
    return { type: keepsVoter ? ConfChangeType.ADD_NODE : random.pick(CHANGES), memberId: id };
  });
  const transition = random.pick(Object.values(ConfChangeTransition));
  return progress.isJoint ? LEAVE_JOINT : { transition, changes };
}
