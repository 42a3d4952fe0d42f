/**
 * A short world of its own, in which three members start from different states: some were restored from a snapshot, from an
 * older one, or from none. The other checkers assume one history, so this world judges itself:
 * 1. no member loses what it was restored with;
 * 2. members that start for the first time join only those with the same state, and a quorum of those works;
 * 3. where another program has joined them already, the one that differs ends in quarantine;
 * 4. CORRUPT is raised exactly where the cluster runs without data that a member holds.
 */

import { create, toBinary } from "@bufbuild/protobuf";
import { utf8 } from "../../../src/base/bytes.ts";
import { PutRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { ANONYMOUS, type Member } from "../../../src/member/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import { restoredKeyCount, writeRestoredState } from "../../harness/restored_state.ts";
import type { Machine } from "./machine.ts";
import { Random } from "./random.ts";
import type { Setup } from "./setup.ts";
import { World } from "./world.ts";
import type { SeedOptions } from "../seed_result.ts";

/** The share of seeds that have this world. */
const CHANCE = 0.25;
const MEMBER_COUNT = 3;
const SETUP: Partial<Setup> = {
  memberCount: MEMBER_COUNT,
  hasFronts: false,
  startsDiverged: true,
  corruptionChecks: { checksAtStart: false, intervalMs: 0, compactionIntervalMs: 1500, alarmsAtCompactions: false },
};
/** States, by their number of keys. Each key is one revision. */
const STATES = [0, 20, 45];

const PREPARED_MS = 1000;
const START_MS_MAX = 7000;
const WRITES_END_MS = 9000;
/** Enough for a leader to send snapshots, and too few for that. */
const MANY_WRITES = 80;
const FEW_WRITES = 4;
const SETTLED_MS = 12_000;
const DEADLINE_MS = 60_000;
const LOOK_MS = 200;

/** Returns the world after its end, or undefined if this seed has none. */
export function runDivergedStart(options: SeedOptions): World | undefined {
  const random = new Random(options.seed).branch("diverged start");
  if (!random.chance(CHANCE)) return undefined;
  const world = new World(options, SETUP);
  world.run(() => new DivergedStart(world, random).live());
  return world;
}

class DivergedStart {
  readonly #world: World;
  readonly #random: Random;
  /** A program that does not compare initial states has run the members before. */
  readonly #hasRun: boolean;
  readonly #states = new Map<Machine, number>();
  /** The state of two members, if there is one. */
  readonly #common: number | undefined;

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
    this.#hasRun = random.chance(0.5);
    const [first, odd, third] = STATES.map((state) => [random.below(1000), state]).sort(([a], [b]) => a - b)
      .map(([, state]) => state);
    this.#common = this.#hasRun || random.chance(0.8) ? first : undefined;
    const states = [first, odd, this.#common ?? third];
    const offset = random.below(MEMBER_COUNT);
    world.machines.forEach((machine, i) => this.#states.set(machine, states[(i + offset) % MEMBER_COUNT]));
  }

  live(): void {
    const world = this.#world;
    const { scheduler, machines } = world;
    const random = this.#random;
    world.coverage.count(`diverged starts: ${this.#hasRun ? "joined by another program" : "first contact"}`);
    world.story.tell(() => `members start with ${[...this.#states.values()].join(", ")} keys; joined: ${this.#hasRun}`);
    for (const [machine, state] of this.#states) {
      if (state > 0 || this.#hasRun) {
        const start = { initial: world.initialMembers(machine.name), keyCount: state, hasRun: this.#hasRun };
        machine.runTool((options) => writeRestoredState(options, start));
      }
      scheduler.at(random.between(PREPARED_MS, START_MS_MAX), () => machine.start());
    }
    const crashed = random.pick(machines);
    scheduler.at(random.between(PREPARED_MS, WRITES_END_MS), () => {
      crashed.crash();
      world.restartLater(crashed);
    });
    for (let left = this.#hasRun ? FEW_WRITES : MANY_WRITES; left > 0; left--) {
      scheduler.at(random.between(PREPARED_MS, WRITES_END_MS), () => this.#write());
    }
    scheduler.runUntil(SETTLED_MS);
    scheduler.runUntilDone(() => this.#findings().length === 0, DEADLINE_MS, LOOK_MS);
    // What is right now must stay so.
    scheduler.runUntil(scheduler.nowMs + SETTLED_MS / 4);
    for (const text of this.#findings()) world.violation(`diverged start: ${text}`);
  }

  #write(): void {
    const process = this.#world.readyProcess(this.#random);
    const body = toBinary(PutRequestSchema, create(PutRequestSchema, { key: utf8("written"), value: utf8("later") }));
    process?.time.run(0, () => process.member!.facade.propose(ANONYMOUS, RaftOperation.PUT, body, () => {}));
  }

  #findings(): string[] {
    const isAlarmDue = this.#hasRun || [...this.#states.values()].some((state) => state > 0 && state !== this.#common);
    return [...this.#states].flatMap(([{ name, process }, state]) => {
      const member = process?.member;
      const finding = member === undefined ? "has not started" : this.#judge(member, state, isAlarmDue);
      return finding === undefined ? [] : [`${name}, which started with ${state} keys, ${finding}`];
    });
  }

  #judge(member: Member, state: number, isAlarmDue: boolean): string | undefined {
    const { alarms } = member.keyspace;
    const keyCount = restoredKeyCount(member);
    if (keyCount !== state) return `was overwritten and has ${keyCount}`;
    const hasJoined = member.raftStatus.appliedIndex > MEMBER_COUNT;
    if (state !== this.#common) {
      if (this.#hasRun) return member.impairments.has("QUARANTINED") ? undefined : "serves other data than its peers";
      return hasJoined ? "has joined members with other data" : undefined;
    }
    if (!hasJoined || member.impairments.has("QUARANTINED")) return "does not serve although a quorum has its data";
    if ((alarms.list().length > 0) === isAlarmDue) return undefined;
    return isAlarmDue ? "knows of no alarm" : "has an alarm although no data is missing";
  }
}
