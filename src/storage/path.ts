/** Helpers for directories that exist before the member starts. */

import { type Disk, DiskError } from "../io/disk.ts";
import { parentOf } from "../io/path.ts";

/** The directory that a newly formatted volume comes with. A directory that holds nothing else counts as empty. */
export const LOST_AND_FOUND = "lost+found";

/** Makes the name of an existing directory durable, in case an interrupted start has created it. */
export async function syncParent(disk: Disk, path: string): Promise<void> {
  try {
    await disk.syncDirectory(parentOf(path));
  } catch (error) {
    // An unreadable parent needs no sync, since an earlier start cannot have created anything in it.
    if (!(error instanceof DiskError && error.code === "EACCES")) throw error;
  }
}
