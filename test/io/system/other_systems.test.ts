/** File locks where they are unlike those of a local disk. */
import { expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { diskWith } from "../../../src/io/system/disk.ts";
import { type Libc, loadLibc } from "../../../src/io/system/libc.ts";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

const { EACCES } = constants.errno;

test("without the system's library a server says that it cannot lock", async () => {
  const file = await diskWith(undefined).open(import.meta.path);
  expect(file.tryLock()).rejects.toThrow("this runtime has no file locks on this system");
  await file.close();
});

testWith(
  [LINUX],
  "on SMB, where both kinds of lock collide, one lock beyond the data excludes Keelson and etcd",
  async () => {
    // This model follows flock(2), section "CIFS details". Every lock here reaches to the end of the file.
    let holder: { fd: number; kind: string; start: bigint } | undefined;
    const take = (fd: number, kind: string, start: bigint): number => {
      holder ??= { fd, kind, start };
      return holder.fd === fd && holder.kind === kind ? 0 : EACCES;
    };
    const libc: Libc = {
      ...(await loadLibc())!,
      flock: (fd, action) => action === "lock" ? take(fd, "flock", 0n) : (holder = undefined, 0),
      lockDescription: (fd, start) => take(fd, "description", start),
    };
    const directory = mkdtempSync(join(tmpdir(), "keelson-smb-"));
    const path = join(directory, "file");
    const descriptorCount = () =>
      readdirSync("/proc/self/fd").filter((fd) => {
        try {
          return readlinkSync(`/proc/self/fd/${fd}`) === path;
        } catch {
          return false;
        }
      }).length;
    try {
      const file = await diskWith(libc).open(path, { write: true, create: true });
      expect(await file.tryLock()).toBe(true);
      expect(holder!.start).toBeGreaterThan(2 ** 53);
      expect(descriptorCount()).toBe(1);
      await file.writeDurable(Uint8Array.of(65), 0);
      expect(readFileSync(path, "utf8")).toBe("A");
      const second = await diskWith(libc).open(path, { write: true });
      expect(await second.tryLock()).toBe(false);
      await Promise.all([file.close(), second.close()]);
    } finally {
      rmSync(directory, { recursive: true });
    }
  },
);

testWith([LINUX], "on a local disk, an OFD lock of another process is not taken for a collision", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-lock-"));
  const path = join(directory, "file");
  const libc = (await loadLibc())!;
  // This disk locks a file as etcd locks its WAL, without flock.
  const asEtcd = diskWith({ ...libc, flock: () => 0 });
  try {
    const files = [
      await asEtcd.open(path, { write: true, create: true }),
      await diskWith(libc).open(path, { write: true }),
    ];
    expect([await files[0].tryLock(), await files[1].tryLock()]).toEqual([true, false]);
    await Promise.all(files.map((file) => file.close()));
  } finally {
    rmSync(directory, { recursive: true });
  }
});
