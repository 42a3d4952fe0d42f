/**
 * Where the old directory goes. The new one is complete beside it before the two change places:
 *
 *   D          <->  D.lost-<time>
 *   D/member   <->  D/lost-<time>/member    where D cannot be renamed (`lostPathOf`)
 *   W          <->  W.lost-<time>           with --wal-dir, first; where W is inside D, it goes with D
 *   W/*.wal    <->  W/lost-<time>/*.wal     where W cannot be renamed (wal_in_place)
 *
 * After a kill between the last two the new log stands beside the old database. A member refuses to start on these, since the
 * log ends before the database; the next call then does the rest (`finishExchange`).
 */

import * as fs from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import type { Logger } from "../../io/log.ts";
import {
  canonicalPath,
  copyOwnerAndMode,
  exchangeNames,
  isWritableDirectory,
  pathWithin,
  systemDisk,
} from "../../io/system/mod.ts";
import { OfflineState } from "../../member/mod.ts";
import { BoltDatabase, BoltError } from "../../storage/bolt/mod.ts";
import { CommandError, ExitCode } from "../../terminal/command_line/mod.ts";
import { exchangeWalInPlace, removeHiddenSegments } from "./wal_in_place.ts";

export interface Places {
  readonly dataDirectory: string;
  /** Empty: where it is by default. */
  readonly walDirectory: string;
  /** The path of that within the data directory; empty: it is elsewhere. */
  readonly walName: string;
  /** Where the new directories are made, and the old ones are then found. */
  readonly lostData: string;
  /** Empty: in `lostData`. */
  readonly lostWal: string;
}

/** A directory that this has left. */
const LOST = /^(?:.+\.)?lost-\w+$/;

/** The canonical path of the WAL that --wal-dir names; empty if that is the default. `dataDirectory` is canonical. */
export async function walDirectoryAt(path: string, dataDirectory: string): Promise<string> {
  // A link inside the data directory is the old one's, as everything else there.
  const own = join(await canonicalPath(dirname(resolve(path))), basename(resolve(path)));
  if (own === join(dataDirectory, "member", "wal")) return "";
  return nameWithin(dataDirectory, own) === "" ? await canonicalPath(path) : own;
}

/** Empty: `path` is not in the directory. */
function nameWithin(directory: string, path: string): string {
  return path === "" ? "" : pathWithin(directory, path) ?? "";
}

/** `time` as in file names: "20261217T104500Z". Throws a CommandError. */
export async function placesOf(dataDirectory: string, walDirectory: string, time: string): Promise<Places> {
  const walName = nameWithin(dataDirectory, walDirectory);
  const walParts = walName.split("/").map((_, i, parts) => parts.slice(0, i + 1).join("/")).filter(Boolean);
  for (const name of ["member", "member/wal", "member/snap", ...walParts]) {
    const path = join(dataDirectory, name);
    if (!await isMountPoint(path)) continue;
    throw new CommandError(
      ExitCode.ERROR,
      `${path} is a mount point: the old data would be back after the next reboot\n` +
        `Copy it first (cp -a ${path} ${path}.copy && umount ${path} && rmdir ${path} && mv ${path}.copy ${path}), and remove ` +
        "the mount from /etc/fstab.",
    );
  }
  // A run that was interrupted in the same second has left these names.
  for (let count = 1;; count++) {
    const name = count === 1 ? time : `${time}_${count}`;
    const lostData = await lostPathOf(dataDirectory, name);
    const lostWal = walDirectory === "" || walName !== "" ? "" : await lostPathOf(walDirectory, name);
    const found = await Promise.all([lostData, lostWal].map((path) => fs.lstat(path).catch(() => undefined)));
    if (found.every((stat) => stat === undefined)) return { dataDirectory, walDirectory, walName, lostData, lostWal };
  }
}

