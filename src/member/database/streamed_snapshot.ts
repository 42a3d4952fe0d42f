/**
 * A snapshot for which the disk has no space: the bytes of a rewritten database, produced while they are read.
 *
 * A file begins with its meta pages, whose content is known only after all other pages are written. So the state is
 * serialized twice without being stored: once to compute the meta pages, and once for the reader. That takes twice the
 * time of a rewrite, and a few megabytes of memory.
 */

import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { type File, WriteGivenUp } from "../../io/disk.ts";
import type { Store } from "../../state/mvcc/mod.ts";
import { BoltWriter } from "../../storage/bolt/mod.ts";
import type { WritePace } from "../../storage/database.ts";
import { KeyBucket, otherBuckets } from "./buckets.ts";
import type { Capture } from "./checkpoint/file.ts";
import { LeaseRows } from "./lease_rows.ts";
import type { SnapshotBytes } from "./opened_snapshot.ts";

/**
 * Returns a snapshot of `state` that can be read once, from start to end. Closing it releases `pin`, which protects the
 * state's revisions from compaction. If `pace.check` throws to abort the work, this rejects with that error.
 */
export async function streamSnapshot(
  store: Store,
  { state, pin }: Capture,
  pace: WritePace,
  onClosed: () => void,
): Promise<SnapshotBytes> {
  // A reader that stalls must not hold back compactions.
  pin.mayLapse = true;
  let isClosed = false;
  const leases = new LeaseRows(state.leases);
  const keys = KeyBucket.whole(store, state);
  const turn = async (): Promise<void> => {
    await pace.turn();
    pace.check();
    if (isClosed) throw new WriteGivenUp("the snapshot is closed");
    pin.useCount++;
  };
  const begin = async (onWrite: (bytes: Uint8Array) => void): Promise<BoltWriter> => {
    const write = async (bytes: Uint8Array): Promise<void> => onWrite(bytes);
    const sink = { path: "snapshot", write, writeDurable: write, syncData: async () => {} } as unknown as File;
    const writer = BoltWriter.create(sink, [keys, ...otherBuckets(state, leases, state.compactRevision)]);
    do await turn(); while (!writer.plan());
    return writer;
  };
  const step = async (writer: BoltWriter): Promise<boolean> => {
    await turn();
    const loading = writer.prepare();
    return loading === undefined ? await writer.step() : loading.then(() => false);
  };
  const close = async (): Promise<void> => {
    isClosed = true;
    keys.release();
    pin.release();
    onClosed();
  };
  try {
    while (!leases.prepare(JOB_STEP_BUDGET)) await turn();
    const first = await begin(() => {});
    while (!await step(first));
    keys.release();
    const { size, pageSize } = first.written;
    const pieces: Uint8Array[] = [new Uint8Array(2 * pageSize)];
    await first.written.snapshot().read(pieces[0], 0);
    const writer = await begin((bytes) => pieces.push(bytes.slice()));
    let offset = 0;
    const read = async (target: Uint8Array, position: number): Promise<number> => {
      if (position < size && position !== offset) throw new Error("this snapshot can only be read once, in order");
      const count = Math.max(0, Math.min(target.length, size - position));
      while (offset < position + count) {
        while (pieces.length === 0) await step(writer);
        const part = pieces[0].subarray(0, position + count - offset);
        target.set(part, offset - position);
        offset += part.length;
        if (part.length === pieces[0].length) pieces.shift();
        else pieces[0] = pieces[0].subarray(part.length);
      }
      return count;
    };
    return { size, read, close };
  } catch (error) {
    await close();
    throw error;
  }
}
