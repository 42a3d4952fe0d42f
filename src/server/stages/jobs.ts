/** Runs the jobs on a stage's thread. */

import { DiskError } from "../../io/disk.ts";
import { CHECKSUM_JOB, NO_FILE, type StageJob } from "../../io/stages/mod.ts";
import { borrowFile } from "../../io/system/mod.ts";
import { BOLT_PAGES_JOB } from "../../storage/bolt/mod.ts";
import { WAL_APPEND_JOB } from "../../storage/wal/mod.ts";
import { sentError } from "./errors.ts";
import type { JobOrder, JobReport } from "./messages.ts";

const JOBS: readonly StageJob<never, unknown>[] = [WAL_APPEND_JOB, BOLT_PAGES_JOB, CHECKSUM_JOB];

const memories = new Map<number, Uint8Array>();

/** Rejects only if the job has a bug. */
export async function runJob({ id, name, input, memoryId, buffer, file: loan }: JobOrder): Promise<JobReport> {
  if (buffer !== undefined) memories.set(memoryId, new Uint8Array(buffer));
  const job = JOBS.find((job) => job.name === name)!;
  const file = loan && borrowFile(loan);
  try {
    const output = await job.run(input as never, { bytes: memories.get(memoryId)!, file: file ?? NO_FILE });
    return { kind: "job done", id, output, error: undefined, isFileDirty: file?.isDirty ?? false };
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    return { kind: "job done", id, output: undefined, error: sentError(error), isFileDirty: true };
  }
}
