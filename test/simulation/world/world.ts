/**
 * One simulated world: a cluster of complete members on their own machines, with clients, an operator and faults, all
 * on one scheduler and from one seed. A run has three phases. First faults occur. Then the cluster heals, until all
 * members agree. Finally it is idle: leases expire, and nothing may fail any more.
 */

import type { AuthStore } from "../../../src/state/auth/mod.ts";
import { CHECKPOINT_INTERVAL_MS } from "../../../src/member/database/checkpoint/schedule.ts";
import type { Logger } from "../../../src/io/log.ts";
import type { InitialMember, Member } from "../../../src/member/mod.ts";
import type { ClusterMember } from "../../../src/cluster/membership/mod.ts";
import { SimulatedNetwork } from "../../harness/simulated_network.ts";
import { listOf } from "../../state/lease/support.ts";
import { type Moment, newObservations, type Observations } from "../observations.ts";
import type { SeedOptions } from "../seed_result.ts";
import { Administrator } from "./administrator.ts";
import { BusyLoops } from "./busy_loops.ts";
import { Client } from "./client.ts";
import { CommittedRequests } from "./committed_requests.ts";
import type { PendingCall } from "./connection.ts";
import { planContests } from "./contest.ts";
import { Coverage } from "./coverage.ts";
import { Faults } from "./faults.ts";
import { LeaderCrashes } from "./leader_crashes.ts";
import { Machine, peerUrlOf, type Process } from "./machine.ts";
import { memberLog } from "./member_log.ts";
import { observe } from "./observer.ts";
import { Operator } from "./operator.ts";
import { Random } from "./random.ts";
import { RefusedLeader } from "./refused_leader.ts";
import { rightsOf } from "./rights.ts";
import { Spoiler } from "./spoiler.ts";
import { Scheduler } from "./scheduler.ts";
import { drawSetup, type Setup } from "./setup.ts";
import { scheduleSlowReturn } from "./slow_return.ts";
import type { StoredLog } from "./stored_log.ts";
import { Story } from "./story.ts";
import { Votes } from "./votes.ts";
import { WatchClient } from "./watch_client.ts";
import { Workload } from "./workload.ts";

export const MEMBERS_MIN = 3;
const CLIENT_COUNT = 5;
const WATCHER_COUNT = 3;
const OPERATIONS_MIN = 300;
export const FAULTS_MIN = 10;
export const SIMULATED_MS_MIN = 60_000;

/** Members have this long to find each other before anything is broken. */
const FAULTS_START_MS = 2500;
const FAULTS_END_MS = 46_000;
/** Everything healed, all members must agree within this time. */
const CONVERGENCE_MS = 40_000;
/** From then on that all members agreed for the first time, until nothing is late any more. */
const SETTLING_MS = 3000;
/** Long enough for every lease to run out. */
const REST_MS = 12_500;
const LOOK_MS = 50;
/** To and from one other machine: streams and their successors, probes, questions, and what is kept for the next ones. */
const CONNECTIONS_MAX = 16;

export class World {
  readonly seed: number;
  readonly scheduler = new Scheduler();
  readonly coverage = new Coverage();
  readonly observations: Observations = newObservations();
  readonly story: Story;
  readonly setup: Setup;
  readonly network: SimulatedNetwork;
  readonly votes = new Votes((text) => this.violation(text));
  readonly busyLoops = new BusyLoops(() => this.scheduler.nowMs, (text) => this.violation(text));
  readonly committedRequests = new CommittedRequests(this);
  /** By member ID. */
  readonly storedLogs = new Map<bigint, StoredLog>();
  /** A process gives Raft an entry. */
  onPropose: ((process: Process, data: Uint8Array) => void) | undefined;
  readonly workload: Workload;
  readonly leaderCrashes: LeaderCrashes;
  readonly machines: Machine[] = [];
  readonly calls = new Set<PendingCall>();
  /** What was seen to be wrong at once; the checkers find the rest. */
  readonly violations: string[] = [];
  /** The process that ran last. */
  entered: Process | undefined;
  faultCount = 0;
  /** In worlds with users. */
  administrator: Administrator | undefined;
  readonly #random: Random;
  readonly #clients: Client[] = [];
  readonly #watchers: WatchClient[] = [];
  readonly #leasesEnded = new Set<bigint>();
  readonly #names = new Map<bigint, string>();
  /** Removals of members that were asked for and may still be carried out. */
  openRemovalCount = 0;
  /** The newest membership that was seen, as an operator would write it down. */
  #known: InitialMember[] = [];
  #moment = 0;
  #appliedMax = 0;
  /** Nothing is broken any more. */
  isHealed = false;
  /** When the faults that have begun so far end. */
  disturbedUntilMs = 0;

