/** `backup run` runs an archiver on the machine of a member. */

import { statSync } from "node:fs";
import { constants, setPriority } from "node:os";
import { join } from "node:path";
import { Archiver, type BackupSource } from "../../backup/mod.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { SHORT_RETENTION_GRACE_MS } from "../../base/thresholds.ts";
import { DiskError } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { backupUrl, misspelledVariable, readBackupKeys, variableNames } from "../../config/mod.ts";
import { systemCompression } from "../../io/stores/mod.ts";
import { systemClock, systemCrypto, systemDisk, systemEntropy } from "../../io/system/mod.ts";
import { BACKUP_DIRECTORY_NAME } from "../../storage/data_directory.ts";
import { badArguments, ExitCode, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { openSession } from "../../connection/mod.ts";
import { DirectoryId } from "./directory_id.ts";
import { keepBackup } from "./keeper.ts";
import { memberSource } from "./member_source.ts";
import { openObjects, withKeys } from "./objects.ts";
import { ParentMember } from "./parent.ts";
import { rangesOf, recordedIncarnation, rememberBackup, workDirectoryOf } from "./records.ts";

/** Growth of the WAL triggers a new base backup only after at least this many bytes since the last one. */
const BACKUP_BASE_LOG_SIZE = 1024 * 1024 * 1024;
/**
 * How long to keep archiving after SIGTERM. The member may get its SIGTERM at the same time, and it acknowledges writes
 * while it drains.
 */
const LINGER_MS = 3000;
const DURATION_FLAGS = ["backup-interval", "backup-base-interval", "backup-retention"];

export async function runBackup(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  for (const name of DURATION_FLAGS) {
    if (flags.duration(name) <= 0) throw badArguments(`--${name} must be more than 0`);
  }
  if (!flags.boolean("for-parent")) refuseDroppedKey(invocation);
  const stop = new AbortController();
  const parent = flags.boolean("for-parent") ? new ParentMember(() => stop.abort()) : undefined;
  // The archiver reads the disk of one member, so it cannot move to another if that one is exhausted.
  const session = parent
    ? undefined
    : await openSession(invocation, { logsIn: false, isDiagnosing: true, isLocal: true });
  const member: BackupSource = parent ?? memberSource(session!);
  const log = parent?.log ?? await console.log();
  let isLocationSettled = false;
  const source: BackupSource = {
    saveDatabase: (file) => member.saveDatabase(file),
    async status(waitMs) {
      const status = await member.status(waitMs);
      // The member may have created its data directory after this process started.
      isLocationSettled ||= await recordLocation(invocation, log);
      return status;
    },
  };
  const dataDirectory = flags.string("data-dir");
  if (parent === undefined) warnOfVariables(invocation, log);
  const keyFile = flags.string("backup-key-file");
  const onRetry = (error: string): void => log.warn("retrying a request to the object store", { error });
  const archiver = new Archiver({
    disk: systemDisk,
    clock: systemClock,
    crypto: systemCrypto,
    compression: systemCompression,
    entropy: systemEntropy,
    recordedIncarnation: (cluster) => recordedIncarnation(dataDirectory, cluster),
    rangesOf: (member) => rangesOf(dataDirectory, member),
    log,
    source,
    objects: await withKeys(openObjects(flags.string("to"), console.environment, onRetry), keyFile),
    // A pipe can be read only once.
    readKeys: attempt(() => statSync(keyFile).isFile()) ? () => readBackupKeys(keyFile) : undefined,
    walDirectory: flags.string("wal-dir") || join(dataDirectory, "member", "wal"),
    databasePath: join(dataDirectory, "member", "snap", "db"),
    workDirectory: workDirectoryOf(flags),
    intervalMs: flags.duration("backup-interval"),
    baseIntervalMs: flags.duration("backup-base-interval"),
    baseLogSize: BACKUP_BASE_LOG_SIZE,
    retentionMs: flags.duration("backup-retention"),
    isRetentionSet: flags.isSet("backup-retention"),
    retentionGraceMs: SHORT_RETENTION_GRACE_MS,
    holdSize: Number(flags.integer("backup-hold-bytes")),
  });
  const address = backupUrl(flags.string("to"), badArguments);
  const directoryId = parent && address.startsWith("file:") ? new DirectoryId(address) : undefined;
  // Only the member on the same machine is sensitive to latency. Not every system has process priorities.
  attempt(() => setPriority(constants.priority.PRIORITY_BELOW_NORMAL));
  const release = console.onInterrupt(() => stop.abort());
  try {
    isLocationSettled = await recordLocation(invocation, log);
    log.info("backing up", { "data-dir": dataDirectory, "archive": flags.string("to") });
    const problem = await keepBackup({
      archiver,
      log,
      stop: stop.signal,
      lingerMs: parent === undefined ? LINGER_MS : 0,
      onProgress: (failureCount, isFailing) =>
        parent?.tell({ ...archiver.statistics, directoryId: directoryId?.poll() }, failureCount, isFailing),
    });
    if (problem === undefined) log.info("stopped the backup", { "last-entry": archiver.storedIndex });
    else log.error("stopped the backup; the last writes may be missing in it", { "error": problem });
    return problem === undefined ? ExitCode.SUCCESS : ExitCode.ERROR;
  } finally {
    release();
    session?.caller.close();
  }
}

/**
 * Records the backup for `recover`, which would otherwise drop writes that the backup holds. Returns false if the data
 * directory does not exist yet. Throws a CommandError if it cannot be written.
 */
async function recordLocation({ flags }: Invocation, log: Logger): Promise<boolean> {
  const address = backupUrl(flags.string("to"), badArguments);
  const dataDirectory = flags.string("data-dir");
  // A mistyped --data-dir must not be created.
  if (!await systemDisk.stat(dataDirectory).catch(() => undefined)) return false;
  try {
    await rememberBackup(dataDirectory, { address, keyFile: flags.string("backup-key-file") });
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    const problem = "cannot record the backup in the data directory, so `recover` needs --archive";
    // A member's own archiver can write there unless the disk fails, and then the backup matters most.
    if (!flags.boolean("skip-record") && !flags.boolean("for-parent")) {
      throw failed(
        `${problem}: ${error.message}\n` +
          `Make ${join(dataDirectory, BACKUP_DIRECTORY_NAME)} writable. Or pass --skip-record, and always run ` +
          "`keelson recover` with --archive, since it would drop the writes that only the backup holds.",
      );
    }
    log.warn(problem, { error: error.message });
  }
  return true;
}

/** A backup that was begun without its key cannot be encrypted later. */
function refuseDroppedKey({ flags, console }: Invocation): void {
  if (flags.string("backup-key-file") !== "") return;
  const variable = variableNames("backup-key-file").find((name) => name in console.environment) ??
    misspelledVariable("backup-key-file", console.environment);
  const problem = flags.isSet("backup-key-file")
    ? "--backup-key-file is empty"
    : variable && `backup run ignores ${variable}`;
  if (problem === undefined) return;
  throw badArguments(`${problem}, so the backup would not be encrypted: pass --backup-key-file FILE, or remove it`);
}

/** Warns of a member's variables for the backup. Released versions ignore them, so reading one could stop a backup. */
function warnOfVariables({ flags, console }: Invocation, log: Logger): void {
  for (const name of [...DURATION_FLAGS, "backup-hold-bytes"]) {
    for (const variable of variableNames(name)) {
      if (!console.environment[variable] || flags.isSet(name)) continue;
      log.warn(`backup run ignores ${variable}`, { remedy: `pass --${name}, or unset the variable` });
    }
  }
}
