/**
 * docs/kubernetes.md#scale: a StatefulSet shrinks while a pod that is to stay has lost its disk, or that disk is stalled.
 * The cluster keeps serving, and ends with its data on the pods that stay.
 */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { WAL_PATHS } from "../machine.ts";
import { awaitVoters, configureSize, foundPods, NOTICE_MS } from "./managed.ts";
import { putOf, type Rig } from "./rig.ts";
import { makeLeader } from "./small_members.ts";

const POD_COUNT = 3;
/** Longer than a leader waits before it counts a member as gone. */
const STALL_MS = 2 * NOTICE_MS;

export async function troubledShrink(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const members = await foundPods(rig, POD_COUNT);
  const staying = members.slice(0, random.pick([1, 2]));
  const troubled = random.pick(staying);
  const writer = members.find((one) => one !== troubled)!;
  const trouble = random.pick(["lost", "stalled"]);
  await makeLeader(rig, random.pick(members.filter((one) => one !== troubled)));
  site.tell(() => `the size becomes ${staying.length}, and the disk of ${troubled.computer.name} is ${trouble}`);
  if (trouble === "lost") rig.relaunchOn(troubled);
  else {
    troubled.computer.stalledPaths = WAL_PATHS;
    troubled.computer.stalledUntilMs = site.nowMs + STALL_MS;
  }
  await rig.served("a put", writer.admin.call(KV.put, putOf("latest", 10)));
  if (trouble === "stalled") await site.sleep(NOTICE_MS / 2);
  for (const member of members) configureSize(member, staying.length);
  for (; site.nowMs < troubled.computer.stalledUntilMs; await site.sleep(1000)) {
    await rig.served("a put beside a stalled disk", writer.admin.call(KV.put, putOf("key", 10)));
  }
  await awaitVoters(rig, staying);
  for (const { computer } of members.slice(staying.length)) computer.losePower();
  await rig.awaitService(troubled);
  const { kvs } = await rig.served("a read", troubled.admin.call(KV.range, { key: utf8("latest") }));
  rig.check(kvs.length === 1, "the pods that stay lack a write");
}
