/**
 * Swaps the old directories with the recovered ones. The new data directory D and WAL directory W are first written in
 * full at the paths on the right, which hold the old data after the swap:
 *
 *   D          <->  D.lost-<time>
 *   D/member   <->  D/lost-<time>/member    where D cannot be renamed (`mustStay`)
 *   W          <->  W.lost-<time>           with --wal-dir; swapped before D, or as part of D if it is inside D
 *   W/*.wal    <->  W/lost-<time>/*.wal     where W cannot be renamed (wal_in_place)
 *
 * If the process is killed between the swaps of the WAL and of the data, the new WAL is paired with the old database. A
 * member refuses to start then, because the WAL ends before the database. The next `recover` finds the record of the
 * interrupted run (run_record), and completes it.
 */

import * as fs from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import {
  canonicalPath,
  copyOwnerAndMode,
  EXCHANGE_SUFFIX,
  exchangeNames,
  isWritableDirectory,
  pathWithin,
  systemDisk,
} from "../../io/system/mod.ts";
import { failed } from "../../terminal/command_line/mod.ts";
import { exchangeWalInPlace } from "./wal_in_place.ts";

/** Where `recover` keeps the old data and WAL: inside their directories or beside them, and under which name. */
export interface Layout {
  /** The timestamp in the directory names, such as "20261217T104500Z". */
  readonly time: string;
  readonly isDataInside: boolean;
  readonly isWalInside: boolean;
}

export interface Places {
  readonly layout: Layout;
  readonly dataDirectory: string;
  /** Empty if the WAL is in its default location. */
  readonly walDirectory: string;
  /** `walDirectory` relative to the data directory. Empty if the WAL is outside it, or in its default location. */
  readonly walName: string;
  /** The path at which the new data directory is built. After the swap, it holds the old data. */
  readonly lostData: string;
  /** The counterpart of `lostData` for the WAL. Empty if the WAL is inside the data directory. */
  readonly lostWal: string;
}

export const RUN_RECORD_NAME = "recovering";
/** Matches the entries that are not moved aside from a data directory that cannot be renamed. */
const STAYING = /^(?:member|lost\+found|(?:.+\.)?lost-\w+)$/;

/** The canonical path of the WAL that --wal-dir names; empty if that is the default. `dataDirectory` is canonical. */
export async function walDirectoryAt(path: string, dataDirectory: string): Promise<string> {
  // A symlink inside the data directory is not resolved, because it is moved aside with the old data.
  const own = join(await canonicalPath(dirname(resolve(path))), basename(resolve(path)));
  if (own === join(dataDirectory, "member", "wal")) return "";
  return nameWithin(dataDirectory, own) === "" ? await canonicalPath(path) : own;
}

/** Returns `path` relative to `directory`, or "" if it is outside. */
function nameWithin(directory: string, path: string): string {
  return path === "" ? "" : pathWithin(directory, path) ?? "";
}

/** Chooses unused paths for a new run. Throws a CommandError. */
export async function placesOf(dataDirectory: string, walDirectory: string, time: string): Promise<Places> {
  const walName = nameWithin(dataDirectory, walDirectory);
  const walParts = walName.split("/").map((_, i, parts) => parts.slice(0, i + 1).join("/")).filter(Boolean);
  for (const name of ["member", "member/wal", "member/snap", ...walParts]) {
    const path = join(dataDirectory, name);
    if (!await isMountPoint(path)) continue;
    throw failed(
      `${path} is a mount point: the old data would be back after the next reboot\n` +
        `Copy it first (cp -a ${path} ${path}.copy && umount ${path} && rmdir ${path} && mv ${path}.copy ${path}), and remove ` +
        "the mount from /etc/fstab.",
    );
  }
  const isDataInside = await mustStay(dataDirectory);
  const isWalInside = walDirectory !== "" && walName === "" && await mustStay(walDirectory);
  // Add a counter if an interrupted run in the same second has left directories with these names.
  for (let count = 1;; count++) {
    const layout = { time: count === 1 ? time : `${time}_${count}`, isDataInside, isWalInside };
    const places = placesAt(dataDirectory, walDirectory, layout);
    const found = await Promise.all([places.lostData, places.lostWal].map((path) => fs.lstat(path).catch(() => {})));
    if (found.every((stat) => stat === undefined)) return places;
  }
}

