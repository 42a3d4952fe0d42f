/** docs/capacity.md#one-member-is-full-and-the-others-are-not: one or two members of three have less disk or memory than the data needs. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV, Maintenance } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { prefixRange } from "../clients.ts";
import { NOTICE_MS, WAIT_MS } from "./full_member.ts";
import { LOAD_PREFIX, type Resource, writeGroup } from "./resources.ts";
import { type Member, PROMPT_MS, putOf, type Rig } from "./rig.ts";

const GROUP_COUNT_MAX = 150;
/** With automatic compaction the client updates so many groups, so the history is what fills the members. */
const LIVE_GROUP_COUNT = 6;

export async function smallMembers(rig: Rig, resource: Resource): Promise<void> {
  const { random } = rig;
  const isMinority = random.chance(0.6);
  const compacts = random.chance(0.4);
  await rig.start({ "quota-auto-compaction": compacts }, [{}, resource.hardware, isMinority ? {} : resource.hardware]);
  await makeLeader(rig, random.pick([rig.members[1], random.pick(rig.members)]));
  let group = 0;
  const write = async (): Promise<unknown> => {
    await rig.site.sleep(50);
    return await writeGroup(rig.admin, resource.rows, compacts ? group++ % LIVE_GROUP_COUNT : group++);
  };
  if (isMinority) return await oneSmall(rig, resource, write);
  if (!compacts) return await twoSmall(rig, resource, write);
  while (group < GROUP_COUNT_MAX * 2 / 3) await rig.served("a put that a compaction makes space for", write(), WAIT_MS);
}

export async function makeLeader(rig: Rig, member: Member): Promise<void> {
  const targetID = (await rig.status(member)).header!.member_id;
  await rig.eventually("a leadership transfer", WAIT_MS, async () => {
    for (const other of rig.members) {
      if (other !== member && await isLeader(rig, other)) await other.admin.call(Maintenance.moveLeader, { targetID });
    }
    return await isLeader(rig, member);
  });
  await rig.served("a put", rig.admin.call(KV.put, putOf("key", 10)), WAIT_MS);
}

export async function isLeader(rig: Rig, member: Member): Promise<boolean> {
  const { leader, header } = await rig.status(member);
  return leader === header!.member_id;
}

async function oneSmall(rig: Rig, resource: Resource, write: () => Promise<unknown>): Promise<void> {
  const { site, random, members: [, small, other] } = rig;
  const { raftTerm, header } = await rig.status();
  const smallId = (await rig.status(small)).header!.member_id;
  const level = (): number => resource.levels(small).full;
  const isBehind = async () => (await rig.page(small, "/readyz?format=json")).includes("FALLING_BEHIND");
  const isReachable = async () =>
    !(await rig.connect("client", small).call(Maintenance.status, {}) instanceof EtcdError);
  const isFull = async () => resource.name === "memory" ? level() > 1.01 : (await rig.metrics(small))("disk_full") > 0;
  const writeUntil = async (what: string, isDone: () => Promise<boolean>): Promise<void> => {
    for (let count = 0; level() < 0.9 || !await isDone(); count++) {
      rig.check(count < GROUP_COUNT_MAX, `the small member does not become ${what}`);
      await rig.served("a put while a quorum has space", write(), WAIT_MS);
    }
  };
  rig.checkRange("the term while all have space", Number((await rig.status()).raftTerm - raftTerm), 0, 0);
  await writeUntil("full", isFull);
  // A purge of the WAL may give the space back at once.
  await rig.eventually(
    "a full leader's transfer",
    NOTICE_MS,
    async () => (await rig.status()).leader !== smallId || !await isFull(),
  );
  await site.sleep(random.pick([0, 2 * WAIT_MS]));
  if (level() < 1.08 && resource.name === "memory") {
    await rig.served("a put to a full member", small.admin.call(KV.put, putOf("key", 10)));
  }
  // It may still free some of its WAL, and then catches up.
  await writeUntil("exhausted", async () => await isBehind() && await site.sleep(2 * NOTICE_MS).then(isBehind));
  rig.checkRange(
    `the ${resource.name} of a member that is behind`,
    level(),
    resource.name === "memory" ? 1.02 : 0.97,
    1.2,
  );
  rig.check(!await isReachable(), "a member that is behind accepts gRPC connections, although the others serve");
  const first = rig.admin.call(KV.range, { key: utf8("key"), revision: header!.revision });
  await rig.served("a read of the history that only a minority lacks the space for", first);
  rig.checkRange("leadership changes", Number((await rig.status()).raftTerm - raftTerm), 0, 1);
  if (random.chance(0.3)) {
    await rig.served("a put that the small member misses", write(), WAIT_MS);
    other.process.signal("SIGKILL");
    // It may have been the leader, and a put that is forwarded to it is lost.
    await site.sleep(WAIT_MS);
    await rig.eventually("the refusal of puts without a quorum that has space", 2 * WAIT_MS, async () => {
      return (await rig.status()).errors.some((one) => one.includes("no quorum of members has space"));
    });
    // A member with a full disk may have caught up within its preallocated WAL.
    if (resource.name === "memory") {
      await rig.stop(rig.members[0], "SIGKILL");
      await rig.eventually("a connection to it while no other member leads", 2 * WAIT_MS, isReachable);
      await rig.refused("a read of it", rig.connect("client", small).call(KV.range, { key: utf8("key") }), /behind/);
      rig.relaunch(rig.members[0]);
      resource.enlarge(small, 4);
      await rig.awaitService(rig.members[0]);
    }
  }
  resource.enlarge(small, 4);
  await awaitPuts(rig, [rig.members[0], small]);
}

