/**
 * Short lives of three members, in which clients that never retry write at every member. failover_judge.ts has the rules.
 *
 * Keelson promises that a write survives a failover, and that a stalled disk stops no client. Both promises cover one
 * fault at a time. So in `FAILOVERS` and `STALLS` the cluster recovers after each event, and nothing else disturbs it.
 * Only the member that an event takes out of service may then fail a call.
 *
 * In `OVERLAPS` the same failovers follow each other at once, among slow processes and faulty reads. In
 * `MIXED_OVERLAPS` some members also run etcd. Every member counts as faulty until the last event is over.
 */

import { utf8 } from "../../../src/base/bytes.ts";
import { Permission_Type } from "../../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import type { SeedOptions } from "../seed_result.ts";
import { administer, FAILOVER_EVENTS, replaceProgram, type Scene } from "./failover_events.ts";
import { FailoverJudge } from "./failover_judge.ts";
import { FailoverWriter, type Write } from "./failover_writer.ts";
import { Random } from "./random.ts";
import type { Setup } from "./setup.ts";
import { STALL_EVENTS } from "./stall_events.ts";
import { World } from "./world.ts";

const SETUP: Partial<Setup> = {
  memberCount: 3,
  hasFronts: false,
  corruptionChecks: undefined,
  valueCacheSize: undefined,
  peerTimeoutMs: 5000,
};
const UNDISTURBED: Partial<Setup> = {
  ...SETUP,
  hasOlderPrograms: false,
  hasSlowProcesses: false,
  hasFaultyWalReads: false,
  // The writers alone must not bring a member to its limit, or make it need a snapshot.
  backlogSizeMax: 65_536,
  catchUpEntries: 150,
};

export interface Plan {
  /** Names the life's branch of the seed. */
  readonly name: string;
  readonly setup: Partial<Setup>;
  readonly events: Readonly<Record<string, (scene: Scene) => void>>;
  readonly eventCount: number;
  readonly faults: "one at a time" | "overlapping";
}

export const FAILOVERS: Plan = {
  name: "single failovers",
  setup: UNDISTURBED,
  events: FAILOVER_EVENTS,
  eventCount: 5,
  faults: "one at a time",
};
export const STALLS: Plan = { ...FAILOVERS, name: "failovers", events: STALL_EVENTS, eventCount: 2 };
export const OVERLAPS: Plan = {
  name: "failovers",
  setup: { ...SETUP, hasOlderPrograms: false },
  events: FAILOVER_EVENTS,
  eventCount: 6,
  faults: "overlapping",
};
export const MIXED_OVERLAPS: Plan = { ...OVERLAPS, setup: { ...SETUP, hasOlderPrograms: true } };

/** The share of overlapping events that follow at once when the one before has left a leader. */
const IN_A_ROW_SHARE = 0.3;
/** The writers work for this long before an event, and after the last one. */
const CALM_MS = 1500;
/** After this time, every call and every connection that a fault has broken unnoticed has timed out. */
const RECOVERY_MS = 7500;
const DEADLINE_MS = 30_000;
const LOOK_MS = 20;

/** Returns the world after its end. */
export function runFailovers(options: SeedOptions, plan: Plan): World {
  const world = new World(options, plan.setup);
  world.run(() => new Failovers(world, plan, new Random(options.seed).branch(plan.name)).live());
  return world;
}

class Failovers {
  readonly #world: World;
  readonly #plan: Plan;
  readonly #random: Random;
  readonly #writers: readonly FailoverWriter[];
  readonly #judge: FailoverJudge;

  constructor(world: World, plan: Plan, random: Random) {
    this.#world = world;
    this.#plan = plan;
    this.#random = random;
    this.#writers = world.machines.map((machine) => new FailoverWriter(world, machine, random.branch(machine.name)));
    this.#judge = new FailoverJudge(world);
  }

