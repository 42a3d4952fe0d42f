/**
 * The events of a world like that of failovers.ts, in which one member's disk stalls at a time. Beside that world's
 * writers, a client makes one call after another, of every kind, and none may fail or wait for the disk. Each stall
 * ends in one of `ENDINGS`, and the member must then serve again by itself.
 */

import { utf8 } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Cluster } from "../../../src/gen/etcdserverpb/cluster_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { administer, begin, cut, ELECTION_MS, move, type Scene } from "./failover_events.ts";
import { type Machine, peerUrlOf, SNAPSHOT_COUNT, TICK_MS } from "./machine.ts";

/** The longest call. After a lost or overtaken append, a stalled follower reports its receipt with the next heartbeat. */
const PROMPT_MS = 3 * TICK_MS;
/** The longest call while a leader hands over, or connections are opened again. */
const HAND_OVER_MS = 1500;
/** A transfer to a member that cannot be reached is given up after an election timeout, and then another is tried. */
const SECOND_HAND_OVER_MS = 2 * HAND_OVER_MS + ELECTION_MS;
/** Longer than a member may lag before it is behind. */
const STALL_MS = 6500;
/** Three election timeouts, after half of one in which the stall is detected. */
const BEHIND_MS = 3.5 * ELECTION_MS + 4 * TICK_MS;
/** Connections that were cut need this long to recover. */
const RECONNECTION_MS = 3000;
const RECOVERY_MS = 4000;
const PAUSE_MS = 250;
const KEY = utf8("probe");

export const STALL_EVENTS: Readonly<Record<string, (scene: Scene) => void>> = {
  "a follower stalls": (scene) => whileStalled(scene, scene.follower, () => {}),
  "a follower stalls, and its connections are reset"(scene) {
    const { world, leader, follower } = scene;
    whileStalled(scene, follower, () => {
      scene.wait(scene.random.between(0, ELECTION_MS));
      world.network.reset(follower.name, leader.name);
      call(scene, follower, HAND_OVER_MS);
    });
  },
  "a follower stalls, and the leader changes"(scene) {
    whileStalled(scene, scene.follower, () => {
      scene.wait(scene.random.between(0, ELECTION_MS));
      move(scene, scene.leader, scene.third);
      call(scene, scene.follower, HAND_OVER_MS);
    });
  },
  "the leader stalls"(scene) {
    const { world, leader } = scene;
    whileStalled(scene, leader, () => {
      callFor(scene, leader, 3 * ELECTION_MS + HAND_OVER_MS, HAND_OVER_MS);
      if (world.leaderMachine() === leader) world.violation(`${leader.name} still leads with a stalled disk`);
    });
  },
  "the leader stalls, and loses a link"(scene) {
    const { random, leader, follower, third } = scene;
    const gapMs = random.between(0, ELECTION_MS);
    const cutLink = (): () => void => {
      // One of the two is cut off from the next leader, unless that is the third.
      for (const machine of [leader, follower]) scene.markFaulty(machine);
      return cut(scene, leader, [follower]);
    };
    let restore = random.chance(0.5) ? cutLink() : undefined;
    if (restore !== undefined) scene.wait(gapMs);
    whileStalled(scene, leader, () => {
      if (restore === undefined) scene.wait(gapMs);
      restore ??= cutLink();
      callFor(scene, third, STALL_MS - 2 * ELECTION_MS, SECOND_HAND_OVER_MS);
      restore();
    }, third);
  },
  "a former leader stalls, and its tail is replaced"(scene) {
    const { world, leader, follower, third } = scene;
    const restore = cut(scene, leader, [follower, third]);
    scene.markFaulty(leader);
    begin(world, leader, KV.method.put, { key: KEY }, () => {});
    const hasSuccessor = (): boolean => [follower, third].includes(world.leaderMachine()!);
    world.scheduler.runUntilDone(hasSuccessor, Infinity, 5);
    whileStalled(scene, leader, () => {
      restore();
      callFor(scene, third, RECONNECTION_MS, HAND_OVER_MS);
    });
  },
  "a stalled follower reaches its limit"(scene) {
    const value = new Uint8Array(scene.world.setup.backlogSizeMax / 16);
    fallBehind(scene, () => {
      for (let i = 0; i < 12; i++) administer(scene, scene.leader, KV.method.put, { key: KEY, value });
    });
  },
  "a stalled follower meets a change of membership"(scene) {
    const { leader, third: { memberId: ID, name } } = scene;
    fallBehind(
      scene,
      () => administer(scene, leader, Cluster.method.memberUpdate, { ID, peerURLs: [peerUrlOf(name)] }),
    );
  },
  "a follower stalls during a long defragmentation"(scene) {
    const { world, random, leader, follower } = scene;
    const rewriteMs = random.between(1, 3) * ELECTION_MS;
    follower.stallDisk(world.scheduler.nowMs + rewriteMs, "new database");
    begin(world, follower, Maintenance.method.defragment, {}, () => {});
    // This many entries make a checkpoint due meanwhile.
    putMany(scene, leader, SNAPSHOT_COUNT);
    scene.wait(random.between(0, rewriteMs));
    whileStalled(scene, follower, () => {});
  },
  "a stalled follower misses entries, and gets a snapshot"(scene) {
    const { world, leader, follower } = scene;
    const process = leader.process!;
    // The leader would otherwise send the entries from its WAL.
    process.cannotReadWal = true;
    whileStalled(scene, follower, () => {
      callFor(scene, follower, scene.random.between(0, ELECTION_MS), PROMPT_MS);
      scene.markFaulty(follower);
      process.unheardBy = [follower.memberId];
      putMany(scene, leader, world.setup.catchUpEntries + 2 * SNAPSHOT_COUNT);
      process.unheardBy = undefined;
    }, leader);
    process.cannotReadWal = false;
  },
};