async function twoSmall(rig: Rig, resource: Resource, write: () => Promise<unknown>): Promise<void> {
  const { site, random, members } = rig;
  const smallOnes = members.slice(1);
  const levels = (): number[] => smallOnes.map((member) => resource.levels(member).full);
  let startMs = site.nowMs;
  let waitStartMs = Infinity;
  for (let level = 0; !(await write() instanceof EtcdError); startMs = site.nowMs) {
    // As for a single member, a put continues the wait of one that a checkpoint has let pass.
    waitStartMs = site.nowMs - startMs > PROMPT_MS / 2 ? Math.min(waitStartMs, startMs) : Infinity;
    rig.check(level < 1 + resource.tolerance, `a put is admitted at ${level} of the ${resource.name} of a quorum`);
    // Members learn of a shortage within a tick, and one that catches up can become full at once.
    if (Math.min(...levels()) > 0.85) await site.sleep(PROMPT_MS);
    level = Math.min(...levels());
  }
  rig.checkRange(`the ${resource.name} at the first refusal`, Math.min(...levels()), 1 - resource.tolerance, Infinity);
  rig.checkRange(
    "the wait of the first refused put",
    site.nowMs - Math.min(startMs, waitStartMs),
    WAIT_MS - 1000,
    2 * WAIT_MS,
  );
  // The state lasts, although reports of it expire.
  await site.sleep(2 * WAIT_MS);
  for (const [i, member] of members.entries()) {
    const { errors } = await rig.status(member);
    const { admin } = member;
    const putMs = site.nowMs;
    rig.check(errors.some((one) => one.includes("puts are refused")), `member ${i} shows only "${errors}"`);
    const text = i === 0 ? /no quorum of members has space/ : new RegExp(`this member's ${resource.name}`);
    await rig.refused("a put without a quorum that has space", admin.call(KV.put, putOf("key", 10)), text);
    rig.checkRange("the wait of a later put", site.nowMs - putMs, 0, PROMPT_MS);
    await rig.served("a delete in a full cluster", admin.call(KV.deleteRange, { key: utf8("none") }));
    await rig.served("a read of a full cluster", admin.call(KV.range, { key: utf8("key") }));
  }
  if (random.chance(0.5)) {
    resource.enlarge(smallOnes[0], 4);
    return await awaitPuts(rig, members.slice(0, 2));
  }
  const { header } = await rig.served("a delete", rig.admin.call(KV.deleteRange, prefixRange(LOAD_PREFIX)));
  await rig.served("a compaction", rig.admin.call(KV.compact, { revision: header!.revision }), NOTICE_MS);
  await awaitPuts(rig, members);
}

/** Each of the members takes puts again, without a restart. */
export async function awaitPuts(rig: Rig, members: readonly Member[]): Promise<void> {
  for (const member of members) {
    await rig.eventually(`a put to ${member.computer.name}`, 3 * NOTICE_MS, async () => {
      return !(await rig.connect("client", member).call(KV.put, putOf("key", 10)) instanceof EtcdError);
    });
  }
}