  live(): void {
    const world = this.#world;
    const { scheduler } = world;
    for (const machine of world.machines) machine.start();
    if (!this.#awaitLeader()) return;
    this.#enableAuthentication();
    for (const writer of this.#writers) writer.start();
    // The first event waits, because a member that has not applied `authEnable` yet proposes writes without a user.
    this.#wait(CALM_MS);
    if (this.#plan.faults === "overlapping") this.#liveThroughOverlaps();
    else this.#liveThroughSingleFaults();
    this.#awaitWrites();
    for (const writer of this.#writers) writer.isResting = true;
    const isOver = ({ end, process }: Write) => end !== undefined || !process.isRunning;
    const haveEnded = () => this.#writers.every(({ writes }) => writes.every(isOver));
    if (!scheduler.runUntilDone(haveEnded, scheduler.nowMs + DEADLINE_MS, LOOK_MS)) {
      world.violation("a call never ends");
    }
    // A follower may have applied a write before its leader.
    this.#wait(CALM_MS);
    if (this.#awaitLeader()) { for (const { writes } of this.#writers) this.#judge.judge(writes); }
  }

  #liveThroughSingleFaults(): void {
    for (let left = this.#plan.eventCount; left > 0 && this.#mayContinue(); left--) {
      this.#happen(...this.#random.pick(Object.entries(this.#plan.events)));
      this.#recover();
    }
  }

  #liveThroughOverlaps(): void {
    const world = this.#world;
    const random = this.#random;
    for (const machine of world.machines) this.#judge.markFaulty(machine);
    for (let left = this.#plan.eventCount; left > 0 && this.#mayContinue(); left--) {
      this.#happen(...random.pick(Object.entries(this.#plan.events)));
      if (random.chance(IN_A_ROW_SHARE)) world.coverage.count("failovers: events in a row");
      else this.#wait(CALM_MS);
    }
    if (world.setup.hasOlderPrograms && this.#mayContinue()) {
      this.#happen("leader restarted as another program", replaceProgram);
    }
    this.#recover();
  }

  /** Gives the cluster its time to recover. From then on, every member must serve every write. */
  #recover(): void {
    this.#wait(CALM_MS);
    // More writes would only cost time.
    for (const writer of this.#writers) writer.isResting = true;
    this.#wait(RECOVERY_MS - CALM_MS);
    for (const writer of this.#writers) {
      // A new password ends the token. So may a crash or a snapshot, by the known fault "A token expires early".
      if (this.#judge.isFaulty(writer.machine)) writer.forgetToken();
      writer.isResting = false;
    }
    this.#judge.markAllRecovered();
    this.#wait(CALM_MS);
  }

  /** A writer that cannot log in sends nothing, so the judge alone would find no fault with it. */
  #awaitWrites(): void {
    const world = this.#world;
    const { scheduler } = world;
    const sinceMs = scheduler.nowMs - CALM_MS;
    const isServed = ({ writes }: FailoverWriter) =>
      writes.some(({ beganMs, end }) => beganMs >= sinceMs && end !== undefined && end.error === undefined);
    if (scheduler.runUntilDone(() => this.#writers.every(isServed), scheduler.nowMs + DEADLINE_MS, LOOK_MS)) return;
    world.violation("a member serves no write after the faults");
  }

  #mayContinue(): boolean {
    return this.#world.violations.length === 0 && this.#awaitLeader();
  }

  #wait(ms: number): void {
    const { scheduler } = this.#world;
    scheduler.runUntil(scheduler.nowMs + ms);
  }

  /** Waits until all members run and have the same leader. */
  #awaitLeader(): boolean {
    const world = this.#world;
    const { scheduler, machines } = world;
    const isLed = (): boolean => {
      const leader = world.leaderMachine();
      return leader?.process?.member?.isLeader === true &&
        machines.every(({ process }) => process?.isReady && process.member!.raftStatus.leader === leader.memberId);
    };
    const hasLeader = scheduler.runUntilDone(isLed, scheduler.nowMs + DEADLINE_MS, LOOK_MS);
    if (!hasLeader) world.violation("failovers: the members find no leader");
    return hasLeader;
  }

  #enableAuthentication(): void {
    const world = this.#world;
    const leader = world.leaderMachine()!;
    const { method } = Auth;
    const perm = { permType: Permission_Type.WRITE, key: utf8("m"), rangeEnd: utf8("n") };
    administer({ world }, leader, method.roleAdd, { name: "writer" });
    administer({ world }, leader, method.roleGrantPermission, { name: "writer", perm });
    for (const name of ["root", ...this.#writers.map(({ user }) => user)]) {
      administer({ world }, leader, method.userAdd, { name, password: name });
      administer({ world }, leader, method.userGrantRole, { user: name, role: name === "root" ? "root" : "writer" });
    }
    if (!administer({ world }, leader, method.authEnable, {})) world.violation("failovers: the set-up has failed");
  }

  #happen(name: string, event: (scene: Scene) => void): void {
    const world = this.#world;
    const random = this.#random;
    const leader = world.leaderMachine()!;
    const others = world.machines.filter((machine) => machine !== leader);
    const [follower, third] = random.chance(0.5) ? others : others.reverse();
    const passwords = this.#writers.map(({ password }) => password);
    world.coverage.count(`failovers: ${name}`);
    world.story.tell(() => `event: ${name}; ${leader.name} leads, and the follower is ${follower.name}`);
    event({
      world,
      random,
      leader,
      follower,
      third,
      writers: this.#writers,
      wait: (ms) => this.#wait(ms),
      markFaulty: (machine) => this.#judge.markFaulty(machine),
    });
    for (const password of passwords.filter((password, i) => password !== this.#writers[i].password)) {
      this.#judge.onPasswordReplaced(password, leader.process!.member!.keyspace.store.revision);
    }
  }
}