/** What happens to a member in the last moment of its stall. */
const ENDINGS: Readonly<Record<string, (machine: Machine, scene: Scene) => void>> = {
  "the disk recovers"() {},
  "power loss": (machine) => machine.crash(),
  "power loss while the backlog is written": (machine, { random }) => machine.armDisk("crash-after", random.below(20)),
  "stop": (machine) => machine.stop(),
  "power loss during a stop"(machine, { random }) {
    machine.stop();
    machine.armDisk("crash-after", random.below(20));
  },
};

const CALLS: Readonly<Record<string, (scene: Scene, machine: Machine) => boolean>> = {
  "put": (scene, machine) => administer(scene, machine, KV.method.put, { key: KEY }),
  "linearizable get": (scene, machine) => administer(scene, machine, KV.method.range, { key: KEY }),
  "lease grant": (scene, machine) => administer(scene, machine, Lease.method.leaseGrant, { TTL: 2n }),
  "login": (scene, machine) => administer(scene, machine, Auth.method.authenticate, { name: "root", password: "root" }),
  compaction(scene, machine) {
    if (!CALLS.put(scene, machine)) return false;
    const revision = BigInt(machine.process!.member!.keyspace.store.revision);
    return administer(scene, machine, KV.method.compact, { revision });
  },
};

/** Stalls the WAL or the whole disk, and runs `during`. For the rest of the stall, `serving` must respond promptly. */
function whileStalled(scene: Scene, machine: Machine, during: () => void, serving = machine): void {
  const { world, random } = scene;
  const { scheduler } = world;
  const endMs = scheduler.nowMs + STALL_MS;
  machine.stallDisk(endMs, random.chance(0.7) ? "WAL" : "all files");
  if (random.chance(0.3)) begin(world, machine, Maintenance.method.defragment, {}, () => {});
  during();
  callFor(scene, serving, endMs - PROMPT_MS - PAUSE_MS - scheduler.nowMs, PROMPT_MS);
  const ending = random.pick(Object.keys(ENDINGS));
  world.coverage.count(`stalls that ended with: ${ending}`);
  world.story.tell(() => `the stall of ${machine.name} ends with: ${ending}`);
  if (ending !== "the disk recovers") scene.markFaulty(machine);
  ENDINGS[ending](machine, scene);
  scheduler.runUntil(Math.max(endMs, scheduler.nowMs) + PAUSE_MS);
  machine.healDisk();
  const serves = (): boolean => {
    machine.start();
    return CALLS["linearizable get"](scene, machine);
  };
  for (const lastMs = scheduler.nowMs + RECOVERY_MS; !serves(); scene.wait(PAUSE_MS)) {
    if (scheduler.nowMs > lastMs) return world.violation(`${machine.name} does not serve again after its stall`);
  }
}

/** The follower must refuse calls at once after a while, instead of letting them time out. Its status stays readable. */
function fallBehind(scene: Scene, cause: () => void): void {
  const { world, leader, follower } = scene;
  whileStalled(scene, follower, () => {
    scene.markFaulty(follower);
    cause();
    callFor(scene, leader, BEHIND_MS, PROMPT_MS);
    const startMs = world.scheduler.nowMs;
    const isRight = !CALLS.put(scene, follower) && !CALLS["linearizable get"](scene, follower) &&
      administer(scene, follower, Maintenance.method.status, {});
    if (isRight && world.scheduler.nowMs - startMs < PROMPT_MS) return;
    world.violation(`${follower.name} cannot follow, but does not refuse calls and report its status at once`);
  }, leader);
}

function putMany(scene: Scene, machine: Machine, count: number): void {
  for (let i = 0; i < count; i++) CALLS.put(scene, machine);
}

function callFor(scene: Scene, machine: Machine, durationMs: number, limitMs: number): void {
  const { scheduler, violations } = scene.world;
  for (const endMs = scheduler.nowMs + durationMs; scheduler.nowMs < endMs && violations.length === 0;) {
    call(scene, machine, limitMs);
    scene.wait(PAUSE_MS);
  }
}

function call(scene: Scene, machine: Machine, limitMs: number): void {
  const { world, random } = scene;
  const name = random.pick(Object.keys(CALLS));
  const startMs = world.scheduler.nowMs;
  const isDone = CALLS[name](scene, machine);
  const tookMs = world.scheduler.nowMs - startMs;
  world.coverage.count("judged: calls during a stall");
  if (isDone && tookMs <= limitMs) return;
  world.violation(
    `a ${name} at ${machine.name} ${isDone ? "takes" : "fails after"} ${tookMs.toFixed(0)} ms in a stall`,
  );
}
