/**
 * docs/failures.md#reverted-disks: an old volume that needs no vote to serve. It takes two events in the right order, which a
 * life seldom draws.
 */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import type { SimulatedDisk } from "../../../harness/simulated_disk.ts";
import { Archive } from "./archive.ts";
import { awaitStatus, awaitVoters, configureSize, found, NOTICE_MS } from "./managed.ts";
import { type Member, putOf, type Rig } from "./rig.ts";

/** The cluster grows, and its founder is reverted to the time when it was alone. It joins the others again. */
export async function revertedFounder(rig: Rig): Promise<void> {
  const [founder] = await found(rig, 3, 1), volume = founder.computer.snapshot();
  for (const member of rig.members) configureSize(member, 3);
  await awaitVoters(rig, rig.members);
  await revert(rig, founder, volume);
  await awaitVoters(rig, rig.members);
  await rig.awaitService(founder);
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
  const [member] = rig.members, volume = member.computer.snapshot();
  member.computer.mount(member.computer.newVolume());
  rig.relaunch(member);
  await rig.awaitService(member);
  await archive.syncTimeline();
  await revert(rig, member, volume);
  await awaitStatus(rig, member, "the hold", (line) => / is held .*backup/.test(line));
}

/** Writes a key, and starts the member on the old volume. No read of that member may then miss the key. */
async function revert(rig: Rig, member: Member, volume: SimulatedDisk): Promise<void> {
  await rig.served("a put", member.admin.call(KV.put, putOf("latest", 10)));
  // Until the followers know that it is committed.
  await rig.site.sleep(1000);
  member.computer.mount(volume);
  rig.relaunch(member);
  const isStale = await rig.site.until(NOTICE_MS, 100, async () => {
    const connection = rig.connect("operator", member);
    const response = await connection.call(KV.range, { key: utf8("latest") });
    connection.close();
    return !(response instanceof EtcdError) && response.kvs.length === 0;
  });
  rig.check(!isStale, "the old volume is served");
}
