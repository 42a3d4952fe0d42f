/** Ways to write the database ahead of the WAL. `tsc` checks that none of them compiles; nothing runs this file. */

import type { Capture, CheckpointFile } from "../../../src/member/database/checkpoint/file.ts";
import type { RewriteLinks } from "../../../src/member/database/checkpoint/writer.ts";
import type { Checkpointer } from "../../../src/member/database/mod.ts";
import type { Driver, Durable } from "../../../src/replication/mod.ts";
import type { WritePace } from "../../../src/storage/database.ts";

export function catchUpWithoutWaiting(capture: Capture): RewriteLinks["catchUp"] {
  // @ts-expect-error: a capture is not durable.
  return () => Promise.resolve(capture);
}

export async function stopWithIncompleteWal(driver: Driver, checkpointer: Checkpointer): Promise<void> {
  // @ts-expect-error: the WAL may lack applied entries.
  await checkpointer.saveLast(await driver.writeApplied(), 0);
}

export async function forge(file: CheckpointFile, old: Durable<Capture>, value: Capture, pace: WritePace) {
  // @ts-expect-error: only the writer issues a Durable.
  await file.append({ value }, pace);
  // @ts-expect-error: a Durable covers no other state.
  await file.append({ ...old, value }, pace);
}
