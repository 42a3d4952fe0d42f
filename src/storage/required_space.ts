import { formatSize } from "../base/size.ts";
import { type Disk, DiskError } from "../io/disk.ts";

/**
 * Rejects with ENOSPC unless `size` bytes can be written to the file system of `path`, which exists. A tool asks first, so
 * that it does not fill a disk for minutes only to fail, and take a member on the same disk with it.
 */
export async function requireFreeSpace(disk: Disk, path: string, size: number): Promise<void> {
  const { freeSize, totalSize } = await disk.space(path);
  // Some network and FUSE file systems report no sizes.
  if (freeSize >= size || totalSize === 0) return;
  const detail = `no space left on device (${formatSize(size)} needed, ${formatSize(freeSize)} free)`;
  throw new DiskError("ENOSPC", "write", path, detail);
}
