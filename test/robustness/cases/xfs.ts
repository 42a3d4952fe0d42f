import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { reserveOf } from "../../../src/storage/free_space.ts";
import { until } from "../../harness/until.ts";
import { bytes, Client } from "../../processes/client.ts";
import { fromDebian, PROJECT_DIRECTORY, ROOT_USER } from "../../runner/mod.ts";
import { type Case, check, type Context, megabytes } from "../context.ts";
import { SmallDisk } from "../small_disk.ts";

const MKFS = fromDebian("xfsprogs", "mkfs.xfs");
const VALUE_SIZE = 1e6;
const VALUE_COUNT = 300;
const DISK_SIZE = 1.3e9;

export const xfs: Case = {
  name: "xfs",
  about: "on XFS, which allocates beyond the end of a growing file, the database takes its size and a copy fits",
  release: "installs xfsprogs, and writes 1 GB",
  needs: [ROOT_USER, MKFS],
  async run(context) {
    const disk = await SmallDisk.mount(context, "disk", DISK_SIZE, MKFS.path);
    const server = context.server({ dataDirectory: `${disk.path}/data`, wrapper: disk.wrapper });
    await server.start();
    const client = await Client.open(server.port);
    const value = new Uint8Array(VALUE_SIZE);
    context.onEnd(() => client.close());
    for (let i = 0; i < VALUE_COUNT; i++) await client.call(KV.method.put, { key: bytes(`key${i}`), value });
    const stat = () => disk.run(["stat", "--format=%s %b %B", `${disk.path}/data/member/snap/db`]);
    const size = await until(async () => {
      const [size, blockCount, blockSize] = (await stat()).split(" ").map(Number);
      return size > VALUE_COUNT * VALUE_SIZE && blockCount * blockSize < 1.01 * size && size;
    }, "a database that has all values, and takes no more than its size");
    await disk.fillUp(Math.round(1.1 * size));
    await client.call(Maintenance.method.defragment, {});
    await server.stop("SIGTERM");
    await disk.makeRoom();
    const baseSize = await largestBase(context, disk);
    check(baseSize > size / 2 && baseSize < 1.05 * size, `a backup's base takes ${baseSize} bytes for ${size}`);
    await disk.fillUp(Math.round(1.1 * size + reserveOf({ totalSize: DISK_SIZE })));
    await receiveCopy(disk);
    return `${megabytes(size)} rewritten and received with a tenth to spare`;
  },
};

/** The most that the local copy takes while a member stores its first base. */
async function largestBase(context: Context, disk: SmallDisk): Promise<number> {
  const store = join(context.directory, "store");
  mkdirSync(store);
  const flags = [`--backup-to=file://${store}`];
  const server = context.server({ dataDirectory: `${disk.path}/data`, wrapper: disk.wrapper, flags });
  await server.start();
  const script = `f=${disk.path}/data/backup/base.db; until [ -e $f ]; do sleep 0.01; done
    while stat --format=%b $f 2>/dev/null; do sleep 0.01; done`;
  const blockCounts = (await disk.run(["timeout", "120", "sh", "-c", script])).split("\n").map(Number);
  await server.stop("SIGTERM");
  return 512 * Math.max(...blockCounts);
}

/** Takes in the database as a follower takes in a snapshot. */
async function receiveCopy(disk: SmallDisk): Promise<void> {
  const script = `import { systemDisk } from "${PROJECT_DIRECTORY}/src/io/system/disk.ts";
    import { writeReceived } from "${PROJECT_DIRECTORY}/src/storage/received_file.ts";
    const file = await systemDisk.open("${disk.path}/received", { write: true, create: true });
    await writeReceived(systemDisk, file, Bun.file("${disk.path}/data/member/snap/db").stream());`;
  await disk.run([process.execPath, "-e", script]);
}
