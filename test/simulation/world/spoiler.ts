/**
 * Spoils the data of one member: bits flip in its memory, and maybe its database is written anew from that. The member has
 * to find out, to serve nobody, and to rebuild its data, while everything else breaks around it.
 *
 * Until it is in quarantine it would tell clients wrong things, and nobody could know. So clients and checkers are kept away
 * from it until its data is the same as that of another member again.
 */

import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { RecordView } from "../../../src/state/mvcc/mod.ts";
import { urlAsker } from "../../../src/cluster/peer/mod.ts";
import { MachineTime, ProcessTime } from "./clock.ts";
import { type Machine, peerUrlOf, type Process } from "./machine.ts";
import { isNowhere } from "./operator.ts";
import type { Random } from "./random.ts";
import { MEMBERS_MIN, type World } from "./world.ts";

const NAME = "auditor";
const SERVES_AGAIN = "log: this member's data matches that of the majority; it serves again";
const READABLE_AGAIN = "log: this member's data can be read again; it serves again";
const START_MS_MIN = 5000;
const START_MS_MAX = 38_000;
const REVISION_MIN = 10;
const LOOK_MS = 40;
const RETRY_MS = 500;
/** What is spoiled is soon overwritten, and then compacted away. So it happens again, and somebody tells the member of it. */
const REPEAT_INTERVAL_MS = 1000;
const RESPONSE_MS_MAX = 10_000;

export class Spoiler {
  readonly #world: World;
  readonly #random: Random;
  readonly #ask: ReturnType<typeof urlAsker>;
  /** The process that was seen in quarantine. */
  #quarantined: Process | undefined;
  /** When a peer was last down, or a fault could have kept it from responding. */
  #peersMissingMs = 0;
  /** Whether that was so when the member first served again after losing values. */
  #lackedPeers: boolean | undefined;

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
    const time = new ProcessTime(world.scheduler, new MachineTime(world.scheduler, 1, 0), 0, () => {
      world.entered = undefined;
    });
    this.#ask = urlAsker({ network: world.network.host(NAME, time), clock: time });
    world.scheduler.at(random.between(START_MS_MIN, START_MS_MAX), () => this.#spoil());
  }

