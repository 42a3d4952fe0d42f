/** What the system's disk does for large files: reads past the page cache, and freeing in steps. */
import { afterAll, expect, test } from "bun:test";
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  linkSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { readDirect } from "../../../src/io/system/direct_read.ts";
import { FREE_STEP_SIZE } from "../../../src/io/system/gradual_free.ts";
import { systemDisk } from "../../../src/io/system/mod.ts";
import { removeUnfinished } from "../../../src/storage/free_space.ts";

// The temporary directory may be in memory.
const root = mkdtempSync(join(import.meta.dirname, "../../../node_modules/.large-files-"));
afterAll(() => rmSync(root, { recursive: true }));

const SIZE = 8 * FREE_STEP_SIZE;
const LEASES = "/proc/sys/fs/leases-enable";
const hasLeases = existsSync(LEASES) && readFileSync(LEASES, "utf8").trim() === "1";

function hasDirectReads(): boolean {
  try {
    closeSync(openSync(join(root, "probe"), constants.O_CREAT | constants.O_DIRECT));
    return process.platform === "linux";
  } catch {
    return false;
  }
}

async function createSparse(name: string) {
  const path = join(root, name);
  const file = await systemDisk.open(path, { write: true, create: true });
  await file.truncate(SIZE);
  return { path, file };
}

/** The sizes of this process's open files that have no name, without opening them. */
function namelessSizes(): number[] {
  const stats = readdirSync("/proc/self/fd").map((fd) => statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false }));
  return stats.flatMap((stat) =>
    stat?.isFile() && stat.nlink === 0 && stat.dev === statSync(root).dev ? [stat.size] : []
  );
}

test("a direct read returns what was written, also of a file without a name", async () => {
  const { path, file } = await createSparse("direct");
  await file.write(Uint8Array.of(1, 2, 3), 8192);
  const fd = openSync(path, "r");
  rmSync(path);
  const target = new Uint8Array(5000);
  expect([await readDirect(fd, target, 4096), ...target.subarray(4095, 4100)]).toEqual(
    hasDirectReads() ? [5000, 0, 1, 2, 3, 0] : [undefined, 0, 0, 0, 0, 0],
  );
  closeSync(fd);
  await file.close();
});

test("a discarded file shrinks in steps, where the system can tell that it has no other reader", async () => {
  const { path, file } = await createSparse("alone");
  rmSync(path);
  const sizes = new Set<number>();
  const samples = setInterval(() => namelessSizes().forEach((size) => sizes.add(size)), 2);
  await file.discard!().finally(() => clearInterval(samples));
  expect([sizes.has(SIZE / 2), sizes.has(FREE_STEP_SIZE)]).toEqual([hasLeases, hasLeases]);
});

test("a discarded file stays whole while it has another reader or another name", async () => {
  const read = await createSparse("read");
  const fd = openSync(read.path, "r");
  rmSync(read.path);
  await read.file.discard!();
  expect(fstatSync(fd).size).toBe(SIZE);
  closeSync(fd);

  const linked = await createSparse("linked");
  linkSync(linked.path, `${linked.path}.kept`);
  rmSync(linked.path);
  await linked.file.discard!();
  expect(statSync(`${linked.path}.kept`).size).toBe(SIZE);
});

test("a start does not wait until an unfinished file is freed", async () => {
  const { path, file } = await createSparse("unfinished");
  await file.close();
  await removeUnfinished(systemDisk, path);
  expect([existsSync(path), namelessSizes().includes(SIZE)]).toEqual([false, true]);
  while (namelessSizes().length > 0) await Bun.sleep(10);
});
