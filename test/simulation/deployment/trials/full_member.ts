/** docs/capacity.md#a-quorum-is-full: a single member's disk or memory fills up, and the operator takes one of the ways back. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV, Lease } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { prefixRange } from "../clients.ts";
import { LOAD_PREFIX, type Resource, writeGroup } from "./resources.ts";
import { PROMPT_MS, putOf, type Rig } from "./rig.ts";

export const WAIT_MS = 5000;
/** A member measures its resources at least this often. */
export const NOTICE_MS = 1500;
/** The 256 KiB of small writes that lead to a remedy, in a deployment. */
const ALLOWANCE_SIZE = 4096;
const SNAPSHOT_COUNT = 5;
const FULL_TEXT = /disk is nearly full|filled this member's memory/;

export async function fullMember(rig: Rig, resource: Resource): Promise<void> {
  await rig.start({ "snapshot-count": SNAPSHOT_COUNT }, [resource.hardware]);
  const { admin, random } = rig;
  await rig.served("a grant", admin.call(Lease.grant, { ID: 1n, TTL: 600n }));
  await fill(rig, resource);
  await checkRefusal(rig, "a later put", 0, PROMPT_MS);
  await checkShown(rig, true);
  if (resource.name === "disk") await keepDiskFull(rig);
  await rig.served("a read of a full member", admin.call(KV.range, { key: utf8(LOAD_PREFIX) }));
  await rig.served("a delete on a full member", admin.call(KV.deleteRange, { key: utf8("none") }));
  await rig.served("a keep-alive on a full member", admin.call(Lease.keepAlive, { ID: 1n }));
  for (let revision = 2n; revision < 4n; revision++) {
    const allowedSize = await writeAsCompactor(rig);
    if (hasFreedSpace(rig, resource)) return;
    rig.checkRange("the bytes that the compactor can write", allowedSize, 0.75 * ALLOWANCE_SIZE, ALLOWANCE_SIZE);
    await rig.served("a compaction that frees nothing", admin.call(KV.compact, { revision }));
    const startMs = rig.site.nowMs;
    const put = admin.call(KV.put, putOf("key", 10));
    if (!(await put instanceof EtcdError) && hasFreedSpace(rig, resource)) return;
    await rig.refused("a put after a compaction", put, FULL_TEXT);
    rig.checkRange("its wait", rig.site.nowMs - startMs, WAIT_MS - PROMPT_MS, WAIT_MS + NOTICE_MS);
  }
  await random.pick([enlarge, deleteAll])(rig, resource);
  await rig.eventually("the end of the warning", WAIT_MS, async () => (await rig.status()).errors.length === 0);
  await checkShown(rig, false);
}

/** Until the first put is refused. */
async function fill(rig: Rig, resource: Resource): Promise<void> {
  const { site, members: [member] } = rig;
  const { name, tolerance } = resource;
  for (let group = 0, waitStartMs = Infinity;; group++) {
    const { low, full } = resource.levels(member);
    const isWarning = (await rig.status()).errors.some((one) => / low/.test(one));
    const margin = name === "disk" ? 3 * tolerance : 2 * tolerance;
    rig.check(isWarning ? low > 1 - margin : low < 1 + margin, `at ${low} of a low ${name}, it warns: ${isWarning}`);
    const startMs = site.nowMs;
    const response = await writeGroup(rig.admin, resource.rows, group);
    // A checkpoint may let a put pass that has waited. The next one then continues that wait.
    waitStartMs = site.nowMs - startMs > PROMPT_MS / 8 ? Math.min(waitStartMs, startMs) : Infinity;
    if (response instanceof EtcdError) {
      rig.check(FULL_TEXT.test(response.message), `a put fails with "${response.message}"`);
      rig.checkRange("the wait of the first refused put", site.nowMs - waitStartMs, WAIT_MS - NOTICE_MS, 2 * WAIT_MS);
      return rig.checkRange(`the ${name} at the first refusal`, resource.levels(member).full, 1 - tolerance, Infinity);
    }
    rig.check(full < 1 + tolerance, `a put is admitted at ${full} of a full ${name}`);
    // The reserve is for what a real disk can write between two measurements.
    await site.sleep(full > 0.85 ? 500 : 100);
  }
}

