import { formatSize } from "../../base/text/size.ts";
import { type File, isDiskFull } from "../../io/disk.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { Message } from "../../cluster/raft/mod.ts";
import { BoltDatabase } from "../../storage/bolt/mod.ts";
import { NoSpace } from "../../storage/free_space.ts";
import type { SnapshotDirectory } from "../../storage/snapshot_directory.ts";
import { readMeta } from "../database/mod.ts";
import { type Common, ProgressLog } from "../common/mod.ts";
import { isRepair } from "./snapshot_context.ts";

/** Snapshots being received at once; another one is refused, and its sender tries again. */
const SNAPSHOT_RECEIVES_MAX = 2;

export interface SnapshotReceiverParts extends Pick<Common, "clock" | "log" | "statistics"> {
  readonly snapshots: SnapshotDirectory;
  /** Delivers the snapshot message, once its database is durable. */
  readonly receive: (message: Message) => void;
  /** Frees space for the sender's next attempt. Never rejects. */
  readonly makeSpace: () => Promise<void>;
  /** Called when the leader's snapshot at `index` lacks at least `missingSize` bytes of disk space. */
  readonly onNoSpace: (index: number, missingSize: number) => void;
}

/** Saves the database of an incoming snapshot, and only then passes the snapshot message to Raft. */
export class SnapshotReceiver {
  readonly #parts: SnapshotReceiverParts;
  #count = 0;

  constructor(parts: SnapshotReceiverParts) {
    this.#parts = parts;
  }

  /**
   * Receives the database of a peer's snapshot message, piece by piece, and saves it to disk. Rejects if the snapshot
   * is refused, ends early or does not fit on the disk.
   */
  async receive(message: Message, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    const { clock, log, snapshots, statistics, receive, makeSpace, onNoSpace } = this.#parts;
    const { snapshot, from } = message;
    if (snapshot === undefined || snapshot.index === 0) throw new Error("a snapshot without a position");
    if (this.#count >= SNAPSHOT_RECEIVES_MAX) {
      throw new Error("too many snapshots are being received at once");
    }
    this.#count++;
    const startMs = clock.monotonicMs();
    const fields = { "from": idText(from), "snapshot-index": snapshot.index };
    try {
      log.info("receiving database snapshot", fields, "notable");
      const progress = new ProgressLog(this.#parts, "still receiving database snapshot", fields);
      const size = await snapshots.receive(
        isRepair(message) ? "repair" : snapshot,
        pieces,
        (file) => check(file, snapshot.index),
        (size, totalSize) => progress.update(size, totalSize),
      );
      statistics.receivedSaveSeconds.observe((clock.monotonicMs() - startMs) / 1000);
      log.info("received and saved database snapshot", { ...fields, "bytes": size, "size": formatSize(size) });
    } catch (error) {
      log.warn("failed to save received database snapshot", {
        ...fields,
        "error": (error as Error).message,
        ...isDiskFull(error) && { "advice": "free space on the disk of the data directory; the sender retries" },
      });
      if (!isDiskFull(error)) throw error;
      if (!isRepair(message)) onNoSpace(snapshot.index, error instanceof NoSpace ? error.missingSize : 0);
      await makeSpace();
      throw error;
    } finally {
      this.#count--;
    }
    if (!isRepair(message)) receive(message);
  }
}

/** Throws unless the database's consistent index is the snapshot's index. */
async function check(file: File, index: number): Promise<void> {
  const meta = await readMeta(await BoltDatabase.open(file));
  if (meta.index === index) return;
  throw new Error(`the database received holds the state after entry ${meta.index}, not after entry ${index}`);
}
