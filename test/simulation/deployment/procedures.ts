/** The procedures of docs/disaster-recovery.md, as an operator types them. */

import { isManifestName } from "../../../src/backup/names.ts";
import { tokensIn, tokensInBackup, tokensOn } from "./ledger.ts";
import { BACKUP_URL, DATA_DIRECTORY, type Machine } from "./machine.ts";
import type { Site } from "./site.ts";

export const SNAPSHOT_PATH = "/tmp/snapshot.db";
/** The command promises that the member acts on it within seconds. */
const DISCARD_MS = 8000;
/** A disk with less space may not take even the small files of `resolve`. */
const FULL_ROOM_SIZE = 4096;
/** Why `recover` may refuse a member whose disk is intact. */
const NO_SURVIVOR = /nothing to recover|not in the cluster's member list|not installed it yet/;

/** Stops the members, and starts them again after `work`. */
export function whileStopped<Result>(machines: readonly Machine[], work: () => Promise<Result>): Promise<Result> {
  const run = async (): Promise<Result> => {
    await Promise.all(machines.map((machine) => machine.stop()));
    return await work();
  };
  return machines.reduce((inner, machine) => () => machine.whileDown(inner), run)();
}

/** Moves the data directory of a stopped member away, and so gives up what only it holds. */
export function moveAway(site: Site, machine: Machine): void {
  site.tell(() => `the operator moves the data directory of ${machine.name} away`);
  site.replaceVolume(machine);
  site.ledger.forgiveBackup();
}

/** Gives up the data of a held member that runs. */
export async function discardHeld(site: Site, machine: Machine): Promise<void> {
  const { computer } = machine, lost = tokensOn(computer.volume);
  const discard = () => machine.run(["resolve", "--data-dir", DATA_DIRECTORY, "--discard"]);
  let { code, stderr } = await discard();
  if (code !== 0 && computer.volume.room < FULL_ROOM_SIZE) {
    computer.resizeVolume(2 * computer.volumeSize, 0);
    await site.sleep(DISCARD_MS);
    ({ code, stderr } = await discard());
  }
  if (code !== 0) return site.fail("advice", `resolve --discard fails on ${machine.name}: ${stderr}`);
  site.episode.touched.add(machine);
  await site.sleep(DISCARD_MS);
  site.onDestroyed(lost);
  site.ledger.forgiveBackup();
}

/** Lifts the hold of a stopped member. False if the command refuses. */
export async function keepHeld(site: Site, machine: Machine): Promise<boolean> {
  const { code } = await machine.run(["resolve", "--data-dir", DATA_DIRECTORY, "--keep"]);
  site.episode.hadReplacement ||= code === 0;
  return code === 0;
}

/** The stopped member with the highest term, then the highest entry, by the reports of `recover`. */
export async function bestSurvivor(site: Site): Promise<Machine | undefined> {
  const found: { machine: Machine; term: number; index: number }[] = [];
  for (const machine of site.running.filter(({ hasData }) => hasData)) {
    const { stdout } = await machine.run(["recover", "--data-dir", DATA_DIRECTORY, ...archiveFlags(site)]);
    const [, index, term] = /last entry (\d+) of term (\d+)/.exec(stdout)?.map(Number) ?? [];
    if (index !== undefined) found.push({ machine, term, index });
  }
  return found.sort((a, b) => b.term - a.term || b.index - a.index)[0]?.machine;
}

/** Turns a stopped member into a new cluster. False if the command refuses. */
export async function recover(site: Site, survivor: Machine, usesArchive = true): Promise<boolean> {
  const before = tokensOn(survivor.computer.volume);
  const archive = usesArchive ? archiveFlags(site) : [];
  const result = await survivor.run(["recover", "--data-dir", DATA_DIRECTORY, "--yes", ...archive]);
  const { episode } = site;
  if (result.code !== 0) {
    const isIntact = site.clusterId !== "" && !episode.touched.has(survivor) && !episode.hadReplacement;
    const mayLackArchive = archive.length > 0 && episode.hadStoreFault;
    if (isIntact && !mayLackArchive && !mayFail(site, result) && !NO_SURVIVOR.test(result.stderr)) {
      site.fail("command", `recover fails on ${survivor.name}, whose disk is intact: ${result.stderr}`);
    }
    return false;
  }
  episode.hadReplacement = true;
  episode.recovered.push(survivor);
  if (!episode.hadOldDisk && !episode.hadStrangeDisk) {
    const after = tokensOn(survivor.computer.volume);
    const lost = site.ledger.owed.find(({ token }) => before.has(token) && !after.has(token));
    if (lost !== undefined) site.fail("loss", `recover has dropped ${lost.token}, which ${survivor.name} had`);
  } else site.ledger.forgiveBackup();
  if (archive.length === 0) site.ledger.forgiveBackup();
  site.onDestroyed(before);
  return true;
}

