/**
 * A short world of its own, in which the leader or a link fails again and again while clients that never retry write at every member. Nothing
 * else disturbs it, so it can judge what the main world cannot:
 * 1. a call at a member that stays up fails only for a reason in `#reasonFor`;
 * 2. each write is applied at most once, and an acknowledged one exactly once;
 * 3. the writes of a client are applied in the order in which it sent them;
 * 4. no write that had to wait is proposed after its caller has left, or applied behind a change of its user's password.
 *
 * In every second seed, disks stall instead (stall_events.ts).
 */

import { latin1, utf8 } from "../../../src/base/bytes.ts";
import { Permission_Type } from "../../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { NO_ROW, RecordView } from "../../../src/state/mvcc/mod.ts";
import type { SeedOptions } from "../seed_result.ts";
import {
  administer,
  type Excuse,
  FAILOVER_EVENTS,
  LOST_LINK,
  replaceProgram,
  type Scene,
  SECOND_FAULT,
} from "./failover_events.ts";
import { FailoverWriter, INVALID_TOKEN, TOO_MANY_REQUESTS, type Write } from "./failover_writer.ts";
import { TICK_MS } from "./machine.ts";
import type { Program } from "./older_program.ts";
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

interface Plan {
  readonly setup: Partial<Setup>;
  readonly events: Readonly<Record<string, (scene: Scene) => void>>;
  readonly eventCount: number;
}

/** Seeds take turns. */
const PLANS: readonly Plan[] = [
  { setup: SETUP, events: FAILOVER_EVENTS, eventCount: 6 },
  {
    // Calls are timed here. The writers alone must not bring a stalled member to its limit, or make it need a snapshot.
    setup: { ...SETUP, hasOlderPrograms: false, hasSlowProcesses: false, backlogSizeMax: 65_536, catchUpEntries: 150 },
    events: STALL_EVENTS,
    eventCount: 2,
  },
];
/** The share of events that follow at once when the one before has left a leader. */
const IN_A_ROW_SHARE = 0.3;
const CALM_MS = 1500;
/** A leader that is elected later than this before a call's timeout may not have had the time to commit it. */
const RECOVERY_MS = 1000;
const DEADLINE_MS = 30_000;
const LOOK_MS = 20;
/** A member with more unapplied entries refuses writes. small_limits.ts sets this limit. */
const UNAPPLIED_COUNT_MAX = 30;

/** Returns the world after its end. */
export function runFailovers(options: SeedOptions): World {
  const plan = PLANS[options.seed % PLANS.length];
  const world = new World(options, plan.setup);
  world.run(() => new Failovers(world, plan, new Random(options.seed).branch("failovers")).live());
  return world;
}

class Failovers {
  readonly #world: World;
  readonly #plan: Plan;
  readonly #random: Random;
  readonly #writers: readonly FailoverWriter[];
  readonly #excuses: Excuse[] = [];
  /** The revision of the store after each password was replaced, at the latest. */
  readonly #replacedRevisions = new Map<string, number>();
  /** When Raft was given each key. */
  readonly #proposedMs = new Map<string, number[]>();

  constructor(world: World, plan: Plan, random: Random) {
    this.#world = world;
    this.#plan = plan;
    this.#random = random;
    this.#writers = world.machines.map((machine) => new FailoverWriter(world, machine, random.branch(machine.name)));
    world.onPropose = ({ machine }, data) => {
      const key = /m\d\/\d+/.exec(latin1(data))?.[0];
      if (!key?.startsWith(machine.name)) return;
      this.#proposedMs.set(key, [...this.#proposedMs.get(key) ?? [], world.scheduler.nowMs]);
    };
  }

