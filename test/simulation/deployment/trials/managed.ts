/** The means of trials whose members have `--cluster-peers`. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { Cluster } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { type Flags, type Member, type Rig, times } from "./rig.ts";

const SIZE_FILE = "/config/size";
/** For an election, and for the members to exchange their reports. */
export const NOTICE_MS = 8000;
/** For a few changes of the membership. */
export const CHANGE_MS = 20_000;

/** Launches `count` members that list each other, with this cluster size. */
export function launch(rig: Rig, count: number, size: number, flags: Flags = {}): void {
  const names = times(count, (i) => `trial-${i}`);
  const own = { "initial-cluster": false, "cluster-peers": names.join(), "cluster-size-file": SIZE_FILE };
  rig.launch({ ...own, ...flags }, names.map(() => ({})));
  for (const member of rig.members) configureSize(member, size);
}

/** As `launch`. Resolves to the voters, once they serve. */
export async function found(rig: Rig, count: number, size: number): Promise<Member[]> {
  launch(rig, count, size);
  let voters: Member[] = [];
  await rig.eventually("the founding", CHANGE_MS, async () => (voters = await votersOf(rig)).length === size);
  for (const member of voters) await rig.awaitService(member);
  return voters;
}

/** As `found`, for members that find each other by one DNS name, and advertise their addresses. */
export async function foundPods(rig: Rig, size: number): Promise<Member[]> {
  const { site, members } = rig;
  site.cloud.services.set("trial", () => members.map(({ computer }) => computer));
  launch(rig, size, size, { "cluster-peers": "trial", "initial-advertise-peer-urls": false });
  await awaitVoters(rig, members);
  for (const member of members) await rig.awaitService(member);
  return members;
}

export function configureSize({ computer }: Member, size: number): void {
  computer.configFiles.set(SIZE_FILE, utf8(`${size}\n`));
}

/** The IDs of all members, as this one knows them. */
export async function listOf(rig: Rig, { admin }: Member): Promise<bigint[]> {
  return (await rig.served("a member list", admin.call(Cluster.memberList, {}))).members.map(({ ID }) => ID).sort();
}

/** By the first member that has a leader; none while there is a learner. */
export async function votersOf(rig: Rig): Promise<Member[]> {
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

export async function awaitVoters(rig: Rig, expected: readonly Member[]): Promise<void> {
  const namesOf = (members: readonly Member[]): string => members.map(({ computer }) => computer.name).join();
  let voters = "";
  await rig.site.until(CHANGE_MS, 1000, async () => (voters = namesOf(await votersOf(rig))) === namesOf(expected));
  rig.check(voters === namesOf(expected), `the voters are "${voters}", instead of ${namesOf(expected)}`);
}

/** Until `keelson status` prints a line that shows `what`. */
export function awaitStatus(
  rig: Rig,
  { computer }: Member,
  what: string,
  shows: (line: string) => boolean,
): Promise<void> {
  return rig.eventually(`a status with ${what}`, NOTICE_MS, async () => {
    const { stdout, stderr } = await rig.site.run(["status", "--endpoints", `http://${computer.name}:2379`]);
    return (stdout + stderr).split("\n").some(shows);
  });
}