/** Restores the snapshot on the laptop, or else the backup, into the empty data directory of a stopped member. */
export async function restore(site: Site, machine: Machine, source: "snapshot" | "backup"): Promise<boolean> {
  const url = `http://${machine.host}:2380`;
  const member = [
    ...["--data-dir", DATA_DIRECTORY, "--name", machine.name],
    ...["--initial-cluster", `${machine.name}=${url}`, "--initial-advertise-peer-urls", url],
  ];
  if (source === "backup") return await restoreBackup(site, machine, member);
  const snapshot = site.laptop.volume.peek(SNAPSHOT_PATH);
  if (!(snapshot instanceof Uint8Array)) return false;
  machine.computer.volume.place(SNAPSHOT_PATH, snapshot);
  const bump = site.random.chance(0.5) ? ["--bump-revision", "1000000", "--mark-compacted"] : [];
  const result = await machine.run(["snapshot", "restore", SNAPSHOT_PATH, ...member, ...bump]), { code } = result;
  if (!mayFail(site, result)) {
    const restored = tokensOn(machine.computer.volume);
    const lost = site.ledger.acknowledgedAmong(tokensIn([snapshot])).find((token) => !restored.has(token));
    if (code !== 0) site.fail("command", `snapshot restore fails on ${machine.name}: ${result.stderr}`);
    else if (lost !== undefined) site.fail("loss", `snapshot restore has dropped ${lost}`);
  }
  const disk = machine.computer.volume.attach({ seed: 0 });
  await disk.remove(SNAPSHOT_PATH);
  site.hasLostAncestors ||= code === 0 && site.generation > 0;
  // As etcdutl leaves it, which records no ancestors.
  if (code === 0 && site.random.chance(0.3)) {
    site.episode.hadAnonymousRestore = true;
    await disk.remove(`${DATA_DIRECTORY}/member/history`);
    await disk.syncDirectory(`${DATA_DIRECTORY}/member`);
  }
  return code === 0;
}

/** `member` are the flags that say where to. */
async function restoreBackup(site: Site, machine: Machine, member: readonly string[]): Promise<boolean> {
  const mayHaveSeveral = site.staging !== undefined || site.hadStrangeDisk || site.episode.hadStrangeDisk;
  const cluster = mayHaveSeveral && hasBase(site, site.clusterId) ? ["--cluster", site.clusterId] : [];
  const archived = site.ledger.archivedAmong(tokensInBackup(site.cloud.objects));
  const result = await machine.run(["backup", "restore", "--from", BACKUP_URL, ...cluster, ...member]);
  const { episode } = site, isDone = result.code === 0;
  // An operator who names a cluster gives up the writes that only the others have.
  if (isDone && cluster.length > 0) site.ledger.forgiveBackup(tokensOnlyOutside(site, cluster[1]));
  if (archived.length === 0 || episode.hadStoreFault || mayFail(site, result)) return isDone;
  if (!isDone) site.fail("command", `backup restore fails on ${machine.name}: ${result.stderr}`);
  // Of several histories, the newest need not have the writes of the others.
  if (!isDone || !hasOneTimeline(site)) return isDone;
  site.coverage.count("restores of a data directory from the backup");
  const restored = tokensOn(machine.computer.volume), lost = archived.find(({ token }) => !restored.has(token));
  if (lost !== undefined) site.fail("loss", `backup restore has dropped ${lost.token}`);
  return isDone;
}

function tokensOnlyOutside({ cloud }: Site, clusterId: string): Set<string> {
  const own = new Map([...cloud.objects].filter(([url]) => url.startsWith(`${BACKUP_URL}/${clusterId}-`)));
  return tokensInBackup(cloud.objects).difference(tokensInBackup(own));
}

export function timelinesOf(names: Iterable<string>): Set<string> {
  return new Set([...names].flatMap((name) => /^(.*)\/(?:base|log)\//.exec(name)?.[1] ?? []));
}

export function hasOneTimeline({ cloud }: Site): boolean {
  return timelinesOf(cloud.objects.keys()).size === 1;
}

export function hasBase({ cloud }: Site, clusterId: string): boolean {
  return [...cloud.objects.keys()].some((url) => url.startsWith(`${BACKUP_URL}/${clusterId}-`) && isManifestName(url));
}

/**
 * Whether a tool may have lacked space, or lost its machine. Other failures must be judged where they happen: the operator
 * goes on to empty the disks, and the ledger then forgives their writes.
 */
function mayFail({ setup, episode }: Site, { wasInterrupted }: { readonly wasInterrupted: boolean }): boolean {
  return wasInterrupted || setup.bulk !== undefined || episode.hadResize;
}

function archiveFlags({ setup }: Site): string[] {
  return setup.features.has("backup") ? ["--archive", BACKUP_URL] : [];
}
