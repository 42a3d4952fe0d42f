/** Reads a backup for a member. As with the archiver, a child process talks to the object store. */

import { execFile } from "node:child_process";
import * as v from "valibot";
import { attempt } from "../../base/errors/attempt.ts";
import type { ArchivedTimeline, BackupState } from "../../cluster/autopilot/mod.ts";
import { type FailoverLog, type Incarnation, isFailoverLog, isIncarnation } from "../../cluster/membership/mod.ts";
import { ownCommand, systemClock as clock } from "../../io/system/mod.ts";

/** The timeout for listing the backup's timelines. */
const LOOK_MS_MAX = 60_000;

const Count = v.pipe(v.number(), v.integer(), v.minValue(0));
/** The output of `backup list --for-parent`. */
const TimelinesSchema = v.object({
  timelines: v.array(v.object({
    role: v.picklist(["owner", "replaced", "awaited", "rival", "other"]),
    history: v.custom<Incarnation>(isIncarnation),
    log: v.custom<FailoverLog>(isFailoverLog),
    revision: Count,
    members: v.array(v.object({ id: v.string() })),
  })),
});

export class BackupLookout {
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
    const { output, problem } = await runBackupCommand(["list", "--for-parent", ...this.flags], LOOK_MS_MAX, signal);
    if (signal.aborted) return;
    // Abort concurrent reads, so that one which fails later does not erase this result.
    if (problem === undefined) this.forget();
    this.#look = undefined;
    this.#lookedMs = clock.monotonicMs();
    this.#timelines = problem === undefined ? parseTimelines(output) : undefined;
    this.#problem = problem;
  }
}

function parseTimelines(text: string): ArchivedTimeline[] | undefined {
  return attempt(() => v.parse(TimelinesSchema, JSON.parse(text)).timelines);
}

/** Runs `keelson backup ...`. A `timeout` of 0 is none. */
export function runBackupCommand(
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
