import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtemp, rm, stat } from "node:fs/promises";
import { existsSync, readFileSync, statfsSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { diskError, spaceOf, systemDisk } from "../../../src/io/system/mod.ts";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

let root = "";

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), "keelson-disk-"));
});

afterAll(() => rm(root, { recursive: true }));

const EXPECTED = `directory {"size":4096,"isDirectory":true,"mode":448}
missing undefined
allocated 100000
read 100 1 1 1 1 1 1 1 1 0 0 7 7
read at the end 10 0
read later 99 0 1 0 0 7 7
read uncached 1000 1 1
read uncached 1000 0 7
read uncached 378 7 7
read cached true
read cached at the end undefined
locks true false
renamed {"size":70014,"isDirectory":false,"mode":384} undefined
reads during close 100 undefined
lock after close true
EBADF | use ROOT/a/b/file: file is closed
ENOENT | open ROOT/nothing: no such file or directory
EEXIST | open ROOT/a/b/file.renamed: file already exists
ENOENT | list ROOT/nothing: no such file or directory
ENOTDIR | make directory ROOT/a/b/file.renamed/below: not a directory
exchanged 0 4
ENOENT | exchange ROOT/a and ROOT/nothing: no such file or directory
list ax b bx cx
left 0
`;

const repository = Bun.fileURLToPath(new URL("../../..", import.meta.url));

test.each([
  ["Bun", [process.execPath]],
  ["Deno", [join(repository, "node_modules/.bin/deno"), "run", "-A", "--no-lock"]],
])("every operation does on %s what the interface says", (_name, command) => {
  const directory = join(root, _name);
  const script = Bun.fileURLToPath(new URL("exercise.ts", import.meta.url));
  const { stdout, stderr } = Bun.spawnSync([...command, script, directory], { cwd: repository });
  expect(stdout.toString().replace(/"size":\d+(,"isDirectory":true)/, '"size":4096$1') + errorsOf(stderr)).toBe(
    EXPECTED,
  );
});

function errorsOf(stderr: Uint8Array): string {
  return stderr.toString().split("\n").filter((line) => line.includes("rror")).join("\n");
}

test("allocated space is really there", async () => {
  const path = join(root, "allocated");
  const file = await systemDisk.open(path, { write: true, create: true });
  await file.allocate(1_000_000);
  await file.close();
  const { blocks, mode } = await stat(path);
  expect(blocks * 512).toBeGreaterThanOrEqual(1_000_000);
  expect(mode & 0o777).toBe(0o600);
});

test("a lock holds out another process", async () => {
  const path = join(root, "locked");
  const file = await systemDisk.open(path, { write: true, create: true });
  expect(await file.tryLock()).toBe(true);
  const other = `
    const { systemDisk } = await import(${
    JSON.stringify(new URL("../../../src/io/system/mod.ts", import.meta.url).href)
  });
    const file = await systemDisk.open(${JSON.stringify(path)}, { write: true });
    console.log(await file.tryLock());
  `;
  const tryOther = () => Bun.spawnSync([process.execPath, "-e", other]).stdout.toString().trim();
  expect(tryOther()).toBe("false");
  await file.close();
  expect(tryOther()).toBe("true");
});

testWith([LINUX], "a write to a full device fails with the system's code", async () => {
  const full = await systemDisk.open("/dev/full", { write: true });
  const error = await full.write(new Uint8Array(1), 0).catch((error) => error);
  await full.close();
  expect(error).toMatchObject({ code: "ENOSPC", message: "write /dev/full: no space left on device" });
});

testWith([LINUX], "an error for which the runtime has no text, or no code, still names its cause", () => {
  const failure = (message: string, code?: string) =>
    diskError(Object.assign(new Error(message), { code }), "write", "f");
  const quota = { code: "EDQUOT", message: "write f: disk quota exceeded" };
  expect(failure("EDQUOT: unknown error, write", "EDQUOT")).toMatchObject(quota);
  expect(failure(`Disk quota exceeded (os error ${constants.errno.EDQUOT})`)).toMatchObject(quota);
  expect(failure("ESTALE: unknown error, write", "ESTALE").message).toBe("write f: ESTALE");
  expect(failure("Odd failure (os error 9999)")).toMatchObject({ code: "EIO", message: "write f: odd failure" });
});

testWith([LINUX], "space is counted in fragments, not in the preferred size of a write", () => {
  expect(statfsSync(root).frsize).toBeGreaterThan(0);
  const virtiofs = { ...statfsSync(root), type: 0x65735546, blocks: 1000, bavail: 10, bsize: 1 << 20, frsize: 4096 };
  expect(spaceOf(virtiofs)).toEqual({ freeSize: 40_960, totalSize: 4_096_000 });
  expect(spaceOf({ ...virtiofs, frsize: 0, bsize: 512 })).toEqual({ freeSize: 5120, totalSize: 512_000 });
  expect(spaceOf({ ...virtiofs, blocks: 0 })).toEqual({ freeSize: Infinity, totalSize: 0 });
});

testWith([LINUX], "the blocks that ext4 reserves for root are free for root alone", () => {
  const ext4 = { ...statfsSync(root), type: 0xef53, blocks: 1e6, bavail: 10, bfree: 50_010, frsize: 4096 };
  expect(spaceOf(ext4, false).freeSize).toBe(40_960);
  // The root of a user namespace counts as another user. ext4 keeps 4,096 blocks even from root.
  const users = existsSync("/proc/self/uid_map") ? readFileSync("/proc/self/uid_map", "utf8") : "0 0 1";
  const isHostRoot = process.geteuid!() === 0 && /^\s*0\s+0\s/m.test(users);
  expect(spaceOf(ext4).freeSize).toBe(isHostRoot ? (50_010 - 4096) * 4096 : 40_960);
});
