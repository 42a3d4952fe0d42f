/** docs/failures.md#reverted-disks: situations that take several events in the right order, which a life seldom draws. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import type { SimulatedDisk } from "../../../harness/simulated_disk.ts";
import { isHeld } from "../conflict_check.ts";
import { Archive } from "./archive.ts";
import { awaitStatus, awaitVoters, configureSize, found, foundPods, NOTICE_MS } from "./managed.ts";
import { type Member, putOf, type Rig } from "./rig.ts";

/** The cluster grows, and its founder is reverted to the time when it was alone. It joins the others again. */
export async function revertedFounder(rig: Rig): Promise<void> {
  const [founder] = await found(rig, 3, 1);
  const volume = founder.computer.snapshot();
  for (const member of rig.members) configureSize(member, 3);
  await awaitVoters(rig, rig.members);
  await revert(rig, founder, volume);
  await awaitVoters(rig, rig.members);
  await rig.awaitService(founder);
}

/** The leader stays, and never again sends what the follower had acknowledged. The follower still catches up. */
export async function revertedFollower(rig: Rig): Promise<void> {
  const voters = await found(rig, 3, 3);
  const { leader, header } = await rig.status(voters[0]);
  const follower = voters[leader === header!.member_id ? 1 : 0];
  await revert(rig, follower, follower.computer.snapshot());
  await rig.awaitService(follower);
}

/**
 * Some or all pods are replaced in turn, each by one with an empty disk and a new address. Then an old volume returns. Its
 * member has been removed, and may know none of the present ones.
 */
export async function removedVolume(rig: Rig): Promise<void> {
  const voters = await foundPods(rig, 3);
  const [first] = voters;
  const volume = first.computer.snapshot();
  for (const member of voters.slice(0, rig.random.within(1, 3))) {
    member.computer.move();
    rig.relaunchOn(member);
    await rig.awaitService(member);
    await awaitVoters(rig, voters);
  }
  await revert(rig, first, volume);
  await rig.awaitService(first);
  await awaitVoters(rig, voters);
}

/** A reverted quorum accepts a write while the intact member is off. That member is held when it returns. */
export async function revertedQuorum(rig: Rig): Promise<void> {
  const voters = await found(rig, 3, 3);
  const intact = rig.random.pick(voters);
  const reverted = voters.filter((one) => one !== intact);
  const volumes = reverted.map(({ computer }) => computer.snapshot());
  await rig.served("a put", intact.admin.call(KV.put, putOf("before", 10)));
  await rig.stop(intact, "SIGTERM");
  for (const [i, member] of reverted.entries()) rig.relaunchOn(member, volumes[i]);
  for (const member of reverted) await rig.awaitService(member);
  await rig.served("a put", reverted[0].admin.call(KV.put, putOf("after", 10)));
  rig.relaunch(intact);
  await awaitStatus(rig, reverted[0], "the hold", (line) => isHeld(intact.computer, line));
}

/** A single member starts without its volume, and restores the backup. When the volume returns, only the backup knows. */
export async function replacedVolume(rig: Rig): Promise<void> {
  const archive = new Archive(rig);
  await archive.start({
    "initial-cluster": false,
    "cluster-peers": "trial-0",
    "cluster-size": 1,
    "restore-if-empty": true,
  });
  const [member] = rig.members;
  const volume = member.computer.snapshot();
  rig.relaunchOn(member);
  await rig.awaitService(member);
  await archive.syncTimeline();
  await revert(rig, member, volume);
  await awaitStatus(rig, member, "the hold", (line) => isHeld(member.computer, line));
}

/** Writes a key, and starts the member on the old volume. No read of that member may then miss the key. */
async function revert(rig: Rig, member: Member, volume: SimulatedDisk): Promise<void> {
  await rig.served("a put", member.admin.call(KV.put, putOf("latest", 10)));
  // Until the followers know that it is committed.
  await rig.site.sleep(1000);
  rig.relaunchOn(member, volume);
  const isStale = await rig.site.until(NOTICE_MS, 100, async () => {
    const connection = rig.connect("operator", member);
    const response = await connection.call(KV.range, { key: utf8("latest") });
    connection.close();
    return !(response instanceof EtcdError) && response.kvs.length === 0;
  });
  rig.check(!isStale, "the old volume is served");
}
