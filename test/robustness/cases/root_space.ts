import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { onPath, PROJECT_DIRECTORY, ROOT_USER } from "../../runner/mod.ts";
import { type Case, check } from "../context.ts";

/** This allows for the extent tree of the file that fills the volume. */
const TOLERANCE_SIZE = 64 * 1024;
const MEASURE = `import { systemDisk } from "${join(PROJECT_DIRECTORY, "src/io/system/disk.ts")}";
  process.stdout.write((await systemDisk.space("volume")).freeSize + "\\n");`;
/** Prints the free space as a member measures it, and then the size of a file that takes all there is. */
const SCRIPT = `truncate --size "$2" image; mkfs.ext4 -q -b 4096 image; mkdir -p volume; mount -o loop image volume
  "$0" -e "$1"; fallocate --length "$2" volume/all 2>/dev/null || stat --format '%b * %B' volume/all; rm image`;

export const rootSpace: Case = {
  name: "root_space",
  about: "the free space that root measures on ext4 is what it can allocate",
  needs: [ROOT_USER, onPath("unshare"), onPath("mkfs.ext4")],
  async run({ directory }) {
    // On a small volume the member errs on the safe side, by at most root's 5%.
    for (const [size, unusedSizeMax] of [["100M", 5 << 20], ["1G", 0]] as const) {
      const args = ["--mount", "sh", "-ec", SCRIPT, process.execPath, MEASURE, size];
      const { stdout } = await executeOrThrow("unshare", args, { directory });
      const [freeSize, blockCount, blockSize] = stdout.match(/\d+/g)!.map(Number);
      const unusedSize = blockCount * blockSize - freeSize;
      const isRight = unusedSize >= -TOLERANCE_SIZE && unusedSize <= unusedSizeMax + TOLERANCE_SIZE;
      check(isRight, `of ${size}, ${freeSize} bytes are free and ${blockCount * blockSize} fit`);
    }
    return "";
  },
};
