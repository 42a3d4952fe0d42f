/** The backup of a member whose disk is empty. As with the archiver, a process of its own talks to the object store. */

import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import type { BackupState, Plan } from "../../cluster/autopilot/mod.ts";
import type { BackupSettings, Config } from "../../config/mod.ts";
import { ownCommand, systemDisk as disk } from "../../io/system/mod.ts";
import { parseObject } from "../../member/mod.ts";
import { cleanPath, syncParent } from "../../storage/path.ts";

/** How long a look at the backup may take, and how long its result counts. */
const LOOK_MS_MAX = 60_000;
const LOOK_INTERVAL_MS = 10_000;

export class BackupLookout {
  readonly #settings: BackupSettings | undefined;
  #problem: string | undefined;
  #state: BackupState;
  #look: AbortController | undefined;
  #dueMs = 0;

  constructor(settings: BackupSettings | undefined) {
    this.#settings = settings;
    this.#state = settings === undefined ? "none" : "unknown";
  }

  get state(): BackupState {
    return this.#state;
  }

  /** Why the last look has failed. */
  get problem(): string | undefined {
    return this.#state === "unknown" ? this.#problem : undefined;
  }

  /** Starts a look in the background, if one is due. */
  refresh(): void {
    if (this.#settings === undefined || this.#look !== undefined || performance.now() < this.#dueMs) return;
    const look = this.#look = new AbortController();
    void run(["list", "--for-parent", ...sourceOf(this.#settings)], LOOK_MS_MAX, look.signal).then(
      ({ output, problem }) => {
        if (look.signal.aborted) return;
        this.#look = undefined;
        this.#dueMs = performance.now() + LOOK_INTERVAL_MS;
        this.#state = problem === undefined ? stateOf(output) : "unknown";
        this.#problem = problem?.replace(/^Error: /, "");
      },
    );
  }

  /** A cluster runs, and may be writing to the backup. */
  forget(): void {
    if (this.#settings === undefined) return;
    this.#look?.abort();
    this.#look = this.#problem = undefined;
    this.#dueMs = 0;
    this.#state = "unknown";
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
    ...["restore", ...sourceOf(config.backup!), "--data-dir", `${staging}/data`, "--work-dir", staging],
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

/** Reads the result of `backup list --for-parent`. Only an explicit empty list lets a new cluster be founded. */
function stateOf(output: string): BackupState {
  const clusters = parseObject(output)?.clusters;
  if (!Array.isArray(clusters)) return "unknown";
  return clusters.length > 0 ? "present" : "empty";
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
