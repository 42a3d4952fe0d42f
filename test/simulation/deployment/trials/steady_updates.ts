/**
 * docs/maintenance.md#automatic-compaction and #defragmentation: a client updates keys that fit, for several
 * times the size of the resource. No put fails, and history and file stay between their thresholds.
 */

import { KV } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { prefixRange } from "../clients.ts";
import { NOTICE_MS, WAIT_MS } from "./full_member.ts";
import { LOAD_PREFIX, type Resource, type Rows, writeGroup } from "./resources.ts";
import { putOf, type Rig, times } from "./rig.ts";

const QUOTA = 1_500_000;
const QUOTA_ROWS: Rows = { count: 4, keySize: 20, valueSize: QUOTA / 250 };
const STEP_COUNT = 120;
const COMPACTION_STEP_COUNT = 8;
/** Of a file: what it has besides the data, and dead bytes that are worth no rewrite. */
const FILE_SLACK_SIZE = 128 * 1024;

/** Without a `resource`, the quota is the limit. */
export async function steadyUpdates(rig: Rig, resource?: Resource): Promise<void> {
  const { site, random } = rig;
  const isAutomatic = random.chance(0.7);
  const rows = resource?.rows ?? QUOTA_ROWS;
  const flags = { "quota-backend-bytes": resource === undefined && QUOTA, "quota-auto-compaction": isAutomatic };
  await rig.start({ ...flags, "snapshot-count": 10 }, [resource?.hardware ?? {}]);
  const { admin, members: [member] } = rig;
  const store = member.process.store!;
  const level = (): number => resource?.levels(member).compaction ?? store.storedSize / QUOTA;
  const write = (group: number) => rig.served("a put that fits", writeGroup(admin, rows, group), WAIT_MS);
  let groupCount = 0;
  for (const share = random.pick([0.1, 0.3, isAutomatic ? 0.7 : 0.2]); level() < share;) await write(groupCount++);
  const live = level();
  const liveSize = store.storedSize;
  const file = new FileWatch(rig, resource === undefined ? QUOTA : Infinity);
  const trigger = Math.max(0.75, (1 + live) / 2);
  const tolerance = { quota: 0.03, disk: 0.12, memory: 0.08 }[resource?.name ?? "quota"];
  let compactionCount = 0;
  let levelMax = 0;
  for (let step = 1; step <= STEP_COUNT; step++) {
    const before = { level: level(), compactRevision: store.compactRevision };
    const { revision } = (await write(step % groupCount)).header!;
    levelMax = Math.max(levelMax, level());
    await site.sleep(100);
    await file.check();
    if (store.compactRevision !== before.compactRevision) {
      compactionCount++;
      const kept = Number(revision) - store.compactRevision;
      const dropped = store.compactRevision - Math.max(before.compactRevision, groupCount + 1);
      if (compactionCount === 1) {
        rig.checkRange("the level at the first compaction", before.level, trigger - tolerance, 1);
      }
      rig.check(
        isAutomatic && dropped <= (resource === undefined ? 0.25 : 1) * kept + 2,
        `it drops ${dropped} revisions and keeps ${kept}`,
      );
    }
    if (compactionCount === 0) {
      rig.check(level() < trigger + tolerance, `no compaction at ${level()}, with ${live} live`);
    }
    if (!isAutomatic && step % COMPACTION_STEP_COUNT === 0) {
      await rig.served("a compaction", admin.call(KV.compact, { revision }));
    }
  }
  const writtenSize = STEP_COUNT * liveSize / groupCount;
  if (!isAutomatic) {
    // The file may grow to this many times the data, and a rewrite copies the data to free the rest.
    const factor = Math.min(2, { quota: 0.72, disk: 1, memory: Infinity }[resource?.name ?? "quota"] / levelMax);
    return rig.checkRange(
      "rewritten bytes for each written one",
      file.rewrittenSize / writtenSize,
      0,
      1.5 / (factor - 1),
    );
  }
  if (resource !== undefined) return;
  const batchCount = writtenSize / QUOTA / ((trigger - live) / 8);
  rig.checkRange("compactions for each eighth of the history", compactionCount / batchCount, 0.3, 1.1);
  await exceedQuota(rig, live);
}