/** The new directories take the places of the old ones. */
export async function exchange({ dataDirectory, walDirectory, walName, lostData, lostWal }: Places): Promise<void> {
  if (walName !== "") await moveDurably(join(lostData, "member", "wal"), join(lostData, walName));
  await copyOwnerAndMode(dataDirectory, lostData);
  if (lostWal !== "") {
    await copyOwnerAndMode(walDirectory, lostWal);
    await (isInside(walDirectory, lostWal) ? exchangeWalInPlace : exchangeNames)(walDirectory, lostWal);
  } else if (walName !== "" && !walName.startsWith("member/") && isInside(dataDirectory, lostData)) {
    await exchangeNames(walDirectory, join(lostData, walName));
  }
  await exchangeData(dataDirectory, lostData, walName);
}

async function exchangeData(dataDirectory: string, lostData: string, walName: string): Promise<void> {
  if (!isInside(dataDirectory, lostData)) return await exchangeNames(dataDirectory, lostData);
  // What else is there, such as log that waits for its backup, is the old cluster's.
  for (const name of await systemDisk.list(dataDirectory)) {
    if (name === "member" || name === walName.split("/")[0] || LOST.test(name) || name === "lost+found") continue;
    await systemDisk.rename(join(dataDirectory, name), join(lostData, name));
  }
  await exchangeNames(join(dataDirectory, "member"), join(lostData, "member"));
}

function isInside(directory: string, lost: string): boolean {
  return dirname(lost) === directory;
}

async function moveDurably(from: string, to: string): Promise<void> {
  await systemDisk.makeDirectory(dirname(to));
  await systemDisk.rename(from, to);
  for (const path of [from, to]) await systemDisk.syncDirectory(dirname(path));
}

/**
 * Does the rest where an earlier call was killed after the logs had changed places. `memberId`: to whom the log belongs that is
 * there now. Returns whether there was anything to do.
 */
export async function finishExchange(
  dataDirectory: string,
  walDirectory: string,
  memberId: bigint,
  log: Logger,
): Promise<boolean> {
  if (walDirectory === "") return false;
  const inside = (await systemDisk.list(dataDirectory)).map((name) => join(dataDirectory, name));
  const beside = (await systemDisk.list(dirname(dataDirectory)).catch(() => [])).map((name) =>
    join(dirname(dataDirectory), name)
  )
    .filter((path) => path.startsWith(`${dataDirectory}.`));
  for (const path of [...inside, ...beside]) {
    if (!LOST.test(basename(path)) || !await isOf(join(path, "member", "snap", "db"), memberId, log)) continue;
    await removeHiddenSegments(walDirectory);
    await exchangeData(dataDirectory, path, nameWithin(dataDirectory, walDirectory));
    return true;
  }
  return false;
}

/** Whether the database was made for this member. Each recovery gives it another id. */
async function isOf(path: string, memberId: bigint, log: Logger): Promise<boolean> {
  if (await systemDisk.stat(path) === undefined) return false;
  const file = await systemDisk.open(path);
  try {
    const { members } = await OfflineState.load(await BoltDatabase.open(file), log);
    return members.some(({ id }) => id === memberId);
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
    return false;
  } finally {
    await file.close();
  }
}

/** Beside the directory if that can be renamed, and otherwise inside it. */
async function lostPathOf(directory: string, time: string): Promise<string> {
  // Renaming the working directory would leave the operator's shell, and `--data-dir .`, in the old data.
  const stays = await isMountPoint(directory) || !await isWritableDirectory(dirname(directory)) ||
    directory === await canonicalPath(".");
  return stays ? join(directory, `lost-${time}`) : `${directory}.lost-${time}`;
}

/** False for a link, wherever it leads, and for what is not there. */
async function isMountPoint(path: string): Promise<boolean> {
  const [own, parent] = await Promise.all([path, dirname(path)].map((one) => fs.lstat(one).catch(() => undefined)));
  if (own === undefined || parent === undefined || own.isSymbolicLink()) return false;
  if (own.dev !== parent.dev) return true;
  // A folder that is mounted from the same file system, as containers have it.
  const mounts = await fs.readFile("/proc/self/mountinfo", "utf8").catch(() => "");
  const escaped = path.replace(
    /[ \t\n\\]/g,
    (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`,
  );
  return mounts.split("\n").some((line) => line.split(" ")[4] === escaped);
}
