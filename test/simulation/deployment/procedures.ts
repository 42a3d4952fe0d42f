/** The procedures of docs/disaster-recovery.md, as an operator types them. */

import { isManifestName } from "../../../src/backup/names.ts";
import type { CommandResult } from "../os/mod.ts";
import { tokensIn, tokensInBackup, tokensOn } from "./ledger.ts";
import { BACKUP_URL, DATA_DIRECTORY, type Machine } from "./machine.ts";
import type { Site } from "./site.ts";

export const SNAPSHOT_PATH = "/tmp/snapshot.db";
/** `resolve` promises that the member acts on it within seconds. */
export const RESOLUTION_MS = 8000;
/** What `recover` says of a member that it can recover. */
const REPORT = /last entry (\d+) of term (\d+)/;
/** The refusals that an undamaged data directory can get. Any other one is a fault of the command. */
const REFUSALS = [
  /nothing to recover/,
  /is not in the cluster's member list/,
  /has received a snapshot but not installed it yet/,
  /has no data to recover/,
];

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
  site.episode.hasGivenUpData = true;
  site.replaceVolume(machine);
}

/** Gives up the data of a held member that runs. */
export async function discardHeld(site: Site, machine: Machine): Promise<void> {
  const lost = tokensOn(machine.computer.volume);
  const { code, stderr } = await machine.run(["resolve", "--data-dir", DATA_DIRECTORY, "--discard"]);
  if (code !== 0) return site.fail("advice", `resolve --discard fails on ${machine.name}: ${stderr}`);
  site.episode.touched.add(machine);
  site.episode.hasGivenUpData = true;
  await site.sleep(RESOLUTION_MS);
  site.onDestroyed(lost);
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
    const result = await machine.run(["recover", "--data-dir", DATA_DIRECTORY, ...archiveFlags(site)]);
    const [, index, term] = REPORT.exec(result.stdout)?.map(Number) ?? [];
    if (index === undefined) checkRefusal(site, machine, result.stderr);
    else found.push({ machine, term, index });
  }
  return found.sort((a, b) => b.term - a.term || b.index - a.index)[0]?.machine;
}

/** Turns a stopped member into a new cluster. False if the command refuses. */
export async function recover(site: Site, survivor: Machine, usesArchive = true): Promise<boolean> {
  const before = tokensOn(survivor.computer.volume);
  const archive = usesArchive ? archiveFlags(site) : ["--without-archive"];
  const result = await survivor.run(["recover", "--data-dir", DATA_DIRECTORY, "--yes", ...archive]);
  const { episode } = site;
  if (result.code !== 0) {
    checkRefusal(site, survivor, result.stderr);
    return false;
  }
  episode.hadReplacement = true;
  // It adds only what the backup has of the survivor's cluster.
  episode.hasGivenUpData ||= archive.length === 0 || episode.hadTwoClusters;
  const after = tokensOn(survivor.computer.volume);
  const lost = site.ledger.owed.find(({ token }) => before.has(token) && !after.has(token));
  if (lost !== undefined) site.fail("loss", `recover has dropped ${lost.token}, which ${survivor.name} had`);
  site.onDestroyed(before);
  return true;
}

/** A refusal must be judged here: the operator goes on to give up the member, and the ledger then forgives its writes. */
function checkRefusal(site: Site, { name }: Machine, error: string): void {
  if (REFUSALS.some((refusal) => refusal.test(error)) || lacksSpace(site, error)) return;
  site.fail("command", `recover fails on ${name}: ${error}`);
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
  const command = ["snapshot", "restore", SNAPSHOT_PATH, ...member, ...bump];
  let result = await machine.run(command);
  // The simulated clocks are before the time from which a revision is derived, so the command asks for one.
  const advised = /--continue-at=\d+/.exec(result.stderr);
  if (advised !== null) result = await machine.run([...command, advised[0]]);
  await machine.computer.volume.attach({ seed: 0 }).remove(SNAPSHOT_PATH);
  return checkRestore(site, machine, result, site.ledger.acknowledgedAmong(tokensIn([snapshot])));
}

/** `member` are the flags that say where to. */
async function restoreBackup(site: Site, machine: Machine, member: readonly string[]): Promise<boolean> {
  const own = new Map([...site.cloud.objects].filter(([url]) => url.startsWith(`${BACKUP_URL}/${site.clusterId}-`)));
  const cluster = site.mayHaveSeveralClusters && own.keys().some(isManifestName) ? ["--cluster", site.clusterId] : [];
  const archived = site.ledger.archivedAmong(tokensInBackup(own)).filter(({ debt }) => debt !== "forgiven");
  const result = await machine.run(["backup", "restore", "--from", BACKUP_URL, ...cluster, ...member]);
  if (archived.length === 0) return result.code === 0;
  site.coverage.count("restores of a data directory from the backup");
  return checkRestore(site, machine, result, archived.map(({ token }) => token));
}

/** A failure must be judged here: the operator goes on to give up the source, and the ledger then forgives its writes. */
function checkRestore(site: Site, machine: Machine, { code, stderr }: CommandResult, tokens: string[]): boolean {
  const restored = tokensOn(machine.computer.volume);
  const lost = tokens.find((token) => !restored.has(token));
  if (code === 0 && lost !== undefined) site.fail("loss", `a restore has dropped ${lost}`);
  if (code !== 0 && !lacksSpace(site, stderr) && !site.excuses("failed restore")) {
    site.fail("command", `a restore fails on ${machine.name}: ${stderr}`);
  }
  return code === 0;
}

/** A tight deployment excuses only a command that says what it lacks. */
function lacksSpace(site: Site, error: string): boolean {
  return site.excuses("shortage") && /\bspace\b|ENOSPC|memory limit/.test(error);
}

export function timelinesOf(names: Iterable<string>): Set<string> {
  return new Set([...names].flatMap((name) => /^(.*)\/(?:base|log)\//.exec(name)?.[1] ?? []));
}

function archiveFlags({ setup }: Site): string[] {
  return setup.features.has("backup") ? ["--archive", BACKUP_URL] : [];
}