/** Checkpoints may yet free segments of the WAL. Another program takes those, and a part of the reserve. */
async function keepDiskFull(rig: Rig): Promise<void> {
  const { site, admin, members: [{ computer }] } = rig;
  for (let i = 0; i < 3 * SNAPSHOT_COUNT; i++) {
    await rig.served("a delete on a full disk", admin.call(KV.deleteRange, { key: utf8("none") }));
    await site.sleep(200);
  }
  computer.resizeVolume(computer.volumeSize, computer.foreignSize + Math.max(0, computer.volume.room - 160_000));
  await site.sleep(WAIT_MS + NOTICE_MS);
}

/** The disk has its reserve again, since a late checkpoint has freed more of the WAL. */
function hasFreedSpace({ members: [member] }: Rig, resource: Resource): boolean {
  return resource.name === "disk" && resource.levels(member).full < 1;
}

async function checkRefusal(rig: Rig, what: string, lowMs: number, highMs: number): Promise<void> {
  const startMs = rig.site.nowMs;
  await rig.refused(what, rig.admin.call(KV.put, putOf("key", 10)), FULL_TEXT);
  rig.checkRange(`the wait of ${what}`, rig.site.nowMs - startMs, lowMs, highMs);
}

async function checkShown(rig: Rig, isRefusing: boolean): Promise<void> {
  const { errors } = await rig.status();
  const metric = (await rig.metrics())("puts_refused");
  const isRight = errors.some((one) => one.includes("puts are refused")) === isRefusing &&
    metric === Number(isRefusing);
  rig.check(isRight, `puts are refused: ${isRefusing}; the metric is ${metric}, and the status says "${errors}"`);
}

/** The writes of Kubernetes' compactor pass, up to a limit between two compactions. */
async function writeAsCompactor(rig: Rig): Promise<number> {
  const valueSize = 500;
  const txn = { success: [{ request_put: putOf("compact_rev_key", valueSize) }] };
  let size = 0;
  while (size < 2 * ALLOWANCE_SIZE && !(await rig.admin.call(KV.txn, txn) instanceof EtcdError)) size += valueSize;
  return size;
}

/** It takes effect without a restart, also for a put that waits. */
async function enlarge(rig: Rig, resource: Resource): Promise<void> {
  const { site, admin, members: [member] } = rig;
  if (resource.name === "memory") {
    while (resource.levels(member).full > 0.98) resource.enlarge(member, 1.002);
    await site.sleep(NOTICE_MS);
    await checkRefusal(rig, "a put just below the budget", 0, PROMPT_MS);
    while (resource.levels(member).full > 0.93) resource.enlarge(member, 1.002);
  } else {
    await rig.served("a compaction that frees nothing", admin.call(KV.compact, { revision: 4n }));
    void site.sleep(1000).then(() => resource.enlarge(member, 1.3));
  }
  await site.sleep(resource.name === "memory" ? NOTICE_MS : 0);
  await rig.served("a put that has space again", admin.call(KV.put, putOf("key", 10)), 1000 + NOTICE_MS);
  resource.enlarge(member, 3);
}

/** The compaction keeps the tombstones of its own revision, which may keep the member full until the next put. */
async function deleteAll(rig: Rig): Promise<void> {
  const { random, members: [member] } = rig;
  if (random.chance(0.3)) await rig.restart(member);
  const { admin } = rig;
  const deleted = admin.call(KV.deleteRange, prefixRange(LOAD_PREFIX));
  const { revision } = (await rig.served("a delete of all keys", deleted)).header!;
  await rig.served("a compaction", admin.call(KV.compact, { revision }), NOTICE_MS);
  for (let i = 0; i < 10; i++) {
    const what = "a put after a delete and a compaction";
    await rig.served(what, admin.call(KV.put, putOf("key", i === 0 ? 10 : 1000)), WAIT_MS + NOTICE_MS);
  }
  await admin.call(KV.compact, { revision: (await rig.status()).header!.revision });
}
