/** docs/clustering.md#what-it-does-by-itself and #resize: one situation, what the members do in it, and what they say. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { Cluster, KV } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { type Member, putOf, type Rig, times } from "./rig.ts";

const SIZE_FILE = "/config/size";
const SIZE = 3;
const REPLACEMENT_MS = 15_000;
/** For an election, and for the members to exchange their reports. */
const NOTICE_MS = 8000;
/** For a few changes of the membership. */
const CHANGE_MS = 20_000;

export async function autopilot(rig: Rig): Promise<void> {
  const situation = rig.random.pick([lostQuorum, lostQuorum, disagreement, disagreement, spare]);
  const names = times(situation === spare ? SIZE + 1 : SIZE, (i) => `trial-${i}`);
  const flags = { "initial-cluster": false, "cluster-peers": names.join(), "cluster-size-file": SIZE_FILE };
  rig.launch(flags, names.map(() => ({})));
  for (const member of rig.members) configureSize(member, SIZE);
  let voters: Member[] = [];
  await rig.eventually("the founding", CHANGE_MS, async () => (voters = await votersOf(rig)).length === SIZE);
  for (const member of voters) await rig.awaitService(member);
  await situation(rig, voters);
}

/** Nothing changes, the survivor says whom it waits for, and nothing is lost once they return. */
async function lostQuorum(rig: Rig, voters: readonly Member[]): Promise<void> {
  const { site, random } = rig, survivor = random.pick(voters), lost = voters.filter((one) => one !== survivor);
  const before = await listOf(rig, survivor), lackMounts = random.chance(0.5);
  await rig.served("a put", survivor.admin.call(KV.put, putOf("key", 10)), NOTICE_MS);
  await Promise.all(lost.map((member) => rig.stop(member, "SIGKILL")));
  const volumes = lost.map(({ computer }) => computer.snapshot());
  for (const member of lackMounts ? lost : []) {
    member.computer.mount(member.computer.newVolume());
    rig.relaunch(member);
  }
  await site.sleep(NOTICE_MS);
  const cause = lackMounts ? /no quorum.*mounted/ : /no quorum.*waiting for/;
  await awaitStatus(rig, survivor, "the cause of a lost quorum", (line) => {
    return cause.test(line) && lost.every(({ computer }) => line.includes(computer.name)) && /\brecover\b/.test(line);
  });
  for (const [i, member] of lost.entries()) {
    member.computer.mount(volumes[i]);
    rig.relaunch(member);
  }
  for (const member of voters) await rig.awaitService(member);
  rig.check(`${await listOf(rig, survivor)}` === `${before}`, "the members have changed while the quorum was lost");
}

/** The size applies only once all agree. Then those whose names sort last leave. */
async function disagreement(rig: Rig, voters: readonly Member[]): Promise<void> {
  const { site, random } = rig, size = random.pick([1, 2]), last = random.pick(voters);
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
  const { site, random } = rig, away = random.pick(voters), others = voters.filter((one) => one !== away);
  const before = await listOf(rig, others[0]);
  away.computer.losePower();
  await site.sleep(REPLACEMENT_MS - NOTICE_MS / 2);
  for (const member of others) await rig.awaitService(member);
  rig.check(`${await listOf(rig, others[0])}` === `${before}`, "a spare replaces a member too early");
  await awaitVoters(rig, rig.members.filter((one) => one !== away));
}

function configureSize({ computer }: Member, size: number): void {
  computer.configFiles.set(SIZE_FILE, utf8(`${size}\n`));
}

/** The IDs of all members, as this one knows them. */
async function listOf(rig: Rig, { admin }: Member): Promise<bigint[]> {
  return (await rig.served("a member list", admin.call(Cluster.memberList, {}))).members.map(({ ID }) => ID).sort();
}

/** By the first member that has a leader; none while there is a learner. */
async function votersOf(rig: Rig): Promise<Member[]> {
  for (const member of rig.members.filter(({ process }) => process.exit === undefined)) {
    const connection = rig.connect("operator", member);
    const list = await connection.call(Cluster.memberList, { linearizable: true });
    connection.close();
    if (list instanceof EtcdError) continue;
    if (list.members.some(({ isLearner }) => isLearner)) return [];
    return rig.members.filter(({ computer }) => list.members.some(({ name }) => name === computer.name));
  }
  return [];
}

async function awaitVoters(rig: Rig, expected: readonly Member[]): Promise<void> {
  const namesOf = (members: readonly Member[]): string => members.map(({ computer }) => computer.name).join();
  let found = "";
  await rig.site.until(CHANGE_MS, 1000, async () => (found = namesOf(await votersOf(rig))) === namesOf(expected));
  rig.check(found === namesOf(expected), `the voters are "${found}", instead of ${namesOf(expected)}`);
}

/** Until `keelson status` prints a line that shows `what`. */
function awaitStatus(rig: Rig, { computer }: Member, what: string, shows: (line: string) => boolean): Promise<void> {
  return rig.eventually(`a status with ${what}`, NOTICE_MS, async () => {
    const { stdout, stderr } = await rig.site.run(["status", "--endpoints", `http://${computer.name}:2379`]);
    return (stdout + stderr).split("\n").some(shows);
  });
}
