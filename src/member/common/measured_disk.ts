import type { Histogram } from "../../base/histogram.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk, File, OpenOptions } from "../../io/disk.ts";
import { forwardedDisk, forwardedFile } from "../../io/disk_forward.ts";
import type { Statistics } from "./statistics.ts";

/**
 * Wraps a disk to time the writes and syncs of the database and snapshot files. The WAL times itself. The wrapper
 * returns the disk's own promises, so that measuring delays nothing.
 */
export function measuredDisk(disk: Disk, clock: Clock, statistics: Statistics): Disk {
  const open = (path: string, options?: OpenOptions): Promise<File> => {
    const histograms = histogramsFor(path, statistics);
    const opened = disk.open(path, options);
    return histograms === undefined ? opened : opened.then((file) => measured(file, clock, histograms));
  };
  return { ...forwardedDisk(disk), open };
}

interface FileHistograms {
  readonly syncSeconds: Histogram;
  readonly writeSeconds?: Histogram;
}

/** Selects the histograms by the name that a file in the snapshot directory has while it is written. */
function histogramsFor(path: string, statistics: Statistics): FileHistograms | undefined {
  const name = path.slice(path.lastIndexOf("/") + 1);
  const isNew = name.startsWith("tmp-");
  if (isNew && name.endsWith(".snap")) return { syncSeconds: statistics.snapshotSyncSeconds };
  if (isNew && name.endsWith(".snap.db")) return { syncSeconds: statistics.receivedSyncSeconds };
  // A ".snap.db" file counts as the database too: a received database is opened under that name before it replaces
  // "db".
  if (name !== "db" && name !== "tmp-db" && !name.endsWith(".snap.db")) return undefined;
  return { syncSeconds: statistics.databaseSyncSeconds, writeSeconds: statistics.databaseWriteSeconds };
}

function measured(file: File, clock: Clock, { syncSeconds, writeSeconds }: FileHistograms): File {
  const time = <Result>(done: Promise<Result>, seconds: Histogram | undefined): Promise<Result> => {
    if (seconds === undefined) return done;
    const startMs = clock.monotonicMs();
    // Only successes are timed. The caller gets `done` itself, and handles a rejection.
    done.then(() => seconds.observe((clock.monotonicMs() - startMs) / 1000), () => {});
    return done;
  };
  return {
    ...forwardedFile(file),
    write: (data, position) => time(file.write(data, position), writeSeconds),
    syncData: () => time(file.syncData(), syncSeconds),
    writeDurable: (data, position) => time(file.writeDurable(data, position), syncSeconds),
    // A stage borrows these files only to write pages.
    lend: file.lend && ((use) => time(file.lend!(use), writeSeconds)),
  };
}
