/** The adapter for Windows, over a disk that replaces no file, as FAT and Wine do when the file is open. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Disk, DiskError } from "../../../src/io/disk.ts";
import { forwardedDisk, forwardedFile } from "../../../src/io/disk_forward.ts";
import { diskWith } from "../../../src/io/system/disk.ts";
import { loadLibc } from "../../../src/io/system/libc.ts";
import { windowsDisk } from "../../../src/io/system/windows/disk.ts";
import { Database } from "../../../src/storage/database.ts";
import { writeAdvice } from "../../../src/storage/free_space.ts";

const plain = diskWith(await loadLibc());
let directory: string;
let target: string;
let source: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "keelson-windows-"));
  writeFileSync(target = join(directory, "db"), "old");
  writeFileSync(source = join(directory, "next"), "new");
});
afterEach(() => rmSync(directory, { recursive: true }));

/** `before` is awaited before each change of a name, with the number of earlier ones. */
function stubbornDisk(before: (count: number) => unknown = () => {}): Disk {
  let count = 0;
  return windowsDisk({
    ...forwardedDisk(plain),
    async rename(from, to) {
      if (existsSync(to)) throw new DiskError("EPERM", "rename", from);
      await before(count++);
      await plain.rename(from, to);
    },
    async remove(path) {
      await before(count++);
      await plain.remove(path);
    },
  });
}

function replaceAndCrashAfter(changeCount: number): Promise<void> {
  const disk = stubbornDisk((count) => count >= changeCount && Promise.reject(new Error("crashed")));
  return disk.rename(source, target).catch(() => {});
}

test.each([[0, "old"], [1, "old"], [2, "new"], [3, "new"], [4, "new"]])(
  "a crash after %d steps of a replacement leaves the %s file",
  async (count, content) => {
    await replaceAndCrashAfter(count);
    await (await stubbornDisk().open(target, { write: true, create: true })).close();
    expect(readFileSync(target, "utf8")).toBe(content);
    const names = content === "old" ? ["db", "next"] : ["db"];
    expect([await stubbornDisk().list(directory), readdirSync(directory).sort()]).toEqual([names, names]);
  },
);

test.each([1, 2])("a file that is removed after a crash at step %d does not return", async (count) => {
  await replaceAndCrashAfter(count);
  await stubbornDisk().remove(target);
  expect(await stubbornDisk().stat(target)).toBeUndefined();
});

test("a second member that opens the file while it has no name gets the new one, locked", async () => {
  const next = await plain.open(source, { write: true });
  const isWaiting = Promise.withResolvers<void>();
  await next.tryLock();
  let openCount = 0;
  let opening: ReturnType<Disk["open"]> | undefined;
  const other = windowsDisk({
    ...forwardedDisk(plain),
    open: (path, options) => plain.open(path, options).finally(() => ++openCount === 3 && isWaiting.resolve()),
  });
  await stubbornDisk(async (count) => {
    if (count !== 1) return;
    opening = other.open(target, { write: true, create: true });
    await isWaiting.promise;
  }).rename(source, target);
  const second = await opening!;
  expect([await second.tryLock(), readFileSync(target, "utf8")]).toEqual([false, "new"]);
  await Promise.all([next.close(), second.close()]);
});

test("a directory replaces only an empty one", async () => {
  const [full, empty, other] = ["full", "empty", "other"].map((name) => join(directory, name));
  for (const path of [join(full, "inner"), empty, other]) mkdirSync(path, { recursive: true });
  await expect(stubbornDisk().rename(other, full)).rejects.toThrow("EPERM");
  await expect(stubbornDisk().rename(source, empty)).rejects.toThrow("EPERM");
  await stubbornDisk().rename(full, empty);
  expect(readdirSync(empty)).toEqual(["inner"]);
});

test("a replacement and a removal wait while another program holds the file", async () => {
  const disk = stubbornDisk((count) => count % 3 < 2 && Promise.reject(new DiskError("EBUSY", "rename", target)));
  await disk.rename(source, target);
  expect(readFileSync(target, "utf8")).toBe("new");
  await disk.remove(target);
  expect(await disk.list(directory)).toEqual([]);
});

test("a directory is renamed once another program has closed the files in it", async () => {
  const [from, to] = ["wal.tmp", "wal"].map((name) => join(directory, name));
  mkdirSync(from);
  await stubbornDisk((count) => count < 3 && Promise.reject(new DiskError("EPERM", "rename", from))).rename(from, to);
  expect([existsSync(from), existsSync(to)]).toEqual([false, true]);
});

test("the wait for a file that stays held ends with the error", async () => {
  const rename = () => Promise.reject(new DiskError("EBUSY", "rename", source));
  await expect(windowsDisk({ ...forwardedDisk(plain), rename }, 30).rename(source, target)).rejects.toThrow("EBUSY");
});

test("the advice for a file that stays held is about the other program, not about free space", () => {
  expect(writeAdvice(new DiskError("EBUSY", "rename", target))).toStartWith("another program");
  expect(writeAdvice(new DiskError("ENOSPC", "write", target))).toStartWith("free space");
});

/** Runs `action` after the first attempt to lock a file. */
function afterFirstLock(action: () => Promise<unknown>): Disk {
  let done: Promise<unknown> | undefined;
  return {
    ...forwardedDisk(plain),
    async open(path, options) {
      const file = await plain.open(path, options);
      return { ...forwardedFile(file), tryLock: () => file.tryLock().finally(() => done ??= action()) };
    },
  };
}

test("a start waits for a lock that outlives its process", async () => {
  const killed = await Database.open(plain, directory);
  const started = await Database.open(windowsDisk(afterFirstLock(() => killed.close())), directory);
  await expect(Database.open(plain, directory)).rejects.toThrow("in use by another process");
  await started.close();
});

test("a start is refused after the wait, also if the running member has replaced its database meanwhile", async () => {
  const [old, next] = await Promise.all([target, source].map((path) => plain.open(path, { write: true })));
  await Promise.all([old.tryLock(), next.tryLock()]);
  const disk = windowsDisk(afterFirstLock(() => plain.rename(source, target).then(() => old.close())), 0, 50);
  await expect(Database.open(disk, directory)).rejects.toThrow("in use by another process");
  await next.close();
});
