/** `migrate` converts the database of a stopped member to the schema of an older or newer etcd version. */

import { dirname } from "node:path";
import { silentLogger } from "../../io/log.ts";
import { systemClock, systemDisk } from "../../io/system/mod.ts";
import { utf8 } from "../../base/bytes.ts";
import { DiskError } from "../../io/disk.ts";
import { Bucket, MetaKey } from "../../member/mod.ts";
import type { BoltDatabase } from "../../storage/bolt/mod.ts";
import { findSnapshot, Wal, WalError } from "../../storage/wal/mod.ts";
import { badArguments, CommandError, type Console, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { databasePath, replaceDatabase, walPath } from "./data_directory.ts";
import { requireFile, withDatabase } from "./database.ts";
import { MinimalVersion } from "./log_version.ts";
import { Buckets } from "./rewrite.ts";
import { readStorageVersion, readUint64 } from "./schema.ts";
import { compareVersions, longText, parseSchemaVersion, type SchemaVersion, shortText } from "./schema_version.ts";

const OLDEST: SchemaVersion = { major: 3, minor: 5 };
/** The first etcd version that records the storage version in the database. */
const FIRST_NAMED: SchemaVersion = { major: 3, minor: 6 };
const NEWEST: SchemaVersion = { major: 3, minor: 7 };

export async function migrateDirectory(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  const target = readTarget(flags.string("target-version"));
  const path = databasePath(flags.string("data-dir"));
  await requireFile(path);
  const progress = new FileProgress(console);
  await withDatabase(path, flags.duration("timeout"), progress, (db) => migrate(db, target, invocation, progress));
}

function readTarget(text: string): SchemaVersion {
  const parts = text.split(".");
  if (parts.length !== 2) {
    throw badArguments(`wrong target version format, expected "X.Y", got ${JSON.stringify(text)}`);
  }
  const wrong = parts.find((part) => !/^\d{1,15}$/.test(part));
  if (wrong !== undefined) {
    throw badArguments(
      `failed to parse target version: strconv.ParseInt: parsing ${JSON.stringify(wrong)}: invalid syntax`,
    );
  }
  const target = { major: Number(parts[0]), minor: Number(parts[1]) };
  if (compareVersions(target, OLDEST) < 0) {
    throw badArguments(
      `target version ${JSON.stringify(shortText(target))} not supported. Minimal "${shortText(OLDEST)}"`,
    );
  }
  return target;
}

async function migrate(
  database: BoltDatabase,
  target: SchemaVersion,
  { flags, console }: Invocation,
  progress: FileProgress,
): Promise<void> {
  const current = await detectVersion(database, console);
  if (compareVersions(current, target) === 0) {
    (await console.log()).info("storage version up-to-date", { "storage-version": shortText(current) });
    return;
  }
  let needed: SchemaVersion | undefined;
  try {
    needed = await versionOfWal(flags.string("data-dir"));
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    (await console.log()).error("Failed to finalize config", { error });
    throw error;
  }
  const problem = findProblem(current, target, needed);
  if (problem !== undefined) {
    if (current.major !== target.major) {
      (await console.log()).error("Changing major storage version is not supported", {
        "storage-version": longText(current),
        "target-storage-version": longText(target),
      });
    }
    if (!flags.boolean("force")) throw failed(problem);
    (await console.log()).info("normal migrate failed, trying with force", { error: problem });
  }
  const isNamed = compareVersions(target, FIRST_NAMED) >= 0;
  const buckets = await Buckets.ofDatabase(database, progress);
  buckets.change(Bucket.META, [[MetaKey.STORAGE_VERSION, isNamed ? utf8(longText(target)) : undefined]]);
  await replaceDatabase(database, buckets, progress);
  if (problem === undefined) {
    for (const step of stepsBetween(current, target)) {
      (await console.log()).info("updated storage version", { "new-storage-version": longText(step) });
    }
  } else if (isNamed) {
    (await console.log()).warn("forcefully set storage version", { "storage-version": shortText(target) });
  } else {
    (await console.log()).warn("forcefully cleared storage version");
  }
}

async function detectVersion(database: BoltDatabase, console: Console): Promise<SchemaVersion> {
  const named = parseSchemaVersion(await readStorageVersion(database));
  if (named !== undefined) return named;
  if (await readUint64(database, MetaKey.TERM) !== 0n) return OLDEST;
  (await console.log()).error(
    "failed to detect storage version. Please make sure you are using data dir from etcd v3.5 and older",
  );
  throw failed("missing term information");
}

/** Returns etcd's error text if the data cannot be migrated to `target`. */
function findProblem(
  current: SchemaVersion,
  target: SchemaVersion,
  needed: SchemaVersion | undefined,
): string | undefined {
  const plan = (reason: string) => `cannot create migration plan: ${reason}`;
  if (current.major !== target.major) return plan("changing major storage version is not supported");
  const isUpgrade = compareVersions(current, target) < 0;
  for (const step of [...isUpgrade ? [] : [current], ...stepsBetween(current, target)]) {
    const isLast = compareVersions(step, target) === 0;
    if (compareVersions(step, NEWEST) > 0 && (isUpgrade || !isLast)) {
      return plan(`version ${JSON.stringify(longText(step))} is not supported`);
    }
  }
  if (!isUpgrade && needed !== undefined && compareVersions(target, needed) < 0) {
    return "cannot downgrade storage, WAL contains newer entries, as the target version " +
      `(${longText(target)}) is lower than the version (${longText(needed)}) detected from WAL logs`;
  }
  return undefined;
}

/** Returns the minor versions after `current`, up to and including `target`. */
function stepsBetween(current: SchemaVersion, target: SchemaVersion): SchemaVersion[] {
  const direction = current.minor < target.minor ? 1 : -1;
  const count = Math.abs(target.minor - current.minor);
  return Array.from({ length: count }, (_, index) => ({
    major: current.major,
    minor: current.minor + direction * (index + 1),
  }));
}

/** Returns the oldest etcd version that can read the WAL's entries after the newest snapshot. */
async function versionOfWal(dataDirectory: string): Promise<SchemaVersion | undefined> {
  const directory = walPath(dataDirectory);
  if (await systemDisk.stat(directory) === undefined) {
    throw failed(
      `failed to get the lastest snapshot: [readWALNames] fileutil.ReadDir failed: ` +
        `open ${directory}: no such file or directory`,
    );
  }
  const needed = new MinimalVersion();
  try {
    const snapshot = await findSnapshot(systemDisk, directory);
    const opened = await Wal.open(systemDisk, {
      directory,
      snapDirectory: dirname(databasePath(dataDirectory)),
      from: { index: snapshot?.index ?? 0, term: snapshot?.term ?? 0 },
      clock: systemClock,
      log: silentLogger,
    }, { metadata: () => {}, entry: (entry) => needed.add(entry) });
    for (const entry of opened.tail) needed.add(entry);
    await opened.wal.close();
  } catch (error) {
    if (!(error instanceof WalError || error instanceof DiskError)) throw error;
    throw failed(`failed to open wal: ${error.message}`);
  }
  return needed.version;
}
