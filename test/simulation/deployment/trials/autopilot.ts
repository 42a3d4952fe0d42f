/** docs/clustering.md#what-it-does-by-itself and #resize: one situation, what the members do in it, and what they say. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { Cluster, KV } from "../../../../src/client/messages/mod.ts";
import { startCommand } from "../../os/mod.ts";
import { DATA_DIRECTORY } from "../machine.ts";
import {
  awaitStatus,
  awaitVoters,
  CHANGE_MS,
  configureSize,
  found,
  launch,
  listOf,
  NOTICE_MS,
  votersOf,
} from "./managed.ts";
import { type Member, putOf, type Rig } from "./rig.ts";

const SIZE = 3;
const REPLACEMENT_MS = 15_000;
/** The manual's 5 minutes, as ../limits.ts shortens them. */
const UNSTARTED_MS = 20_000;

export async function autopilot(rig: Rig): Promise<void> {
  const situation = rig.random.pick([lostQuorum, lostQuorum, disagreement, disagreement, spare]);
  await situation(rig, await found(rig, situation === spare ? SIZE + 1 : SIZE, SIZE));
}

/** Nothing changes, the survivor says whom it waits for, and nothing is lost once they return. */
async function lostQuorum(rig: Rig, voters: readonly Member[]): Promise<void> {
  const { site, random } = rig;
  const survivor = random.pick(voters);
  const lost = voters.filter((one) => one !== survivor);
  const before = await listOf(rig, survivor);
  const lackMounts = random.chance(0.5);
  await rig.served("a put", survivor.admin.call(KV.put, putOf("key", 10)), NOTICE_MS);
  await Promise.all(lost.map((member) => rig.stop(member, "SIGKILL")));
  const volumes = lost.map(({ computer }) => computer.snapshot());
  for (const member of lackMounts ? lost : []) rig.relaunchOn(member);
  await site.sleep(NOTICE_MS);
  const cause = lackMounts ? /no quorum.*mounted/ : /no quorum.*waiting for/;
  await awaitStatus(rig, survivor, "the cause of a lost quorum", (line) => {
    return cause.test(line) && lost.every(({ computer }) => line.includes(computer.name)) && /\brecover\b/.test(line);
  });
  for (const [i, member] of lost.entries()) rig.relaunchOn(member, volumes[i]);
  for (const member of voters) await rig.awaitService(member);
  rig.check(`${await listOf(rig, survivor)}` === `${before}`, "the members have changed while the quorum was lost");
}

/** The size applies only once all agree. Then those whose names sort last leave. */
async function disagreement(rig: Rig, voters: readonly Member[]): Promise<void> {
  const { site, random } = rig;
  const size = random.pick([1, 2]);
  const last = random.pick(voters);
  for (const member of voters) if (member !== last) configureSize(member, size);
  await site.sleep(NOTICE_MS);
  rig.checkRange("the voters while members disagree", (await votersOf(rig)).length, SIZE, SIZE);
  const isWarning = (line: string): boolean => line.includes("members disagree on the cluster size");
  await awaitStatus(rig, random.pick(voters), "the disagreement", isWarning);
  configureSize(last, size);
  await awaitVoters(rig, voters.slice(0, size));
}

/** A member that is away keeps its place for 15 s. */
async function spare(rig: Rig, voters: readonly Member[]): Promise<void> {
  const { site, random } = rig;
  const away = random.pick(voters);
  const others = voters.filter((one) => one !== away);
  const before = await listOf(rig, others[0]);
  away.computer.losePower();
  await site.sleep(REPLACEMENT_MS - NOTICE_MS / 2);
  for (const member of others) await rig.awaitService(member);
  rig.check(`${await listOf(rig, others[0])}` === `${before}`, "a spare replaces a member too early");
  await awaitVoters(rig, rig.members.filter((one) => one !== away));
}

/** An operator adds a learner, and never starts it. */
export async function unstartedLearner(rig: Rig): Promise<void> {
  const [voter] = await found(rig, 1, 1);
  const request = { peerURLs: ["http://trial-1:2380"], isLearner: true };
  await rig.served("adding a learner", voter.admin.call(Cluster.memberAdd, request));
  for (const [delayMs, count] of [[UNSTARTED_MS - 1000, 2], [NOTICE_MS, 1]]) {
    await rig.site.sleep(delayMs);
    rig.checkRange("the members", (await listOf(rig, voter)).length, count, count);
  }
}

