/** The promises of docs/backup.md, at the end of a run: what the backup restores, and how it works while nothing fails. */

import { parseManifestName } from "../../../src/backup/names.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import type { Clients } from "./clients.ts";
import { isExplainedBySpace } from "./errors.ts";
import { tokensIn, tokensInBackup, type Write } from "./ledger.ts";
import { BACKUP_URL, BASE_INTERVAL_MS, type Machine, RETENTION_MS } from "./machine.ts";
import { timelinesOf, whileStopped } from "./procedures.ts";
import { AMPLE_SIZE } from "./setup.ts";
import type { Site } from "./site.ts";

/** An archiver may have to take over, and to store a new base. A timeline that overlapped counts as live for 2 minutes. */
const CATCH_UP_MS = 140_000;
/** The interval, the archiver's poll and the store's latency. */
const STORED_MS = 4500;
/** Until another member's archiver has noticed that the leader's hangs, and has stored a write. */
const TAKEOVER_MS = 55_000;
/** Until the archiver's own checks have found a damaged object, and it has stored a new base. */
const REPAIR_MS = 130_000;
/** How much older than its time a restored state may be, and how far clocks may differ. */
const POLL_MS = 1500;
const CLOCK_MS = 600;

export async function checkBackup(site: Site, clients: Clients): Promise<void> {
  // A base is a copy of the database, and waits for the space that this takes.
  for (const { computer } of site.running) computer.resizeVolume(AMPLE_SIZE, 0);
  await site.sleep(4000);
  if (!await catchesUp(site, CATCH_UP_MS)) return;
  const verified = await site.run(["backup", "verify", ...sourceOf(site)]);
  if (verified.code !== 0) return site.fail("backup", `verify fails: ${verified.stdout}${verified.stderr}`);
  checkTimelines(site);
  await checkRevision(site);
  const calmMs = site.nowMs;
  await checkCalm(site, clients);
  await checkTime(site, calmMs);
  if (site.setup.hasShortRetention && site.random.chance(0.5)) return await checkExpiry(site);
  await site.random.pick([checkLastWrites, checkLastWrites, checkTakeover, checkRepair])(site, clients);
}

function sourceOf(site: Site): string[] {
  return ["--from", BACKUP_URL, "--cluster", site.clusterId];
}

/** The tokens of that state, or why it cannot be restored. */
async function restore(site: Site, target: readonly string[]): Promise<Set<string> | string> {
  const output = `/tmp/restored-${site.nowMs.toFixed(0)}.db`;
  const { code, stderr } = await site.run(["backup", "restore", ...sourceOf(site), ...target, "--output", output]);
  return code === 0 ? tokensIn([site.laptop.volume.peek(output) as Uint8Array]) : stderr;
}

/** The newest state comes to have everything that is owed now, and nothing that the cluster has given up. */
async function catchesUp(site: Site, timeoutMs: number): Promise<boolean> {
  const { owed } = site.ledger;
  let problem = "";
  const hasAll = await site.until(timeoutMs, 10_000, async () => {
    const tokens = await restore(site, []);
    problem = typeof tokens === "string" ? tokens : "";
    if (typeof tokens === "string" || tokens.values().some((token) => site.ledger.isForgiven(token))) return false;
    return owed.every(({ token }) => tokens.has(token));
  });
  if (!hasAll) site.fail("backup", `it does not catch up ${problem}`);
  return hasAll;
}

/** The names of this cluster's objects, from the folder of their timeline on. */
function objectsOf(site: Site): string[] {
  const names = [...site.cloud.objects.keys()].map((url) => url.slice(BACKUP_URL.length + 1));
  return names.filter((name) => name.startsWith(`${site.clusterId}-`)).sort();
}

function isStored(site: Site, { token }: Write): boolean {
  return tokensInBackup(site.cloud.objects).has(token);
}

function checkTimelines(site: Site): void {
  const timelines = timelinesOf(objectsOf(site).filter((name) => parseManifestName(name)));
  if (timelines.size > 1 && site.continuousSinceMs === undefined) {
    site.fail("backup", `it has timelines ${[...timelines]}`);
  }
}

/** Earlier generations have other timelines, and a gap is allowed while the store or the disks fail. */
function restorableWrites(site: Site): Write[] {
  const keptMs = site.setup.hasShortRetention ? site.nowMs - RETENTION_MS + STORED_MS : 0;
  const foundedMs = site.ledger.owed[0]?.acknowledged?.ms ?? 0;
  const oldestMs = Math.max(site.continuousSinceMs ?? foundedMs + STORED_MS, keptMs);
  return site.ledger.owed.filter(({ sentMs }) => sentMs > oldestMs && sentMs < site.nowMs - 2 * STORED_MS);
}

