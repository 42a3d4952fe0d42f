/** The backup, as evidence and as the source of a restore. As with the archiver, a process of its own talks to the object store. */

import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import type { ArchivedHistory, BackupState, Plan } from "../../cluster/autopilot/mod.ts";
import type { BackupSettings, Config } from "../../config/mod.ts";
import { ownCommand, systemClock as clock, systemDisk as disk } from "../../io/system/mod.ts";
import { cleanPath, syncParent } from "../../storage/path.ts";
import { parseTimelines } from "./formats.ts";

/** How long a look at the backup may take. */
const LOOK_MS_MAX = 60_000;

export class BackupLookout {
  readonly #settings: BackupSettings | undefined;
  #problem: string | undefined;
  /** Undefined: not read yet, or the last look has failed. */
  #timelines: ReturnType<typeof parseTimelines>;
  #look: { readonly controller: AbortController; readonly done: Promise<void> } | undefined;
  #lookedMs = -Infinity;

  constructor(settings: BackupSettings | undefined) {
    this.#settings = settings;
  }

  /** Only an explicit empty list lets a new cluster be founded. */
  get state(): BackupState {
    if (this.#settings === undefined) return "none";
    return this.#timelines === undefined ? "unknown" : this.#timelines.length > 0 ? "present" : "empty";
  }

  get archived(): ArchivedHistory[] {
    return (this.#timelines ?? []).map((timeline) => ({ ...timeline, ageMs: clock.wallMs() - timeline.beganMs }));
  }

  /** Why the last look has failed. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Starts a look in the background unless the last one ended within `intervalMs`. Resolves when none is running. */
  refresh(intervalMs: number): Promise<void> {
    if (
      this.#settings !== undefined && this.#look === undefined && clock.monotonicMs() - this.#lookedMs >= intervalMs
    ) {
      const controller = new AbortController();
      this.#look = { controller, done: this.#read(this.#settings, controller.signal) };
    }
    return this.#look?.done ?? Promise.resolve();
  }

  /** A cluster runs, and may be writing to the backup. */
  forget(): void {
    this.#look?.controller.abort();
    this.#look = this.#problem = this.#timelines = undefined;
    this.#lookedMs = -Infinity;
  }

  async #read(settings: BackupSettings, signal: AbortSignal): Promise<void> {
    const { output, problem } = await run(["list", "--for-parent", ...sourceOf(settings)], LOOK_MS_MAX, signal);
    if (signal.aborted) return;
    this.#look = undefined;
    this.#lookedMs = clock.monotonicMs();
    this.#timelines = problem === undefined ? parseTimelines(output) : undefined;
    this.#problem = problem?.replace(/^Error: /, "");
  }
}

/**
 * Restores the newest state as a cluster of one, and returns the command's summary. The WAL moves into place last: until
 * then a restart finds no member, and restores again. Rejects with an Error that says why it failed.
 */
export async function restoreBackup(config: Config, { token, founders: [own] }: Plan): Promise<string> {
  const { dataDir, walDir, isWalDirDedicated } = config;
  // A restore that outlives a killed member must not write into the next one's directory.
  const staging = `${dataDir}/restoring/${randomUUID()}`;
  const stagedWal = isWalDirDedicated ? `${cleanPath(walDir)}.restoring` : undefined;
  await disk.removeDirectory(`${dataDir}/restoring`);
  if (stagedWal !== undefined) await disk.removeDirectory(stagedWal);
  await disk.makeDirectory(staging);
  const { output, problem } = await run([
    ...["restore", "--for-parent", ...sourceOf(config.backup!), "--data-dir", `${staging}/data`, "--work-dir", staging],
    ...["--name", own.name, "--initial-cluster", `${own.name}=${own.peerUrl}`, "--initial-cluster-token", token],
    ...["--initial-advertise-peer-urls", own.peerUrl, ...stagedWal === undefined ? [] : ["--wal-dir", stagedWal]],
  ], 0);
  if (problem !== undefined) throw new Error(`--restore-if-empty failed: ${problem}`);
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
  return output.split("\n")[0].replace(` to ${staging}/data`, "");
}

function sourceOf({ address, args }: BackupSettings): string[] {
  const key = args.indexOf("--backup-key-file");
  return ["--from", address, ...key === -1 ? [] : args.slice(key, key + 2)];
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
      resolve(error === null ? { output } : { output, problem: errors.trim().replaceAll("\n", "; ") || "no response" });
    });
  });
}
