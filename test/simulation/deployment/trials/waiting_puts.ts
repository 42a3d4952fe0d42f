/** Puts that wait for a checkpoint, a rewrite or a compaction: when they wait, and what becomes of them. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV, Maintenance } from "../../../../src/client/messages/mod.ts";
import { DATA_DIRECTORY } from "../machine.ts";
import { NOTICE_MS, WAIT_MS } from "./full_member.ts";
import { PROMPT_MS, putOf, type Rig, times } from "./rig.ts";

/** Of the database files. It ends before a waiting put would be refused. */
const STALL_MS = 3000;
const VALUE_SIZE = 10_000;

/**
 * TOO_MANY_REQUESTS in docs/reference/errors.md: a short stall only slows puts down. One whose client has given up meanwhile is dropped, or
 * the retries of a client with a short timeout would all stay in memory, and then all be written.
 */
export async function shortStall(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const memoryLimit = 1_600_000;
  await rig.start({}, [{ memoryLimit }]);
  const { admin, members: [{ process }] } = rig;
  stallDatabase(rig);
  while (process.store!.unwrittenSize <= memoryLimit / 8) {
    await rig.served("a put within the backlog", admin.call(KV.put, putOf("load", VALUE_SIZE)), NOTICE_MS);
  }
  const puts = times(6, (i) => {
    const connection = rig.connect("client");
    const call = connection.open(KV.put);
    const key = `key-${i}`;
    const giveUp = random.pick([undefined, () => call.cancel(), () => connection.close()]);
    return { key, giveUp, response: call.ask(putOf(key, 10), true) };
  });
  await site.sleep(PROMPT_MS);
  for (const { giveUp } of puts) giveUp?.();
  await rig.served("a put behind a short stall", admin.call(KV.put, putOf("load", 10)), STALL_MS + NOTICE_MS);
  for (const { key, giveUp, response } of puts) {
    if (giveUp === undefined) await rig.served("a put whose client waits", response);
    const { kvs } = await rig.served("a read", admin.call(KV.range, { key: utf8(key) }));
    const count = Number(giveUp === undefined);
    rig.checkRange(`the keys of a put whose client ${giveUp ? "has given up" : "waits"}`, kvs.length, count, count);
  }
}

/** Puts wait if they would take the disk space that a slow rewrite needs. */
export async function slowRewrite(rig: Rig): Promise<void> {
  const { site, random } = rig;
  const keyCount = random.within(20, 30);
  await rig.start({ "snapshot-count": 10, "max-wals": 1 }, [{ freeSize: 4_000_000 }]);
  const { admin, members: [{ computer }] } = rig;
  const fileSize = (): number => computer.volume.peek(`${DATA_DIRECTORY}/member/snap/db`)!.length;
  const put = (i: number) => admin.call(KV.put, putOf(`key-${i % keyCount}`, VALUE_SIZE));
  const putAll = async (): Promise<void> => {
    for (let i = 0; i < keyCount; i++) await rig.served("a put that fits", put(i), NOTICE_MS);
  };
  await putAll();
  await rig.served("a defragmentation", admin.call(Maintenance.defragment, {}), NOTICE_MS);
  const freshSize = fileSize();
  await putAll();
  await site.sleep(NOTICE_MS);
  // Another program leaves space for the new file and two or three WAL segments.
  const spareSize = random.within(150_000, 200_000);
  computer.resizeVolume(computer.volumeSize, computer.foreignSize + computer.volume.room - freshSize - spareSize);
  await site.sleep(NOTICE_MS);
  const sizeBefore = fileSize();
  const endMs = stallDatabase(rig);
  await rig.served("a compaction", admin.call(KV.compact, { revision: (await rig.status()).header!.revision }));
  await site.sleep(NOTICE_MS);
  let count = 0;
  for (; count * VALUE_SIZE < 2 * spareSize; count++) {
    await rig.served("a put beside a rewrite", put(count), WAIT_MS);
    if (site.nowMs >= endMs) break;
  }
  rig.checkRange("the puts during a rewrite, of the space that it leaves", count * VALUE_SIZE / spareSize, 0.1, 1);
  await rig.eventually("the end of the rewrite", NOTICE_MS, () => Promise.resolve(fileSize() < sizeBefore));
}

/** docs/maintenance.md#automatic-compaction: on any member, a put that needs a compaction waits for nothing else. */
export async function awaitedCompaction(rig: Rig): Promise<void> {
  const { random } = rig;
  const quotaSize = 500_000;
  await rig.start({ "quota-backend-bytes": quotaSize, "quota-auto-compaction": true }, times(3, () => ({})));
  const { admin, process } = random.pick(rig.members);
  // Below 75%, so that only the large put calls for a compaction.
  while (process.store!.storedSize < 0.66 * quotaSize) {
    await rig.served("a put that fits", admin.call(KV.put, putOf("key", 3 * VALUE_SIZE)), NOTICE_MS);
  }
  await rig.served("a put that needs a compaction", admin.call(KV.put, putOf("key", 0.36 * quotaSize)));
}

/** Returns when the stall ends. */
function stallDatabase({ site, members: [{ computer }] }: Rig): number {
  computer.stalledPaths = /snap\/(tmp-)?db/;
  return computer.stalledUntilMs = site.nowMs + STALL_MS;
}