  constructor({ seed, tellsStory }: SeedOptions, setup: Partial<Setup> = {}) {
    this.seed = seed;
    this.#random = new Random(seed);
    this.story = new Story(tellsStory, () => this.scheduler.nowMs);
    this.setup = { ...drawSetup(this.#random.branch("setup")), ...setup };
    this.network = new SimulatedNetwork({
      scheduler: this.scheduler,
      random: this.#random.branch("network"),
      giveUpMs: this.setup.connectionGiveUpMs,
      count: (what) => this.coverage.count(`network: ${what}`),
    });
    this.workload = new Workload(this.#random.branch("workload"));
    this.leaderCrashes = new LeaderCrashes(this, this.#random.branch("leader crashes"), FAULTS_END_MS);
    for (let i = 1; i <= this.setup.memberCount; i++) {
      const name = `m${i}`;
      this.#known.push({ name, peerUrls: [peerUrlOf(name)] });
      this.machines.push(new Machine(this, name, false, this.#random.branch(name)));
    }
  }

  /** Lives through all of it, or through another life. Afterwards `violations` and `observations` say what happened. */
  run(live: () => void = () => this.#live()): void {
    observe(this);
    try {
      live();
    } catch (error) {
      this.violation(`thrown out of an event: ${error instanceof Error ? error.stack : error}`);
    } finally {
      for (const { process } of this.machines) process?.time.end();
      observe(undefined);
    }
  }

  nextMoment(): Moment {
    return ++this.#moment;
  }

  violation(text: string): void {
    this.story.tell(() => `VIOLATION: ${text}`);
    this.violations.push(text);
  }

  log(name: string): Logger {
    return memberLog(name, this);
  }

  nameOf(id: bigint): string {
    let name = this.#names.get(id);
    if (name === undefined) {
      name = this.machines.find(({ memberId }) => memberId === id)?.name;
      if (name === undefined) return `${id}`;
      this.#names.set(id, name);
    }
    return name;
  }

  /** How long a message takes between a client and a member. */
  clientDelayMs(): number {
    return this.#random.between(0.1, 1.5);
  }

  readyProcess(random: Random): Process | undefined {
    const ready = this.#ready();
    return ready.length === 0 ? undefined : random.pick(ready);
  }

  /** A ready process that takes itself for the leader. */
  leadingProcess(random: Random): Process | undefined {
    const leading = this.#ready().filter(({ observer }) => observer.raft?.role === "leader");
    return leading.length === 0 ? undefined : random.pick(leading);
  }

  leaderMachine(): Machine | undefined {
    let leader: Machine | undefined;
    let term = -1;
    for (const machine of this.machines) {
      const raft = machine.process?.observer.raft;
      if (raft === undefined || raft.role !== "leader" || raft.term <= term) continue;
      leader = machine;
      term = raft.term;
    }
    return leader;
  }

  /** The members as the one knows them that has applied most; none while nobody is ready who knows as much as was known. */
  newestMembers(): ClusterMember[] {
    let newest: Member | undefined;
    for (const { member } of this.#ready()) {
      if (newest === undefined || member!.raftStatus.appliedIndex > newest.raftStatus.appliedIndex) newest = member;
    }
    // Those who know more may be down at present.
    if (newest === undefined || newest.raftStatus.appliedIndex < this.#appliedMax) return [];
    this.#appliedMax = newest.raftStatus.appliedIndex;
    const members = newest.membership.list();
    if (members.length > 0) this.#known = members.map(({ peerUrls }) => ({ name: nameOf(peerUrls[0]), peerUrls }));
    return members;
  }

  /** What is given to the machine of that name as its cluster. */
  initialMembers(name: string): readonly InitialMember[] {
    const known = this.#known;
    return known.some((member) => member.name === name) ? known : [...known, { name, peerUrls: [peerUrlOf(name)] }];
  }

  /** A leader is about to revoke a lease. Requests at random times would hardly ever overlap that, so one is made to. */
  onLeaseExpired(id: bigint): void {
    const request = this.workload.onLease(id);
    const delayMs = this.#random.exponential(2);
    if (this.#clients.some((client) => client.hurry(request, delayMs))) this.coverage.count("races with an expiry");
  }

  leaseEnded(id: bigint, revision: number): void {
    if (this.#leasesEnded.has(id)) return;
    this.#leasesEnded.add(id);
    this.coverage.count("leases ended");
    this.observations.leaseEnds.push({ moment: this.nextMoment(), ms: this.scheduler.nowMs, id, revision });
    this.story.tell(() => `lease ${id} ends at revision ${revision}`);
  }

  /** A member has changed users or roles; the first to do so tells what that came to. */
  onRights(auth: AuthStore, revision: number): void {
    const { revision: authRevision, isEnabled } = auth;
    const last = this.observations.rights.at(-1);
    const isNew = last === undefined || authRevision > last.authRevision ||
      (authRevision === last.authRevision && isEnabled && !last.isEnabled);
    if (!isNew) return;
    this.coverage.count("changes of users and roles");
    const moment = this.nextMoment();
    this.observations.rights.push({ moment, revision, authRevision, isEnabled, users: rightsOf(auth) });
  }

  /** So many have to be judged. Clients that are refused spend their time on logging in. */
  get operationsMin(): number {
    return this.setup.hasUsers ? OPERATIONS_MIN / 2 : OPERATIONS_MIN;
  }

  /** Snapshots are rare and quick: some are broken off on purpose. */
  onSendSnapshot(from: bigint, to: bigint): void {
    if (this.isHealed || !this.#random.chance(0.2)) return;
    this.scheduler.after(this.#random.between(0, 20), () => this.network.reset(this.nameOf(from), this.nameOf(to)));
  }

  onProcessEnd(process: Process): void {
    for (const call of this.calls) if (call.process === process) call.fail();
    for (const watcher of this.#watchers) watcher.onProcessEnd(process);
  }

  /** All clients of a process give up on it, and go on elsewhere. */
  leave(process: Process): void {
    for (const call of this.calls) if (call.process === process) call.fail();
    for (const watcher of this.#watchers) watcher.leave(process);
  }

  /** A disk has cut its own power, in the middle of an event: the machine is off from now on. */
  onPowerLoss(machine: Machine): void {
    const { process } = machine;
    process?.time.end();
    this.scheduler.after(0, () => {
      if (machine.process !== process) return;
      machine.crash();
      this.restartLater(machine);
    });
  }

  restartLater(machine: Machine): void {
    const delayMs = this.isHealed ? 100 : 200 + this.#random.exponential(1500);
    this.scheduler.after(delayMs, () => machine.start());
  }

  #ready(): Process[] {
    const ready: Process[] = [];
    for (const { process } of this.machines) if (process?.isReady) ready.push(process);
    return ready;
  }

  #live(): void {
    const { scheduler } = this;
    for (const machine of this.machines) machine.start();
    if (this.setup.hasUsers) {
      this.administrator = new Administrator(this, new Random(this.seed).branch("administrator"));
    }
    if (this.setup.isSpoiled) new Spoiler(this, new Random(this.seed).branch("spoiler"));
    if (this.setup.hasRefusedLeader) new RefusedLeader(this, new Random(this.seed).branch("refused leader"));
    if (this.setup.hasSlowReturn) scheduleSlowReturn(this, new Random(this.seed).branch("slow return"));
    planContests(this, new Random(this.seed).branch("contests"), FAULTS_START_MS, FAULTS_END_MS);
    const random = this.#random.branch("clients");
    for (let i = 0; i < CLIENT_COUNT; i++) this.#clients.push(new Client(this, i + 1, random.branch(`${i}`)));
    for (let i = 0; i < WATCHER_COUNT; i++) {
      this.#watchers.push(new WatchClient(this, CLIENT_COUNT + i + 1, random.branch(`watcher ${i}`)));
    }
    const operator = new Operator(this, this.#random.branch("operator"));
    const faults = new Faults(this, this.#random.branch("faults"), FAULTS_START_MS, FAULTS_END_MS);
    scheduler.runUntil(FAULTS_END_MS);
    this.faultCount = faults.count;
    if (this.violations.length > 0) return;

    this.#heal(operator);
    const hasMembers = (): boolean => this.machines.length >= MEMBERS_MIN;
    if (!scheduler.runUntilDone(hasMembers, scheduler.nowMs + CONVERGENCE_MS, LOOK_MS)) return this.#notConverged();
    operator.stop();
    const deadlineMs = scheduler.nowMs + CONVERGENCE_MS;
    let hasAgreed = false;
    // Until the end: what the operator asked for last may be carried out long after it gave up waiting.
    const isSettled = (): boolean => {
      const members = this.newestMembers();
      operator.followMembership(members);
      this.#retire();
      for (const machine of this.machines) machine.start();
      return !operator.removeMistyped(members) && this.#isConverged();
    };
    const isWorkDone = (): boolean => {
      const isConverged = isSettled();
      if (isConverged && !hasAgreed) this.#onHealed();
      hasAgreed ||= isConverged;
      return this.observations.operations.length >= this.operationsMin && !operator.isBusy && isConverged;
    };
    if (!scheduler.runUntilDone(isWorkDone, deadlineMs, LOOK_MS)) return this.#notConverged();
    // In a world without faults everything is answered.
    // A connection that broke unnoticed is found out within three seconds.
    const calmMs = scheduler.nowMs + 3500;
    scheduler.runUntil(calmMs + 1000);
    for (const client of this.#clients) client.stop();
    this.administrator?.stop();
    const isQuiet = (): boolean => isSettled() && this.calls.size === 0;
    if (!scheduler.runUntilDone(isQuiet, scheduler.nowMs + CONVERGENCE_MS, LOOK_MS)) return this.#notConverged();
    for (const { invokedMs, outcome, request } of this.observations.operations) {
      if (invokedMs < calmMs || outcome.kind !== "unknown") continue;
      this.violation(`a client had no answer to its ${request.kind} of ${invokedMs.toFixed(0)} ms, in a healed world`);
    }
    for (const watcher of this.#watchers) watcher.settle();
    scheduler.runUntil(Math.max(SIMULATED_MS_MIN - 1000, scheduler.nowMs + REST_MS));
    if (!scheduler.runUntilDone(isSettled, scheduler.nowMs + 5000, LOOK_MS)) return this.#notConverged();
    // What is on its way to watchers arrives.
    scheduler.runUntil(scheduler.nowMs + 1000);
    // A compaction may wait for a checkpoint, which is put off for as long as this after a slow one; `#end` tells who is late.
    scheduler.runUntilDone(() => this.#hasCompacted(), scheduler.nowMs + CHECKPOINT_INTERVAL_MS, LOOK_MS);
    this.#end();
  }

  #hasCompacted(): boolean {
    return this.#ready().every(({ observer }) => observer.compactingRevision === undefined);
  }

  #heal(operator: Operator): void {
    this.story.tell(() => "the world is healed");
    this.isHealed = true;
    this.network.heal();
    for (const machine of this.machines) {
      machine.mountRight();
      machine.healDisk();
      machine.process?.time.resume();
    }
    operator.followMembership(this.newestMembers());
    for (const machine of this.machines) machine.start();
  }

  #onHealed(): void {
    const endMs = this.scheduler.nowMs + SETTLING_MS;
    this.observations.faults.push({ startMs: FAULTS_END_MS, endMs, what: "healing" });
  }

  /** Ends what is left of members that were removed, once another one leads: until then their votes may be needed. */
  #retire(): void {
    if (this.leaderMachine()?.isRetired !== false) return;
    for (const machine of this.machines) if (machine.isRetired && machine.isUp) machine.kill();
  }

  #isConverged(): boolean {
    const members = this.newestMembers();
    if (members.length === 0 || this.leaderMachine() === undefined) return false;
    let applied = -1;
    for (const { id } of members) {
      const process = this.machines.find(({ memberId }) => memberId === id)?.process;
      if (process === undefined || !process.isReady) return false;
      const { appliedIndex, commitIndex, leader } = process.member!.raftStatus;
      if (leader === 0n || appliedIndex !== commitIndex || (applied >= 0 && appliedIndex !== applied)) return false;
      applied = appliedIndex;
    }
    return true;
  }

  #notConverged(): void {
    const states = this.machines.map(({ name, process, isRetired }) => {
      const member = process?.member;
      if (isRetired) return `${name} retired`;
      if (member === undefined) return `${name} ${process === undefined ? "down" : "starting"}`;
      const { leader, term, appliedIndex, commitIndex } = member.raftStatus;
      return `${name} leader ${this.nameOf(leader)} term ${term} applied ${appliedIndex} of ${commitIndex}`;
    });
    this.violation(
      `a healed world did not come to rest: ${this.calls.size} calls, ${this.observations.operations.length} ` +
        `operations; ${states.join("; ")}`,
    );
  }

  /** In a healed world everyone reaches everyone, over connections that are not more than it takes. */
  #checkConnections(members: readonly ClusterMember[]): void {
    for (const { name, memberId, process } of this.machines) {
      if (process === undefined) continue;
      for (const { id } of members) {
        if (id === memberId || process.transport!.activeSinceMs(id) !== undefined) continue;
        this.violation(`${name} does not know that it reaches ${this.nameOf(id)}, in a healed world`);
      }
      const { streamCount } = process.host;
      if (streamCount <= CONNECTIONS_MAX * this.machines.length) continue;
      this.violation(`${name} has ${streamCount} connections among ${this.machines.length} machines`);
    }
  }

  #end(): void {
    const { end, hashes } = this.observations;
    this.#checkConnections(this.newestMembers());
    for (const watcher of this.#watchers) watcher.finish();
    for (const { id } of this.newestMembers()) {
      const process = this.machines.find(({ memberId }) => memberId === id)?.process;
      const member = process!.member!;
      process!.observer.reportApplied();
      const { compactingRevision } = process!.observer;
      if (compactingRevision !== undefined) {
        this.violation(`${this.nameOf(id)} has not finished its compaction at revision ${compactingRevision}`);
      }
      end.members.push({ id, revision: member.keyspace.store.revision });
      end.leases = listOf(member.keyspace.lessor);
      const { applied, hash } = process!.observer.hash(member);
      hashes.push({ moment: this.nextMoment(), member: id, applied, kind: "state", hash });
    }
    end.moment = this.nextMoment();
    end.ms = this.scheduler.nowMs;
  }
}

/** The machine's name that a member's URL leads to. */
export function nameOf(peerUrl: string): string {
  return new URL(peerUrl).hostname;
}