/** A learner that cannot catch up gets no vote, which would stop the only voter. `status` names it. */
export async function slowLearner(rig: Rig): Promise<void> {
  const [voter] = await found(rig, 2, 1);
  const { computer } = rig.members.find((one) => one !== voter)!;
  computer.stalledPaths = /\.wal$/;
  computer.stalledUntilMs = rig.site.nowMs + CHANGE_MS;
  for (const member of rig.members) configureSize(member, 2);
  await rig.site.sleep(NOTICE_MS);
  await rig.served("a put", voter.admin.call(KV.put, putOf("key", 10)));
  await awaitStatus(rig, voter, "the learner", (line) => line.includes(`waiting for ${computer.name} to catch up`));
  await rig.site.sleep(computer.stalledUntilMs - rig.site.nowMs);
  await awaitVoters(rig, rig.members);
}

/** A disk stalls for good, and its member still reports. That must not keep the cluster from its size. */
export async function lastingStall(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const role = random.pick(["voter", "learner", "joiner", "shrinking"] as const);
  const voters = await found(rig, role === "shrinking" ? SIZE : SIZE + 1, role.endsWith("ner") ? SIZE - 1 : SIZE);
  const spares = rig.members.filter((one) => !voters.includes(one));
  // The leader adds the spare whose name sorts first.
  const stalled = role.endsWith("ner") ? spares[0] : random.pick(voters);
  const { computer } = stalled;
  const others = rig.members.filter((one) => one !== stalled);
  const writer = voters.find((one) => one !== stalled)!;
  site.tell(() => `the disk of the ${role} ${computer.name} stalls`);
  computer.stalledPaths = role === "joiner" ? undefined : /\.wal$/;
  computer.stalledUntilMs = site.nowMs + 10 * CHANGE_MS;
  // A disk shows its stall only once there is something to write.
  await writer.admin.call(KV.put, putOf("key", 10));
  await site.sleep(NOTICE_MS);
  for (const member of rig.members) configureSize(member, others.length);
  await site.sleep(REPLACEMENT_MS);
  await awaitVoters(rig, others);
}

/** DNS shows as many empty pods as the size, but one is beyond it. The pod that DNS omits could have the data. */
export async function omittedPod(rig: Rig): Promise<void> {
  launch(rig, SIZE + 1, SIZE, { "cluster-peers": "trial" });
  const { site, members } = rig;
  const omitted = members[rig.random.pick([1, 2])];
  const show = (shown: readonly Member[]) => site.cloud.services.set("trial", () => shown.map((one) => one.computer));
  omitted.computer.losePower();
  show(members.filter((one) => one !== omitted));
  await site.sleep(NOTICE_MS);
  rig.checkRange("the voters while DNS omits a pod", (await votersOf(rig)).length, 0, 0);
  members[SIZE].computer.losePower();
  show(members.slice(0, SIZE));
  rig.relaunch(omitted);
  await awaitVoters(rig, members.slice(0, SIZE));
}

/**
 * docs/clustering.md#adopt-the-autopilot: a user has tried plain `keelson` on some machines, and may have written to one.
 * They then become one cluster, which has that write.
 */
export async function adoption(rig: Rig): Promise<void> {
  launch(rig, SIZE, SIZE);
  const { site, random, members } = rig;
  const tried = members.slice(random.below(SIZE));
  const used = random.chance(0.5) ? random.pick(tried) : undefined;
  site.tell(() => `${tried.length} members run alone, and ${used?.computer.name ?? "none"} gets a write`);
  for (const { computer } of members) computer.mount(computer.newVolume());
  for (const member of tried) {
    const args = ["--data-dir", DATA_DIRECTORY, "--listen-client-urls", "http://0.0.0.0:2379"];
    args.push("--advertise-client-urls", `http://${member.computer.name}:2379`);
    member.process = startCommand(member.computer, args, { isServer: true });
    await rig.awaitService(member);
    if (member === used) await rig.served("a put", member.admin.call(KV.put, putOf("key", 10)));
    await rig.stop(member);
  }
  for (const member of members) rig.relaunch(member);
  await awaitVoters(rig, members);
  for (const member of members) {
    await rig.awaitService(member);
    const { kvs } = await rig.served("a read", member.admin.call(KV.range, { key: utf8("key") }));
    rig.check(kvs.length === (used === undefined ? 0 : 1), `${member.computer.name} has ${kvs.length} keys`);
  }
}
