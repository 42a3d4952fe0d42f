/** Lists and restores backups for the autopilot. As with the archiver, a child process talks to the object store. */

import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import {
  type ArchivedTimeline,
  type BackupState,
  chooseTimeline,
  type Decision,
  type Plan,
  type Report,
  wait,
} from "../../cluster/autopilot/mod.ts";
import type { AutopilotSettings, Config } from "../../config/mod.ts";
import { ownCommand, systemClock as clock, systemDisk as disk } from "../../io/system/mod.ts";
import type { Logger } from "../../io/log.ts";
import { cleanPath } from "../../io/path.ts";
import { syncParent } from "../../storage/path.ts";
import { parseTimelines } from "./formats.ts";

/** The timeout for listing the backup's timelines. */
const LOOK_MS_MAX = 60_000;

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

class BackupLookout {
  /** The backup's URL, or "" if none is configured. */
  readonly address: string;
  /** The flags with which `keelson backup` reads this backup. */
  readonly flags: readonly string[];
  #problem: string | undefined;
  /** Undefined if the backup has not been read yet, or the last read has failed. */
  #timelines: ArchivedTimeline[] | undefined;
  #look: Promise<void> | undefined;
  /** Aborts the reads in progress. */
  #controller = new AbortController();
  #lookedMs = -Infinity;

  constructor(address: string, keyFile: string) {
    this.address = address;
    this.flags = ["--from", address, ...keyFile === "" ? [] : ["--backup-key-file", keyFile]];
  }

  /** "empty", which allows founding a new cluster, requires a successful listing. A failed one gives "unknown". */
  get state(): BackupState {
    if (this.address === "") return "none";
    return this.#timelines === undefined ? "unknown" : this.#timelines.length > 0 ? "present" : "empty";
  }

  get archived(): readonly ArchivedTimeline[] {
    return this.#timelines ?? [];
  }

  /** Why the last read has failed. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Starts a read in the background unless the last one ended within `intervalMs`. Resolves when none is running. */
  refresh(intervalMs: number): Promise<void> {
    if (this.address !== "" && this.#look === undefined && clock.monotonicMs() - this.#lookedMs >= intervalMs) {
      this.#look = this.#read();
    }
    return this.#look ?? Promise.resolve();
  }

  /**
   * Starts another read unless the backup has been read. A read in progress may hang because the network was down, so
   * it is not awaited. It may also be nearly done, so it is not aborted.
   */
  async retry(): Promise<void> {
    if (this.state === "unknown") await (this.#look = this.#read());
  }

  /** Aborts reads and discards the result, which goes out of date once a cluster writes to the backup. */
  forget(): void {
    this.#controller.abort();
    this.#controller = new AbortController();
    this.#look = this.#problem = this.#timelines = undefined;
    this.#lookedMs = -Infinity;
  }

  async #read(): Promise<void> {
    const { signal } = this.#controller;
    const { output, problem } = await run(["list", "--for-parent", ...this.flags], LOOK_MS_MAX, signal);
    if (signal.aborted) return;
    // Abort concurrent reads, so that one which fails later does not erase this result.
    if (problem === undefined) this.forget();
    this.#look = undefined;
    this.#lookedMs = clock.monotonicMs();
    this.#timelines = problem === undefined ? parseTimelines(output) : undefined;
    this.#problem = problem;
  }
}

/**
 * Restores the newest state of the founders' backup as a cluster of one, and logs the command's summary. The WAL
 * moves into place last: until then a restart finds no member, and restores again. Returns false, and restores nothing,
 * if the backup no longer shows which cluster to continue. Otherwise a failure rejects with an Error that says why.
 */
export async function restoreBackup(
  config: Config,
  { token, founders }: Plan,
  source: BackupLookout,
  log: Logger,
): Promise<boolean> {
  const [own] = founders;
  const failure = (why: string): Error => new Error(`cannot restore ${source.address}: ${why}`);
  if (source.state !== "present") throw failure(source.problem ?? "it holds no backup");
  const isAmbiguous = (): boolean =>
    source.state === "present" &&
    Array.isArray(chooseTimeline(source.archived, founders.map(({ peerUrl }) => peerUrl)));
  if (isAmbiguous()) return false;
  const { dataDir, walDir, isWalDirDedicated } = config;
  // Use a unique directory, because the restore process of a killed member may still be writing to an earlier one.
  const staging = `${dataDir}/restoring/${randomUUID()}`;
  const stagedWal = isWalDirDedicated ? `${cleanPath(walDir)}.restoring` : undefined;
  await disk.removeDirectory(`${dataDir}/restoring`);
  if (stagedWal !== undefined) await disk.removeDirectory(stagedWal);
  await disk.makeDirectory(staging);
  // A copy of another cluster may end early. This cluster's own backup must be whole, since its clients saw the rest.
  const isOwn = source.address === config.backup?.address;
  const target = config.restoreToLastReadable ? ["--to-last-readable"] : isOwn ? ["--require-whole"] : [];
  const { output, problem } = await run([
    // `--timeline` is omitted, because it would count as an operator's choice and turn off the command's guards.
    ...["restore", "--for-parent", ...source.flags, ...target, "--data-dir", `${staging}/data`, "--work-dir", staging],
    ...["--name", own.name, "--initial-cluster", `${own.name}=${own.peerUrl}`, "--initial-cluster-token", token],
    ...["--initial-advertise-peer-urls", own.peerUrl, ...stagedWal === undefined ? [] : ["--wal-dir", stagedWal]],
  ], 0);
  if (problem !== undefined) {
    // The command lists the backup itself, and a copy of the cluster may have written to it since the last listing.
    await source.refresh(0);
    if (isAmbiguous()) return false;
    throw failure(
      `${problem}\nA member's flag for --to-last-readable is --restore-to-last-readable. To restore by hand, first ` +
        "stop all members and move their data directories away.",
    );
  }
  for (const name of ["backup", "member"]) {
    if (await disk.stat(`${staging}/data/${name}`) === undefined) continue;
    const target = `${dataDir}/${name}`;
    if (await disk.stat(target) !== undefined) await disk.rename(target, `${dataDir}/removed-${name}-${randomUUID()}`);
    await disk.rename(`${staging}/data/${name}`, target);
    await disk.syncDirectory(dataDir);
  }
  if (stagedWal !== undefined) {
    await disk.rename(stagedWal, walDir);
    await syncParent(disk, cleanPath(walDir));
  }
  await disk.removeDirectory(`${dataDir}/restoring`);
  const { result, caveats } = JSON.parse(output) as { result: string; caveats: string[] };
  log.info("restored the backup", { result }, "notable");
  for (const caveat of caveats) log.warn("the restored backup is incomplete", { reason: caveat });
  return true;
}

/** Runs `keelson backup ...`. A `timeout` of 0 is none. */
function run(
  args: readonly string[],
  timeout: number,
  signal?: AbortSignal,
): Promise<{ output: string; problem?: string }> {
  const [program, ...own] = ownCommand();
  return new Promise((resolve) => {
    execFile(program, [...own, "backup", ...args], { timeout, signal }, (error, output, errors) => {
      const problem = error?.signal === "SIGKILL"
        ? "the command was killed; if it ran out of memory, raise the memory limit"
        : errors.trim().replace(/^Error: /, "").replaceAll("\n", "; ") || "no response";
      resolve(error === null ? { output } : { output, problem });
    });
  });
}
