/** The disk for `--unsafe-no-fsync`, which writes as usual but skips every fsync. */

import type { Disk, File } from "../io/disk.ts";
import { forwardedDisk, forwardedFile } from "../io/disk_forward.ts";

export function withoutSync(disk: Disk): Disk {
  return {
    ...forwardedDisk(disk),
    open: async (path, options) => fileWithoutSync(await disk.open(path, options)),
    syncDirectory: () => Promise.resolve(),
  };
}

function fileWithoutSync(file: File): File {
  return {
    ...forwardedFile(file),
    syncData: () => Promise.resolve(),
    writeDurable: (data, position) => file.write(data, position),
  };
}