/** A delete starts no compaction, so an operator who notices it a minute later can roll it back. */
export async function mistakenDelete(rig: Rig): Promise<void> {
  await rig.start({ "quota-backend-bytes": QUOTA, "quota-auto-compaction": true });
  const { admin } = rig;
  const store = rig.members[0].process.store!;
  const share = rig.random.pick([0.5, 0.78, 0.85]);
  for (let group = 0; store.storedSize < share * QUOTA; group++) {
    await rig.served("a put that fits", writeGroup(admin, QUOTA_ROWS, group), WAIT_MS);
  }
  const { header } = await rig.served("a delete", admin.call(KV.deleteRange, prefixRange(LOAD_PREFIX)));
  await rig.site.sleep(70_000);
  const read = { ...prefixRange(LOAD_PREFIX), revision: header!.revision - 1n, count_only: true };
  await rig.served("a read of the revision before a delete", admin.call(KV.range, read));
}

/** The sizes of the database file, as `status` shows them. */
class FileWatch {
  rewrittenSize = 0;
  readonly #rig: Rig;
  readonly #quotaSize: number;
  #size = 0;
  #retainedSizeMax = 0;

  constructor(rig: Rig, quotaSize: number) {
    this.#rig = rig;
    this.#quotaSize = quotaSize;
  }

  async check(): Promise<void> {
    const status = await this.#rig.status();
    const size = Number(status.dbSize);
    const quotaSize = this.#quotaSize;
    const retainedSize = this.#retainedSizeMax = Math.max(
      this.#retainedSizeMax,
      this.#rig.members[0].process.store!.storedSize,
    );
    const quotaShare = retainedSize < 0.6 * quotaSize ? 0.8 : retainedSize < 0.75 * quotaSize ? 1 : 1.2;
    const sizeMax = Math.min(2.3 * retainedSize + FILE_SLACK_SIZE, quotaShare * quotaSize);
    this.#rig.check(size <= sizeMax, `the file has ${size} bytes, for ${retainedSize} of a quota of ${quotaSize}`);
    if (size < this.#size) this.rewrittenSize += size;
    this.#size = size;
  }
}

/** Puts wait for a compaction while history can make space for them. Only live keys raise NOSPACE. */
async function exceedQuota(rig: Rig, live: number): Promise<void> {
  const { site, admin } = rig;
  const store = rig.members[0].process.store!;
  const valueSize = QUOTA / 20;
  const burst = times(12, () => admin.call(KV.put, putOf("key", valueSize)));
  await Promise.all(burst.map((put) => rig.served("a put of a burst", put, WAIT_MS)));
  let count = 0;
  let startMs = site.nowMs;
  while (
    count < 25 && !(await admin.call(KV.put, putOf(`${LOAD_PREFIX}large-${count}`, valueSize)) instanceof EtcdError)
  ) {
    [count, startMs] = [count + 1, site.nowMs];
  }
  rig.checkRange("the live keys at NOSPACE", live + (count + 1) * valueSize / QUOTA, 0.9, 1.01);
  rig.checkRange("the wait for a compaction that cannot help", site.nowMs - startMs, 0, NOTICE_MS);
  await rig.served(
    "the refusal under NOSPACE",
    rig.refused("a put", admin.call(KV.put, putOf("key", valueSize)), /space exceeded/),
  );
  await rig.served("a delete", admin.call(KV.deleteRange, prefixRange(LOAD_PREFIX)));
  await rig.eventually("a compaction under NOSPACE", NOTICE_MS, () => Promise.resolve(store.storedSize < 0.75 * QUOTA));
}
