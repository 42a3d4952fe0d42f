/** One seed: a group lives under faults, and must then come to rest and serve every member's clients. */

import { expectThat } from "./checker.ts";
import {
  cutOffLeader,
  end,
  FAULTS,
  hasWrittenSeries,
  hideRemoval,
  LEAVE_JOINT,
  proposeChange,
  restartInPartition,
} from "./faults.ts";
import { Group } from "./group.ts";
import type { Process } from "./process.ts";
import { TICK_MS } from "./setup.ts";
import { Kind } from "./writes.ts";

const FAULTY_MS = 20_000;
const HEALING_MS_MAX = 60_000;
const ELECTION_FAULTS = ["a member campaigns", "leadership is transferred", "a member is isolated", "the leader ends"];

export function runSeed(seed: number, tellsStory: boolean): { group: Group; failure?: Error } {
  const group = new Group(seed, tellsStory);
  try {
    disturb(group);
    const members = heal(group);
    expectThat(
      members !== undefined || group.setup.membership === "arbitrary",
      () => "the group does not come to rest",
    );
    if (members !== undefined) checkService(group, members);
    return { group };
  } catch (error) {
    return { group, failure: error as Error };
  }
}

function disturb(group: Group): void {
  const { random, scheduler, setup, story, coverage } = group;
  const endMs = scheduler.nowMs + FAULTY_MS;
  const repeat = (meanMs: number, action: () => void): void => {
    scheduler.after(random.exponential(meanMs), () => {
      if (scheduler.nowMs >= endMs) return;
      action();
      repeat(meanMs, action);
    });
  };
  const anyProcess = (): Process | undefined => random.pick(group.processes);
  repeat(setup.writeIntervalMs, () => {
    const process = anyProcess();
    process?.clients.write(random.chance(setup.changeShare) ? Kind.CHANGE : random.pick([Kind.PLAIN, Kind.CHECKED]));
    process?.wake();
  });
  repeat(200, () => anyProcess()?.read());
  repeat(setup.checkpointIntervalMs, () => anyProcess()?.checkpoint(random.chance(0.3)));

  const share = random.pick([0.2, 0.5]);
  const names = Object.keys(FAULTS).filter(() => random.chance(share));
  const cause = (name: string): void => {
    const machine = random.pick(group.machines);
    const ms = random.between(0, 2000);
    story.tell(() => `${name} (member ${machine.id}, ${ms} ms)`);
    coverage.count(name);
    FAULTS[name](group, machine, ms);
  };
  repeat(names.length === 0 ? Infinity : random.pick([200, 500, 1000]), () => cause(random.pick(names)));
  const cutChance = random.pick([0, 0, 0.8]);
  const endChance = random.pick([0, 0.5]);
  if (setup.isUnstable) {
    repeat(60, () => cause("the membership changes"));
    repeat(400, () => cause(random.pick(ELECTION_FAULTS)));
    repeat(60, () => group.processes.forEach((process) => process.raft.role === "leader" && process.read()));
  }
  group.onElected = (id) => {
    if (scheduler.nowMs >= endMs) return;
    if (random.chance(cutChance)) cutOffLeader(group, id);
    if (!setup.isUnstable) return;
    // A new leader does not know yet which of its entries are committed.
    scheduler.after(0, () => (group.processOf(id)?.read(), cause("the membership changes")));
  };
  group.onReplacing = (id) => {
    if (scheduler.nowMs >= endMs || !random.chance(endChance)) return;
    const machine = group.machineOf(id);
    scheduler.after(random.between(0, 2 * machine.latencyMs), () => end(group, machine, random.pick([0, 1000])));
  };
  if (setup.membership === "shrinking") {
    repeat(1500, () => cause("the membership changes"));
    group.onRemovingItself = (id) => void (scheduler.nowMs < endMs && random.chance(0.7) && hideRemoval(group, id));
  }
  const seriesChance = random.pick([0, 0.5, 0.5]);
  group.writeWatchers.add((process) => {
    if (scheduler.nowMs >= endMs) return true;
    if (hasWrittenSeries(process) && random.chance(seriesChance)) {
      restartInPartition(group, group.machineOf(process.id), random.between(1000, 2000));
    }
    return false;
  });
  // The last faults take a few seconds to end.
  group.run(FAULTY_MS + 4000);
}

/**
 * Ends all faults, and pauses the processes that are no members. Returns the members once they follow one leader and
 * have applied its whole log.
 *
 * That is not certain after arbitrary changes. The voters that remain may not know yet that a change is committed, and
 * need the vote of a former voter that knows it, holds more, and can therefore neither give it nor lead.
 */
function heal(group: Group): Process[] | undefined {
  group.network.heal();
  for (const machine of group.machines) machine.latencyMs = 2;
  for (let ms = 0, calmTicks = 0; ms < HEALING_MS_MAX; ms += TICK_MS) {
    const { leader, processes } = group;
    const raft = leader?.raft;
    for (const process of processes) process.isPaused = hasLeft(group, process);
    const members = processes.filter(({ id }) => raft !== undefined && raft.progress.slotOf(id) >= 0);
    if (raft?.progress.isJoint) proposeChange(leader!, LEAVE_JOINT);
    const isCalm = raft !== undefined && members.includes(leader!) && !raft.progress.isJoint &&
      processes.length === group.machines.length &&
      members.every((one) =>
        one.replica.appliedIndex === raft.log.lastIndex && one.raft.leader === raft.id && one.clients.pendingCount === 0
      );
    calmTicks = isCalm ? calmTicks + 1 : 0;
    if (calmTicks > 20) return members;
    group.run(TICK_MS);
  }
  return undefined;
}

/** A removed member of a real cluster runs until a remaining member has confirmed its removal. */
function hasLeft({ setup, leader, processes, checker }: Group, { id }: Process): boolean {
  if (setup.membership !== "shrinking") return leader !== undefined && leader.raft.progress.slotOf(id) < 0;
  return processes.some((other) => checker.removalIndexOf(other.id) === Infinity && other.knowsRemovalOf(id));
}

/** Without faults, a write needs no second attempt, and an idle member makes its commit index durable. */
function checkService(group: Group, members: readonly Process[]): void {
  group.coverage.count("groups at rest");
  for (const process of members) {
    const { clients, id } = process;
    const { acknowledgedCount } = clients;
    clients.write(Kind.PLAIN);
    process.wake();
    group.run(4 * TICK_MS);
    expectThat(clients.acknowledgedCount > acknowledgedCount, () => `member ${id} cannot write in a healthy group`);
  }
  group.run(4 * TICK_MS);
  for (const { id, raft, clients, driver, inbox } of members) {
    const { commit } = group.machineOf(id).stored!.hardState;
    expectThat(commit === raft.commitIndex, () => `the WAL of idle member ${id} commits only ${commit}`);
    const size = clients.pendingSize + clients.queuedSize + driver.writes.unwrittenSize;
    expectThat(size === 0, () => `idle member ${id} counts ${size} bytes of proposals and entries`);
    expectThat(inbox.gone.size === 0, () => `idle member ${id} still has reports of lost peers`);
  }
}
