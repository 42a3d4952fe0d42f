/**
 * docs/failures.md#a-slow-or-stalled-disk: one, two or all disks of a self-managing cluster are slow, but work. Whenever
 * every member is ready, any one can stop. A cause that all members share leaves them ready, and the leader in place.
 */

import { KV } from "../../../../src/client/messages/mod.ts";
import { WAL_PATHS } from "../machine.ts";
import { Archive, URL } from "./archive.ts";
import { found } from "./managed.ts";
import { type Member, PROMPT_MS, putOf, type Rig } from "./rig.ts";
import { isLeader, makeLeader } from "./small_members.ts";

const ELECTION_MS = 1250;
/** A leader is replaced within two election timeouts, and a split vote takes two more. */
const FAILOVER_MS = 4 * ELECTION_MS;
/** A sync of this length does not count as a stall. */
const STEADY_SYNC_MS = 400;
const SLOW_PHASE_MS = 20_000;

export async function slowDisks(rig: Rig): Promise<void> {
  const { random } = rig;
  const members = await found(rig, 3, 3);
  const [leader, follower] = members;
  await makeLeader(rig, leader);
  // The autopilot leaves a new leader alone for a while.
  await rig.site.sleep(4000);
  const situations = [
    () => drainingBacklog(rig, random.pick([leader, follower])),
    () => stalledLeader(rig, leader),
    () => slowQuorum(rig, random.pick([members, members, members.slice(1), members.slice(0, 2)])),
  ];
  await random.pick(situations)();
}

/** No single write stalls, but the WAL needs seconds for a burst that the other members have committed. */
async function drainingBacklog(rig: Rig, slow: Member): Promise<void> {
  const { site, random, members } = rig;
  const [writer, other] = members.filter((member) => member !== slow);
  slow.computer.syncMs = STEADY_SYNC_MS;
  for (let i = 0; i < 28; i++) await rig.served("a put of a burst", writer.admin.call(KV.put, putOf("key", 4200)));
  await site.sleep(random.pick([0, ELECTION_MS]));
  await rig.eventually("the readiness of all members", SLOW_PHASE_MS, async () => await readyCount(rig) === 3);
  const limitMs = 3 * STEADY_SYNC_MS + (await isLeader(rig, other) ? FAILOVER_MS : 0);
  other.process.signal("SIGKILL");
  await rig.served("a put after a ready member has stopped", writer.admin.call(KV.put, putOf("key", 10)), limitMs);
}

/** It serves while the others commit, so neither it nor its autopilot hands over before three election timeouts. */
async function stalledLeader(rig: Rig, leader: Member): Promise<void> {
  const { site } = rig;
  const startMs = site.nowMs;
  leader.computer.stalledPaths = WAL_PATHS;
  leader.computer.stalledUntilMs = startMs + SLOW_PHASE_MS;
  while (await isLeader(rig, leader) && site.nowMs < startMs + SLOW_PHASE_MS) {
    await rig.served("a put at a stalled leader", leader.admin.call(KV.put, putOf("key", 10)), 2 * PROMPT_MS);
    await site.sleep(100);
  }
  rig.checkRange("the time until a stalled leader hands over", site.nowMs - startMs, 3 * ELECTION_MS, 4 * ELECTION_MS);
  rig.checkRange("the ready members beside a stalled disk", await readyCount(rig), 2, 2);
}

async function slowQuorum(rig: Rig, slow: readonly Member[]): Promise<void> {
  const { site, random, members } = rig;
  const syncMs = random.between(700, 1500);
  const endMs = site.nowMs + SLOW_PHASE_MS;
  const { raftTerm } = await rig.status();
  for (const { computer } of slow) computer.syncMs = syncMs;
  const writers = members.map(async ({ admin }) => {
    for (; site.nowMs < endMs; await site.sleep(random.between(0, 300))) {
      await rig.served("a put on slow disks", admin.call(KV.put, putOf("key", 10)), 5 * syncMs);
    }
  });
  const counts: number[] = [];
  for (; site.nowMs < endMs; await site.sleep(250)) counts.push(await readyCount(rig));
  await Promise.all(writers);
  rig.checkRange("the fewest ready members on slow disks", Math.min(...counts), 1, 3);
  rig.checkRange("their mean", counts.reduce((sum, count) => sum + count) / counts.length, 2.7, 3);
  rig.checkRange("the elections on slow disks", Number((await rig.status()).raftTerm - raftTerm), 0, 0);
}

async function readyCount(rig: Rig): Promise<number> {
  const pages = await Promise.all(rig.members.map((member) => rig.page(member, "/readyz")));
  return pages.filter((page) => page.endsWith("\r\nok\n")).length;
}

/** A fault outside the cluster, which all members would share, is reported and makes no member unready. */
export async function lostObjectStore(rig: Rig): Promise<void> {
  const { site } = rig;
  const archive = new Archive(rig);
  site.cloud.objects.clear();
  await rig.start({ "backup-to": URL });
  await archive.syncTimeline();
  site.cloud.storeFailureRate = 1;
  await archive.write();
  await site.sleep(330_000);
  const page = await rig.page(rig.members[0], "/readyz?verbose");
  site.cloud.storeFailureRate = 0;
  rig.check(page.endsWith("(BACKUP_LATE)\nok\n"), `without its object store, a member's /readyz says "${page}"`);
}