async function checkRevision(site: Site): Promise<void> {
  const writes = restorableWrites(site);
  if (writes.length === 0) return;
  const { revision } = (site.random.chance(0.3) ? writes[0] : site.random.pick(writes)).acknowledged!;
  const tokens = await restore(site, ["--to-revision", `${revision}`]);
  if (typeof tokens === "string") return site.fail("backup", `revision ${revision} cannot be restored: ${tokens}`);
  const wrong = writes.find(({ token, acknowledged }) => tokens.has(token) !== acknowledged!.revision <= revision);
  if (wrong !== undefined) site.fail("backup", `revision ${revision} is wrong about ${wrong.token}`);
  site.coverage.count("restores to a revision");
}

/** A time of the calm period can be restored. An earlier one may be refused, but never gives a wrong state. */
async function checkTime(site: Site, calmMs: number): Promise<void> {
  const isCalm = site.random.chance(0.5) || site.generation > 0;
  const ms = isCalm ? calmMs + POLL_MS : site.random.between(0, calmMs);
  const wallMs = site.laptop.time.wallMs() - (site.nowMs - ms);
  const tokens = await restore(site, ["--to-time", `@${(wallMs / 1000).toFixed(3)}`]);
  if (typeof tokens === "string") {
    if (isCalm) site.fail("backup", `the state at ${ms.toFixed(0)} ms cannot be restored: ${tokens}`);
    return;
  }
  const slackMs = CLOCK_MS + 0.002 * site.nowMs;
  const wrong = site.ledger.owed.find(({ token, sentMs, acknowledged }) =>
    tokens.has(token) ? sentMs > ms + slackMs : acknowledged!.ms < ms - POLL_MS - slackMs
  );
  if (wrong !== undefined) site.fail("backup", `the state at ${ms.toFixed(0)} ms is wrong about ${wrong.token}`);
  site.coverage.count("restores to a time");
}

async function writeCalmly(site: Site, clients: Clients, machine: Machine): Promise<Write | EtcdError> {
  const write = await clients.write(machine);
  if (write instanceof EtcdError && !isExplainedBySpace(site, write)) {
    site.fail("refused", `a put fails: ${write.message}`);
  }
  return write;
}

/** One archiver stores each write within the interval. */
async function checkCalm(site: Site, clients: Clients): Promise<void> {
  const write = await writeCalmly(site, clients, site.machines[0]);
  site.cloud.objectWriters.clear();
  await site.sleep(2 * STORED_MS);
  if (write instanceof EtcdError) return;
  const writers = site.running.filter(({ computer }) => site.cloud.objectWriters.has(computer));
  if (!isStored(site, write)) site.fail("backup", `${write.token} is not stored in time`);
  if (writers.length > 1) site.fail("backup", `the archivers of ${writers.map(({ name }) => name)} all write`);
}

/** Members that get SIGTERM first store what they have acknowledged. */
async function checkLastWrites(site: Site): Promise<void> {
  await whileStopped(site.running, async () => void await catchesUp(site, 0));
}

async function checkTakeover(site: Site, clients: Clients): Promise<void> {
  const working = site.running.find(({ computer }) => site.cloud.objectWriters.has(computer));
  if (working === undefined || site.size === 1) return;
  for (const { args, time } of working.computer.processes) if (args[1] === "run") time.pauseUntil(Infinity);
  const write = await writeCalmly(site, clients, working);
  if (write instanceof EtcdError) return;
  if (!await site.until(TAKEOVER_MS, 5000, () => Promise.resolve(isStored(site, write)))) {
    site.fail("backup", `no archiver takes over from that of ${working.name}`);
  }
  await catchesUp(site, TAKEOVER_MS);
}

/** An object of the newest base, or the newest chunk, is lost or emptied. */
async function checkRepair(site: Site): Promise<void> {
  const kind = site.random.pick(["/base/", "/log/"]);
  const name = objectsOf(site).findLast((name) => name.includes(kind));
  if (name === undefined) return;
  site.tell(() => `${name} is damaged`);
  if (site.random.chance(0.5)) site.cloud.objects.delete(`${BACKUP_URL}/${name}`);
  else site.cloud.objects.set(`${BACKUP_URL}/${name}`, new Uint8Array());
  await site.sleep(STORED_MS);
  await catchesUp(site, REPAIR_MS);
}

/** Bases keep coming, and what has expired is removed. */
async function checkExpiry(site: Site): Promise<void> {
  await site.sleep(RETENTION_MS + 2 * BASE_INTERVAL_MS);
  const ages = objectsOf(site).flatMap((name) => parseManifestName(name) ?? [])
    .map(({ ms }) => Math.round(site.laptop.time.wallMs() - ms));
  const isWrong = Math.min(...ages) > BASE_INTERVAL_MS + 2 * STORED_MS ||
    Math.max(...ages) > RETENTION_MS + 2 * BASE_INTERVAL_MS + 2 * STORED_MS ||
    ages.length > RETENTION_MS / BASE_INTERVAL_MS + 3;
  if (isWrong) site.fail("backup", `its bases are ${ages} ms old`);
  await checkRevision(site);
}