  #spoil(): void {
    const world = this.#world;
    if (world.isHealed) return;
    const process = world.readyProcess(this.#random);
    // Two members could not tell which of them is wrong, and whoever has just joined has nothing yet to be compared with.
    const isShared =
      world.machines.filter(({ process }) => process?.isReady && process.member!.keyspace.store.revision > REVISION_MIN)
          .length >= MEMBERS_MIN &&
      world.newestMembers().filter(({ isLearner, peerUrls }) => !isLearner && !isNowhere(peerUrls)).length -
            world.openRemovalCount >= MEMBERS_MIN;
    // One that has never agreed with the others would not repair itself: see diverged_start.ts.
    if (process === undefined || !isShared || !process.member!.hasAgreed || !this.#flip(process)) {
      return void world.scheduler.after(RETRY_MS, () => this.#spoil());
    }
    const { machine } = process;
    world.coverage.count("members spoiled");
    world.story.tell(() => `${machine.name} is spoiled`);
    machine.isSpoiled = true;
    process.observer.isSilent = true;
    world.leave(process);
    if (this.#random.chance(0.6)) process.time.run(0, () => void process.member!.defragment().catch(() => {}));
    this.#look(machine);
    world.scheduler.after(REPEAT_INTERVAL_MS, () => this.#repeat(machine));
  }

  /** Changes all current values that are in memory. After a start from the index file, some are not. */
  #flip({ member }: Process): boolean {
    const { store } = member!.keyspace;
    const record = new RecordView();
    let isChanged = false;
    for (let row = store.rowAtOrAfter(1); row < store.endRow; row = store.nextRow(row)) {
      if (store.isTombstone(row) || store.getRow(store.key(row), 0) !== row || !store.isInMemory(row)) continue;
      store.readRecord(row, record);
      if (record.valueStart === record.valueEnd) continue;
      record.bytes[record.valueStart] ^= 1;
      isChanged = true;
    }
    return isChanged;
  }

  #look(machine: Machine): void {
    const world = this.#world;
    if (machine.isRetired) return;
    const { process } = machine;
    const { nowMs } = world.scheduler;
    const readyCount = world.machines.filter((other) => other.process?.isReady).length;
    if (nowMs <= world.disturbedUntilMs || readyCount < world.newestMembers().length - 1) this.#peersMissingMs = nowMs;
    if (world.coverage.counts.has(READABLE_AGAIN)) this.#lackedPeers ??= nowMs < this.#peersMissingMs + RESPONSE_MS_MAX;
    if (process?.isRunning) this.#compare(machine, process);
    if (machine.isSpoiled) world.scheduler.after(LOOK_MS, () => this.#look(machine));
  }

  /** With a member that holds the same entries at this moment, if there is one. */
  #compare(machine: Machine, process: Process): void {
    const world = this.#world;
    const member = process.member!;
    if (member.impairments.has("QUARANTINED") || member.statistics.quarantineCount > 0) {
      if (this.#quarantined !== process) world.coverage.count("members in quarantine");
      this.#quarantined = process;
    }
    // A quarantine across a crash may have lasted less than a look. A second one would be for good.
    if (world.coverage.counts.has(SERVES_AGAIN)) this.#quarantined ??= process;
    // Before, what was spoiled may just have been overwritten, and it goes on.
    if (this.#quarantined === undefined || member.impairments.has("QUARANTINED")) return;
    const { appliedIndex } = member.raftStatus;
    // Raft is seen from its first turn on.
    if (process.observer.raft === undefined) return;
    const other = world.machines.find(({ process }) =>
      process?.isReady && process.observer.raft !== undefined &&
      process.member!.raftStatus.appliedIndex === appliedIndex && process.member!.headRevision === 0
    )?.process;
    if (other === undefined || member.headRevision !== 0) return;
    if (process.observer.hash(member).hash !== other.observer.hash(other.member!).hash) {
      if (this.#quarantined !== process) return;
      // A quarantine for lost values ends without a comparison if too few peers respond. The next comparison finds the rest.
      if (this.#lackedPeers && !world.coverage.counts.has(SERVES_AGAIN) && member.statistics.rebuildCount === 0) return;
      return world.violation(
        `${machine.name} serves again, and its data still differs from that of ${other.machine.name}`,
      );
    }
    if (this.#quarantined === process) world.coverage.count("members that rebuilt their data");
    world.story.tell(() => `${machine.name} is sound again`);
    machine.isSpoiled = false;
    process.observer.endSilence(member);
  }

  /** Until the member has been in quarantine. */
  #repeat(machine: Machine): void {
    const world = this.#world;
    if (!machine.isSpoiled || machine.isRetired) return;
    const { process } = machine;
    if (process?.isRunning) {
      const { member } = process;
      if (this.#quarantined === undefined && member!.statistics.quarantineCount === 0) this.#flip(process);
    }
    // Members that are far behind get a leader's data, and this one's would spoil them: the observer holds it back. Without
    // them the leader may have no quorum, and so never finish its start.
    const raft = process?.observer.raft;
    const successor = raft?.role !== "leader" ? undefined : raft.progress.members
      .filter(({ id, isLearner }) => !isLearner && id !== raft.id).sort((a, b) => b.match - a.match).at(0)?.id;
    if (successor !== undefined) process!.time.run(0, () => raft!.transferLeader(successor));
    const question = { method: "POST", path: "/keelson/v1/repair", contentType: "", body: EMPTY_BYTES } as const;
    void this.#ask(peerUrlOf(machine.name), question, RESPONSE_MS_MAX);
    world.scheduler.after(REPEAT_INTERVAL_MS, () => this.#repeat(machine));
  }
}