  live(): void {
    const world = this.#world;
    const random = this.#random;
    const { scheduler } = world;
    for (const machine of world.machines) machine.start();
    if (!this.#awaitLeader()) return;
    this.#enableAuthentication();
    for (const writer of this.#writers) writer.start();
    for (let left = this.#plan.eventCount; left > 0 && world.violations.length === 0; left--) {
      // The first event waits, because a member that has not applied `authEnable` yet proposes writes without a user.
      if (random.chance(IN_A_ROW_SHARE) && left < this.#plan.eventCount) {
        world.coverage.count("failovers: events in a row");
      } else scheduler.runUntil(scheduler.nowMs + CALM_MS);
      if (!this.#awaitLeader()) return;
      this.#happen(...random.pick(Object.entries(this.#plan.events)));
    }
    scheduler.runUntil(scheduler.nowMs + CALM_MS);
    if (world.setup.hasOlderPrograms && this.#awaitLeader()) {
      this.#happen("leader restarted as another program", replaceProgram);
      scheduler.runUntil(scheduler.nowMs + CALM_MS);
    }
    for (const writer of this.#writers) writer.isStopped = true;
    const isOver = ({ end, process }: Write) => end !== undefined || !process.isRunning;
    const haveEnded = () => this.#writers.every(({ writes }) => writes.every(isOver));
    if (!scheduler.runUntilDone(haveEnded, scheduler.nowMs + DEADLINE_MS, LOOK_MS)) {
      world.violation("a call never ends");
    }
    // A follower may have applied a write before its leader.
    scheduler.runUntil(scheduler.nowMs + RECOVERY_MS);
    if (this.#awaitLeader()) { for (const writer of this.#writers) this.#judge(writer); }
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
    const { scheduler } = world;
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
      wait: (ms) => scheduler.runUntil(scheduler.nowMs + ms),
      excuse: (machine, reason, ms) =>
        this.#excuses.push({ machine, reason, startMs: scheduler.nowMs, endMs: scheduler.nowMs + ms }),
    });
    for (const password of passwords.filter((password, i) => password !== this.#writers[i].password)) {
      this.#replacedRevisions.set(password, leader.process!.member!.keyspace.store.revision);
    }
  }

  #judge({ writes }: FailoverWriter): void {
    const world = this.#world;
    const { store } = world.leaderMachine()!.process!.member!.keyspace;
    const record = new RecordView();
    let previous: { readonly write: Write; readonly revision: number } | undefined;
    for (const write of writes) {
      const { key, end, canceledMs = Infinity } = write;
      const fail = (text: string) => world.violation(`${key} ${text}`);
      if (end?.error !== undefined) {
        const reason = this.#reasonFor(write, end.ms, end.error);
        if (reason === undefined) fail(`has failed at a healthy member: ${end.error}`);
        world.coverage.count(`failovers: a call failed because ${reason}`);
      }
      const repeatedMs = this.#proposedMs.get(key)?.slice(1) ?? [];
      if (repeatedMs.length > 0) world.coverage.count("failovers: repeated writes");
      if (repeatedMs.some((ms) => ms > canceledMs)) fail("was proposed again after its caller had left");
      const isLate = (this.#proposedMs.get(key)?.[0] ?? 0) > canceledMs + 2 * TICK_MS;
      if (isLate) fail("was proposed long after its caller had left");
      const row = store.getRow(utf8(key), 0);
      if (row === NO_ROW) {
        if (end !== undefined && end.error === undefined) fail("was acknowledged, and is lost");
        continue;
      }
      store.readRecord(row, record);
      const revision = record.modRevision;
      if (end?.error === TOO_MANY_REQUESTS || end?.error === INVALID_TOKEN) fail("was refused, and is applied");
      if (record.version !== 1) fail(`was applied ${record.version} times`);
      if (revision > (this.#replacedRevisions.get(write.password) ?? Infinity)) {
        fail("was applied with a revoked token");
      }
      if (!this.#isOrdered(write)) continue;
      if (previous !== undefined && previous.revision > revision) fail(`was applied before ${previous.write.key}`);
      previous = { write, revision };
      world.coverage.count("failovers: writes in order");
      if (repeatedMs.length > 0 && this.#excusesDuring(write, end!.ms).length > 0) {
        world.coverage.count("failovers: writes repeated in order across a broken link");
      }
    }
  }

  /** The list of reasons for which a call may fail. Each follows from what the simulation did or saw. */
  #reasonFor(write: Write, endMs: number, error: string): string | undefined {
    const { process, beganMs } = write;
    const { raft } = this.#world.observations;
    const isDuring = (ms: number) => ms >= beganMs && ms <= endMs;
    if (write.canceledMs !== undefined) return "its caller left";
    if (error === INVALID_TOKEN) {
      if (this.#replacedRevisions.has(write.password)) return "its password changed";
      // A crash can lose the last tokens.
      if (process.startedMs > write.loginMs) return "its member restarted after the login";
      // A snapshot does not tell which tokens the skipped entries have revoked.
      const hasSkipped = process.installedMs.some((ms) => ms >= write.loginMs && ms <= endMs);
      return hasSkipped ? "its member installed a snapshot" : undefined;
    }
    // The limit on unapplied entries is so small here that a member which catches up reaches it.
    if (error === TOO_MANY_REQUESTS) {
      return write.unappliedCount! > UNAPPLIED_COUNT_MAX ? "its member had a backlog" : undefined;
    }
    if (process.stoppedMs <= endMs) return "its member stopped";
    if (process.installedMs.some(isDuring)) return "its member installed a snapshot";
    const hasLeaderChanged = this.#world.leaders.some(({ sinceMs }) => isDuring(sinceMs));
    if (hasLeaderChanged && this.#meets("etcd", write, endMs)) return "it met etcd";
    const lacksEpochs = this.#meets("etcd", write, endMs);
    const excuses = this.#excusesDuring(write, endMs);
    const excuse = excuses.find(({ reason }) => reason !== SECOND_FAULT && (reason !== LOST_LINK || lacksEpochs));
    if (excuse !== undefined) return excuse.reason;
    if (endMs - beganMs <= 5000) return undefined;
    if (excuses.some(({ reason }) => reason === SECOND_FAULT)) return SECOND_FAULT;
    const campaigns = raft.filter(({ role, ms }) => role.endsWith("candidate") && ms <= endMs);
    if (campaigns.at(-1)!.ms > endMs - RECOVERY_MS) return "elections took all its time";
    if (endMs - beganMs - this.#lateReadMs(write, endMs) <= 5000) return SECOND_FAULT;
    // A write outlasts one loss of its member's links, but not always a second fault right after it.
    const lossCount = excuses.length;
    if (lossCount === 0 || (lossCount === 1 && !hasLeaderChanged)) return undefined;
    return SECOND_FAULT;
  }

  /** How long the write's member, which was catching up from a leader's WAL, has waited for that leader's disk. */
  #lateReadMs({ process, beganMs }: Write, endMs: number): number {
    const readers = new Set(this.#world.leaders.map((leader) => leader.process));
    return [...readers].flatMap(({ lateReads }) => lateReads)
      .filter(({ behind }) => behind.includes(process.machine))
      .reduce((sum, read) => sum + Math.max(0, Math.min(read.endMs, endMs) - Math.max(read.startMs, beganMs)), 0);
  }

  #excusesDuring({ process, beganMs }: Write, endMs: number): Excuse[] {
    return this.#excuses.filter((one) =>
      one.machine === process.machine && one.startMs <= endMs && one.endMs >= beganMs
    );
  }

  /** Whether the write's process, or one that led shortly before or during the call, runs this program. */
  #meets(program: Program, { process, beganMs }: Write, endMs: number): boolean {
    const { leaders } = this.#world;
    const first = leaders.findLastIndex(({ sinceMs }) => sinceMs <= beganMs - RECOVERY_MS);
    return process.program === program ||
      leaders.slice(Math.max(first, 0)).some((leader) => leader.sinceMs <= endMs && leader.process.program === program);
  }

  /**
   * Order holds for acknowledged writes, unless etcd passes them on. Across a broken link it needs a leader that has
   * confirmed epochs, which one that has just been elected may not have done.
   */
  #isOrdered(write: Write): boolean {
    const { process, beganMs, end } = write;
    if (end === undefined || end.error !== undefined || this.#meets("etcd", write, end.ms)) return false;
    const excuses = this.#excusesDuring(write, end.ms);
    if (excuses.length === 0 && !process.postedMs.some((ms) => ms >= beganMs && ms <= end.ms)) return true;
    const isLeaderNew = this.#world.leaders.some(({ sinceMs }) => sinceMs > beganMs - RECOVERY_MS && sinceMs <= end.ms);
    return !isLeaderNew && !this.#meets("etcd", write, end.ms) && excuses.every(({ reason }) => reason === LOST_LINK);
  }
}
