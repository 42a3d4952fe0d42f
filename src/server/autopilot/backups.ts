/** Lists and restores backups for the autopilot. */

import { randomUUID } from "node:crypto";
import { type Decision, type Plan, type Report, timelineToRestore, wait } from "../../cluster/autopilot/mod.ts";
import type { AutopilotSettings, Config } from "../../config/mod.ts";
import { systemDisk as disk } from "../../io/system/mod.ts";
import type { Logger } from "../../io/log.ts";
import { cleanPath } from "../../io/path.ts";
import { syncParent } from "../../storage/path.ts";
import { BackupLookout, runBackupCommand } from "../backup/mod.ts";

/** The member's own backup (`--backup-to`), and the one that it only reads (`--restore-from`). */
export class Backups {
  own: BackupLookout;
  readonly #foreign: BackupLookout;
  readonly #restoresIfEmpty: boolean;

  constructor({ backup, backupKeyFile }: Config, { restoreFrom, restoresIfEmpty }: AutopilotSettings) {
    this.own = new BackupLookout(backup?.address ?? "", backupKeyFile);
    this.#foreign = new BackupLookout(restoreFrom, backupKeyFile);
    this.#restoresIfEmpty = restoresIfEmpty;
  }

  /**
   * The backup that empty members would restore. A cluster that has a backup of its own never starts from another
   * again.
   */
  get source(): BackupLookout {
    const hasNone = this.own.state === "none" || this.own.state === "empty";
    return hasNone && this.#foreign.state !== "none" ? this.#foreign : this.own;
  }

  get report(): Pick<Report, "backup" | "restoresIfEmpty"> {
    if (this.source === this.own) return { backup: this.own.state, restoresIfEmpty: this.#restoresIfEmpty };
    // An empty `--restore-from` counts as unknown, so that a mistyped URL does not found an empty cluster.
    return { backup: this.#foreign.state === "present" ? "present" : "unknown", restoresIfEmpty: true };
  }

  /** A "wait" decision that says why the backup in `source` cannot be used, or undefined if there is no problem. */
  get problem(): Decision | undefined {
    const { state, problem, address } = this.source;
    if (this.source !== this.own && state === "empty") return wait("BACKUP_MISSING", { backupUrl: address });
    return problem === undefined ? undefined : wait("BACKUP_UNREADABLE", { error: problem });
  }

  async refreshSource(intervalMs: number): Promise<void> {
    await this.own.refresh(intervalMs);
    await this.source.refresh(intervalMs);
  }

  forget(): void {
    this.own.forget();
    this.#foreign.forget();
  }

  /**
   * Ignores the member's own backup from here on, because an operator has let the member serve despite a data conflict.
   * The backup would otherwise stop the member again, until this member's archiver has written to it.
   */
  overrule(): void {
    this.own.forget();
    this.own = new BackupLookout("", "");
  }
}

/** The output of `backup restore --for-parent`. */
interface RestoreSummary {
  readonly result: string;
  readonly caveats: readonly string[];
  readonly isAuthEnabled: boolean;
}

/**
 * Restores the newest state of the founders' backup as a cluster of one, and logs the command's summary. The WAL
 * moves into place last: until then a restart finds no member, and restores again. Returns false, and restores nothing,
 * if the backup no longer shows which cluster to continue. Otherwise a failure rejects with an Error that says why.
 * `admitOpenData` is awaited before data without authentication moves into place, and refuses it by rejecting.
 */
export async function restoreBackup(
  config: Config,
  { token, founders }: Plan,
  source: BackupLookout,
  log: Logger,
  admitOpenData: () => Promise<void>,
): Promise<boolean> {
  const [own] = founders;
  const failure = (why: string): Error => new Error(`cannot restore ${source.address}: ${why}`);
  if (source.state !== "present") throw failure(source.problem ?? "it holds no backup");
  const isAmbiguous = (): boolean =>
    source.state === "present" &&
    timelineToRestore(source.archived) === undefined;
  if (isAmbiguous()) return false;
  const { dataDir, walDir, isWalDirDedicated } = config;
  // Use a unique directory, because the restore process of a killed member may still be writing to an earlier one.
  const staging = `${dataDir}/restoring/${randomUUID()}`;
  const stagedWal = isWalDirDedicated ? `${cleanPath(walDir)}.restoring` : undefined;
  await disk.removeDirectory(`${dataDir}/restoring`);
  if (stagedWal !== undefined) await disk.removeDirectory(stagedWal);
  await disk.makeDirectory(staging);
  const target = config.restoreToLastReadable ? ["--to-last-readable"] : [];
  const { output, problem } = await runBackupCommand([
    // `--timeline` is omitted, because it would count as an operator's choice and turn off the command's guards.
    ...["restore", "--for-parent", ...source.flags, ...target, "--data-dir", `${staging}/data`, "--work-dir", staging],
    ...["--name", own.name, "--initial-cluster", `${own.name}=${own.peerUrl}`, "--initial-cluster-token", token],
    ...["--initial-advertise-peer-urls", own.peerUrl, ...stagedWal === undefined ? [] : ["--wal-dir", stagedWal]],
  ], 0);
  if (problem !== undefined) {
    // The command lists the backup itself, and an archiver of an earlier release may have written to it since the last listing.
    await source.refresh(0);
    if (isAmbiguous()) return false;
    throw failure(
      `${problem}\nA member's flag for --to-last-readable is --restore-to-last-readable. To restore by hand, first ` +
        "stop all members and move their data directories away.",
    );
  }
  const { result, caveats, isAuthEnabled } = JSON.parse(output) as RestoreSummary;
  if (!isAuthEnabled) {
    await admitOpenData().catch(async (refusal) => {
      if (stagedWal !== undefined) await disk.removeDirectory(stagedWal);
      throw refusal;
    });
  }
  const member = `${dataDir}/member`;
  if (await disk.stat(member) !== undefined) await disk.rename(member, `${dataDir}/removed-member-${randomUUID()}`);
  await disk.rename(`${staging}/data/member`, member);
  await disk.syncDirectory(dataDir);
  if (stagedWal !== undefined) {
    await disk.rename(stagedWal, walDir);
    await syncParent(disk, cleanPath(walDir));
  }
  await disk.removeDirectory(`${dataDir}/restoring`);
  log.info("restored the backup", { result }, "notable");
  for (const caveat of caveats) log.warn("the restored backup is incomplete", { reason: caveat });
  return true;
}
