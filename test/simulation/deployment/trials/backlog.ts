/** TOO_MANY_REQUESTS in docs/reference/errors.md: the checkpoints of a leader stall, while a client loads values. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV, Lease } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { NOTICE_MS, WAIT_MS } from "./full_member.ts";
import { PROMPT_MS, putOf, type Rig, times } from "./rig.ts";
import { awaitPuts, isLeader, makeLeader } from "./small_members.ts";

const HAND_OVER_MS = 2000;
const STALL_MS = 12_000;

export async function backlog(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const memoryLimit = random.pick([1_600_000, 3_000_000]);
  const sizeMax = memoryLimit / 8;
  await rig.start({}, times(random.pick([1, 3]), () => ({ memoryLimit })));
  const { members } = rig;
  const [slow] = members;
  const { computer, admin } = slow;
  const store = slow.process.store!;
  await makeLeader(rig, slow);
  let count = 0;
  const put = (connection = admin) => connection.call(KV.put, putOf(`key-${count++}`, sizeMax / 20));
  computer.stalledPaths = /snap\/db/;
  computer.stalledUntilMs = site.nowMs + STALL_MS;
  while (store.unwrittenSize < 0.9 * sizeMax) await rig.served("a put within the backlog", put(), NOTICE_MS);
  const startMs = site.nowMs;
  if (members.length === 1) {
    while (count < 40 && !(await put() instanceof EtcdError));
    rig.checkRange("the wait for a checkpoint", site.nowMs - startMs, WAIT_MS - PROMPT_MS, WAIT_MS + NOTICE_MS);
    await rig.refused("a put beyond the backlog", put(), /too many requests/);
    rig.check((await rig.status()).errors.some((one) => one.includes("wait in memory")), "the status shows no backlog");
    await rig.served("a delete beside a backlog", admin.call(KV.deleteRange, { key: utf8("none") }));
    await rig.served("a grant beside a backlog", admin.call(Lease.grant, { TTL: 60n }));
  } else {
    // A put that waits in the leader is lost with the transfer, so these do not wait for each other.
    for (; await isLeader(rig, slow) && site.nowMs < startMs + WAIT_MS; await site.sleep(100)) {
      void put(members[1].admin);
    }
    rig.checkRange(
      "the time until a slow leader hands over",
      site.nowMs - startMs,
      HAND_OVER_MS,
      HAND_OVER_MS + NOTICE_MS,
    );
    await site.sleep(PROMPT_MS);
    for (let i = 0; i < 20; i++) await rig.served("a put beside a slow follower", put(members[1].admin));
  }
  rig.checkRange("the values that wait in memory", store.unwrittenSize / sizeMax, 0.95, 1.3);
  await site.sleep(computer.stalledUntilMs - site.nowMs);
  await awaitPuts(rig, members);
}
