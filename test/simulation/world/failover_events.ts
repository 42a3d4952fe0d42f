/** What happens to the leader, and to users and roles, in the world of failovers.ts. A quorum always remains. */

import { create, type DescMessage, type DescMethodUnary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { AS_ROOT, startCall } from "./connection.ts";
import type { FailoverWriter } from "./failover_writer.ts";
import { ELECTION_TICKS, type Machine, TICK_MS } from "./machine.ts";
import { PROGRAMS } from "./older_program.ts";
import type { Random } from "./random.ts";
import type { World } from "./world.ts";

export const ELECTION_MS = ELECTION_TICKS * TICK_MS;
/** Requests time out after 7.4 s. */
const LONG_PAUSE_MS = 8000;

/** The longest loss of its peers that a follower's calls must outlast. */
const LOSS_MS_MAX = 4000;

/** One event. `wait` lets simulated time pass. */
export interface Scene {
  readonly world: World;
  readonly random: Random;
  readonly leader: Machine;
  readonly follower: Machine;
  readonly third: Machine;
  readonly writers: readonly FailoverWriter[];
  readonly wait: (ms: number) => void;
  /** Declares that the event takes this member out of service, so that its own calls may fail until it has recovered. */
  readonly markFaulty: (machine: Machine) => void;
}

export const FAILOVER_EVENTS: Readonly<Record<string, (scene: Scene) => void>> = {
  "leader killed": (scene) => restart(scene, () => scene.leader.kill()),
  "leader loses power": (scene) => restart(scene, () => scene.leader.crash()),
  "leader stopped": (scene) => restart(scene, () => scene.leader.stop()),
  "leader paused"({ world, random, leader, wait, markFaulty }) {
    const ms = random.pick([random.between(ELECTION_MS, 4 * ELECTION_MS), LONG_PAUSE_MS]);
    // The calls that it has already begun are past their timeout when it continues.
    if (ms === LONG_PAUSE_MS) markFaulty(leader);
    leader.process!.time.pauseUntil(world.scheduler.nowMs + ms);
    wait(ms);
  },
  "leader cut off"(scene) {
    const { random, leader, follower, third, wait, markFaulty } = scene;
    const ms = random.between(2, 4) * ELECTION_MS;
    const restore = cut(scene, leader, [follower, third]);
    markFaulty(leader);
    wait(ms);
    restore();
  },
  "leader's disk stalls"({ world, random, leader, wait }) {
    const ms = random.between(1, 3) * ELECTION_MS;
    leader.stallDisk(world.scheduler.nowMs + ms, "all files");
    wait(ms);
  },
  "leader moved": (scene) => move(scene, scene.leader, scene.follower),
  "slow transfer"(scene) {
    delay(scene, scene.leader, scene.third, scene.random.between(0.2, 0.8) * ELECTION_MS);
    move(scene, scene.leader, scene.third);
  },
  "aborted transfer": abortTransfer,
  "delayed proposals meet a former leader"(scene) {
    delay(scene, scene.follower, scene.leader, 1500);
    scene.wait(700);
    move(scene, scene.leader, scene.third);
    scene.wait(1000);
  },
  "delayed proposals meet a leader that was elected again"(scene) {
    delay(scene, scene.follower, scene.leader, 2000);
    scene.wait(700);
    move(scene, scene.leader, scene.third);
    scene.wait(scene.random.between(0, 300));
    move(scene, scene.third, scene.leader);
    scene.wait(1300);
  },
  "connection broken before a failover"(scene) {
    const { world, leader, follower } = scene;
    delay(scene, follower, leader, 800);
    scene.wait(700);
    world.network.reset(follower.name, leader.name);
    scene.wait(1500);
    move(scene, leader, scene.third);
  },
  "connections reset"(scene) {
    const { world, random, leader, follower } = scene;
    // Either the proposals are lost, or the appends that show them.
    if (random.chance(0.5)) delay(scene, follower, leader, 800);
    else delay(scene, leader, follower, 800);
    scene.wait(700);
    for (let left = random.pick([1, 8]); left > 0; left--, scene.wait(50)) {
      world.network.reset(follower.name, leader.name);
    }
  },
  "follower cut off"(scene) {
    const { random, leader, follower, third } = scene;
    const ms = random.between(TICK_MS, LOSS_MS_MAX);
    const restore = cut(scene, follower, [leader, third]);
    scene.wait(ms);
    restore();
    scene.wait(ELECTION_MS);
  },
  "old connections deliver proposals late"(scene) {
    deliverLate(scene);
    scene.wait(ELECTION_MS);
  },
  "old connections deliver proposals during a transfer"(scene) {
    deliverLate(scene);
    abortTransfer(scene);
  },
  "follower misses a failover, and gets a snapshot"(scene) {
    const { leader, follower, third } = scene;
    const processes = [leader.process!, third.process!];
    for (const process of processes) process.unheardBy = [follower.memberId];
    scene.markFaulty(follower);
    scene.wait(700);
    move(scene, leader, third);
    for (let i = 0; i < 40; i++) addRole(scene, third);
    for (const process of processes) process.unheardBy = undefined;
  },
  "roles added"(scene) {
    for (let i = 0; i < 4; i++) {
      delay(scene, scene.follower, scene.leader, 500);
      scene.wait(scene.random.between(100, 400));
      addRole(scene, scene.leader);
      scene.wait(600);
    }
  },
  "password changed"(scene) {
    const writer = scene.writers.find(({ user }) => user === scene.follower.name)!;
    const password = `${writer.password}'`;
    // The follower's only client loses its token.
    scene.markFaulty(scene.follower);
    delay(scene, scene.follower, scene.leader, 800);
    scene.wait(600);
    if (administer(scene, scene.leader, Auth.method.userChangePassword, { name: writer.user, password })) {
      writer.password = password;
    }
  },
};

/**
 * An upgrade or a downgrade restarts the leader before its distant followers notice, so what they have sent to one program
 * reaches another.
 */
export function replaceProgram({ world, random, leader, follower, third, wait }: Scene): void {
  const links = [follower, third].map(({ name }) => world.network.link(name, leader.name));
  const usual = links.map((link) => ({ ...link }));
  for (const link of links) link.delayMinMs = link.delayMaxMs = random.between(150, 300);
  leader.nextProgram = random.pick(PROGRAMS.filter((program) => program !== leader.process!.program));
  wait(random.between(300, 600));
  leader.kill();
  leader.start();
  wait(ELECTION_MS);
  links.forEach((link, i) => Object.assign(link, usual[i]));
}

/** The member returns before or after the election, perhaps as another program. A follower is slow to learn which. */
function restart({ world, random, leader, follower, wait, markFaulty }: Scene, end: () => void): void {
  const link = world.network.link(follower.name, leader.name);
  const usual = { ...link };
  link.delayMinMs = link.delayMaxMs = 300;
  markFaulty(leader);
  end();
  wait(random.pick([50, 2 * ELECTION_MS]));
  leader.start();
  wait(600);
  Object.assign(link, usual);
}

/** The leader holds the proposals that arrive meanwhile, and appends them afterwards. */
function abortTransfer(scene: Scene): void {
  const { leader: { process }, third } = scene;
  process!.unheardBy = [third.memberId];
  moveLeader(scene, scene.leader, third);
  scene.wait(ELECTION_MS + 2 * TICK_MS);
  process!.unheardBy = undefined;
}

/** The followers' connections break with proposals in them, which reach the leader shortly after this returns. */
function deliverLate({ world, leader, follower, third, wait }: Scene): void {
  const process = leader.process!;
  process.proposalsArriveMs = world.scheduler.nowMs + 1500;
  wait(700);
  for (const { name } of [follower, third]) world.network.reset(name, leader.name);
  process.proposalsArriveMs = undefined;
  wait(600);
}

/** Cuts the links between a machine and others, in both directions. Returns what restores them. */
export function cut({ world: { network } }: Scene, machine: Machine, others: readonly Machine[]): () => void {
  const links = others.flatMap(({ name }) => [network.link(machine.name, name), network.link(name, machine.name)]);
  for (const link of links) link.isCut = true;
  return () => links.forEach((link) => link.isCut = false);
}

/** What one machine sends to another in this time arrives at its end. */
function delay({ world }: Scene, from: Machine, to: Machine, ms: number): void {
  for (const stream of from.process?.host.streams ?? []) {
    if (stream.remoteMachine === to.name) stream.holdUntil(world.scheduler.nowMs + ms);
  }
}

function moveLeader({ world }: Scene, from: Machine, to: Machine): void {
  begin(world, from, Maintenance.method.moveLeader, { targetID: to.memberId }, () => {});
}

export function move(scene: Scene, from: Machine, to: Machine): void {
  const { scheduler } = scene.world;
  moveLeader(scene, from, to);
  scheduler.runUntilDone(() => to.process?.member?.isLeader === true, scheduler.nowMs + ELECTION_MS, 5);
}

function addRole(scene: Scene, machine: Machine): void {
  administer(scene, machine, Auth.method.roleAdd, { name: `role ${scene.world.nextMoment()}` });
}

/** Calls a machine as root, and waits for the response. Returns whether the call has succeeded. */
export function administer<Request extends DescMessage>(
  { world }: Pick<Scene, "world">,
  machine: Machine,
  method: DescMethodUnary<Request>,
  request: MessageInitShape<Request>,
): boolean {
  let hasSucceeded: boolean | undefined;
  begin(world, machine, method, request, (isDone) => hasSucceeded = isDone);
  world.scheduler.runUntilDone(() => hasSucceeded !== undefined, Infinity, 5);
  return hasSucceeded!;
}

export function begin<Request extends DescMessage>(
  world: World,
  { process }: Machine,
  { parent, name, input }: DescMethodUnary<Request>,
  request: MessageInitShape<Request>,
  settle: (hasSucceeded: boolean) => void,
): void {
  if (!process?.isReady) return settle(false);
  const call = { path: `/${parent.typeName}/${name}`, bytes: toBinary(input, create(input, request)) };
  startCall(world, process, { ...call, timeoutMs: LONG_PAUSE_MS, shown: AS_ROOT }, (answer) => settle(!!answer));
}