export function placesAt(dataDirectory: string, walDirectory: string, layout: Layout): Places {
  const lostPathOf = (directory: string, isInside: boolean): string =>
    isInside ? join(directory, `lost-${layout.time}`) : `${directory}.lost-${layout.time}`;
  const walName = nameWithin(dataDirectory, walDirectory);
  const lostWal = walDirectory === "" || walName !== "" ? "" : lostPathOf(walDirectory, layout.isWalInside);
  return {
    layout,
    dataDirectory,
    walDirectory,
    walName,
    lostData: lostPathOf(dataDirectory, layout.isDataInside),
    lostWal,
  };
}

/** Swaps the recovered WAL and data directories with the member's old ones, the WAL first. */
export async function exchange(places: Places): Promise<void> {
  const { layout, dataDirectory, walDirectory, walName, lostData, lostWal } = places;
  if (walName !== "") await moveDurably(join(lostData, "member", "wal"), join(lostData, walName));
  await copyOwnerAndMode(dataDirectory, lostData);
  if (lostWal !== "") await copyOwnerAndMode(walDirectory, lostWal);
  const wals = walPair(places);
  if (wals !== undefined) await (layout.isWalInside ? exchangeWalInPlace : exchangeNames)(...wals);
  await exchangeData(places);
}

/** Swaps the recovered data with the old data in the data directory. This is the last step of `exchange`. */
export async function exchangeData(places: Places): Promise<void> {
  const { layout, dataDirectory, walName, lostData } = places;
  // All other files, such as WAL segments that await backup, belong to the old cluster and are moved aside.
  for (const name of layout.isDataInside ? await systemDisk.list(dataDirectory) : []) {
    if (STAYING.test(name) || name === RUN_RECORD_NAME || name === walName.split("/")[0]) continue;
    await systemDisk.rename(join(dataDirectory, name), join(lostData, name));
  }
  await exchangeNames(...dataPair(places));
}

/** Returns the two WAL directories to swap, or undefined if the WAL is swapped as part of the data directory. */
function walPair({ layout, walDirectory, walName, lostData, lostWal }: Places): [string, string] | undefined {
  if (lostWal !== "") return [walDirectory, lostWal];
  const isApart = layout.isDataInside && walName !== "" && !walName.startsWith("member/");
  return isApart ? [walDirectory, join(lostData, walName)] : undefined;
}

function dataPair({ layout, dataDirectory, lostData }: Places): [string, string] {
  return layout.isDataInside ? [join(dataDirectory, "member"), join(lostData, "member")] : [dataDirectory, lostData];
}

/**
 * Repairs an interrupted swap. Without an atomic exchange, as on NFS, a kill can leave a directory under a temporary
 * name. This renames it to whichever of the two final names is free.
 */
export async function settleExchanges(places: Places): Promise<void> {
  for (const [live, lost] of [walPair(places), dataPair(places)].filter((pair) => pair !== undefined)) {
    const [third, ...own] = await Promise.all(
      [lost + EXCHANGE_SUFFIX, live, lost].map((path) => systemDisk.stat(path)),
    );
    if (third !== undefined && own.includes(undefined)) await moveDurably(lost + EXCHANGE_SUFFIX, own[0] ? lost : live);
  }
}

async function moveDurably(from: string, to: string): Promise<void> {
  await systemDisk.makeDirectory(dirname(to));
  await systemDisk.rename(from, to);
  for (const path of [from, to]) await systemDisk.syncDirectory(dirname(path));
}

/** Whether the directory cannot be renamed. */
async function mustStay(directory: string): Promise<boolean> {
  // Renaming the working directory would leave the operator's shell, and `--data-dir .`, in the old data.
  return await isMountPoint(directory) || !await isWritableDirectory(dirname(directory)) ||
    directory === await canonicalPath(".");
}

/** Returns false for a missing path, and for a symlink even if it points to a mount point. */
async function isMountPoint(path: string): Promise<boolean> {
  const [own, parent] = await Promise.all([path, dirname(path)].map((one) => fs.lstat(one).catch(() => undefined)));
  if (own === undefined || parent === undefined || own.isSymbolicLink()) return false;
  if (own.dev !== parent.dev) return true;
  // A bind mount from the same file system, common in containers, has its parent's device number.
  const mounts = await fs.readFile("/proc/self/mountinfo", "utf8").catch(() => "");
  const escaped = path.replace(
    /[ \t\n\\]/g,
    (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`,
  );
  return mounts.split("\n").some((line) => line.split(" ")[4] === escaped);
}
