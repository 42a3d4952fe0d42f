import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { WatchedFiles } from "../../../src/io/watched/mod.ts";
import { executeOrThrow } from "../../processes/execute.ts";

let directory: string;
let path: string;
let told: string[];
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "keelson-files-"));
  path = join(directory, "file");
  told = [];
  writeFileSync(path, "old");
});
afterEach(() => rmSync(directory, { recursive: true }));

const onBroken = (_paths: readonly string[], { message }: Error) => void told.push(message);
const textOf = ([file]: readonly Uint8Array[]) => new TextDecoder().decode(file);

test("a path that the system cannot follow leaves the old contents in force", () => {
  const files = new WatchedFiles([path], textOf, onBroken);
  rmSync(path);
  symlinkSync(path, path);
  for (let i = 0; i < 3; i++) expect(files.current).toBe("old");
  expect(told).toEqual([expect.stringContaining("ELOOP")]);
  rmSync(path);
  writeFileSync(path, "new");
  expect(files.current).toBe("new");
});

test("a changed file that could not be read for a moment is read again, though it has not changed since", () => {
  let isOutOfDescriptors = false;
  const files = new WatchedFiles([path], (contents) => {
    if (isOutOfDescriptors) throw Object.assign(new Error("EMFILE: too many open files"), { errno: -24 });
    return textOf(contents);
  }, onBroken);
  writeFileSync(path, "newer");
  isOutOfDescriptors = true;
  for (let i = 0; i < 3; i++) expect(files.current).toBe("old");
  expect(told).toEqual(["EMFILE: too many open files"]);
  isOutOfDescriptors = false;
  expect(files.current).toBe("newer");
});

test("a changed file that makes no sense is read once", () => {
  let count = 0;
  const files = new WatchedFiles([path], (contents) => {
    count++;
    if (textOf(contents) === "garbage") throw new Error("garbage");
    return textOf(contents);
  }, onBroken);
  writeFileSync(path, "garbage");
  for (let i = 0; i < 3; i++) expect(files.current).toBe("old");
  expect(count).toBe(2);
  expect(told).toEqual(["garbage"]);
});

test("a pipe is read only once", async () => {
  rmSync(path);
  await executeOrThrow("mkfifo", [path]);
  const writer = Bun.spawn(["sh", "-c", 'printf once > "$0"', path]);
  const files = new WatchedFiles([path], textOf, onBroken);
  await writer.exited;
  utimesSync(path, 1, 1);
  expect([files.current, files.isBroken, told]).toEqual(["once", false, []]);
});

test("a key from a pipe stays in use when its certificate is renewed", async () => {
  const pipe = join(directory, "pipe");
  await executeOrThrow("mkfifo", [pipe]);
  // The writer serves a second read too, so that one would show as a wrong key instead of blocking the test.
  const writer = Bun.spawn(["sh", "-c", 'printf key > "$0"; sleep 0.2; printf again > "$0"', pipe]);
  try {
    const read = (files: readonly Uint8Array[]) => files.map((file) => textOf([file])).join(" ");
    const files = new WatchedFiles([path, pipe], read, onBroken);
    expect(files.current).toBe("old key");
    writeFileSync(path, "renewed");
    expect([files.current, told]).toEqual(["renewed key", []]);
  } finally {
    writer.kill();
  }
});

test("every reload is announced once, and a failed one is not", () => {
  const files = new WatchedFiles([path], textOf, onBroken);
  const announced: string[] = [];
  files.onReloaded = () => void announced.push(files.current);
  writeFileSync(path, "newer");
  expect([files.current, files.current]).toEqual(["newer", "newer"]);
  rmSync(path);
  expect([files.current, announced]).toEqual(["newer", ["newer"]]);
});

/** Opens the same files as a thread does that starts now. */
function openAfter({ paths, contents }: WatchedFiles<string>) {
  return new WatchedFiles(paths, textOf, onBroken, { contents: structuredClone(contents) });
}

test("another thread's contents replace older ones only, although the file has broken since", () => {
  const one = new WatchedFiles([path], textOf, onBroken);
  const other = openAfter(one);
  const old = one.contents;
  writeFileSync(path, "newer");
  expect(one.current).toBe("newer");
  rmSync(path);
  expect(other.current).toBe("old");
  other.adopt(one.contents);
  other.adopt(old);
  expect([other.current, other.isBroken]).toEqual(["newer", true]);
});

test.each([
  ["missing", () => {}],
  ["a directory", () => mkdirSync(path)],
  ["a link to itself", () => symlinkSync(path, path)],
])("a thread that starts while a file is %s has the last valid contents, and later ones", (_, spoil) => {
  const first = new WatchedFiles([path], textOf, onBroken);
  rmSync(path);
  spoil();
  const files = openAfter(first);
  expect([files.current, files.isBroken]).toEqual(["old", true]);
  rmSync(path, { recursive: true, force: true });
  writeFileSync(path, "newer");
  expect([files.current, files.isBroken]).toEqual(["newer", false]);
});

test("a thread that starts after a pipe was removed still reloads the file beside it", () => {
  const pipe = join(directory, "pipe");
  symlinkSync("/dev/null", pipe);
  const first = new WatchedFiles([path, pipe], textOf, onBroken);
  rmSync(pipe);
  const files = openAfter(first);
  writeFileSync(path, "newer");
  expect([files.current, told]).toEqual(["newer", []]);
});

test("a regular file that replaces a device is read", () => {
  const files = new WatchedFiles([path], textOf, onBroken);
  rmSync(path);
  symlinkSync("/dev/null", path);
  expect(files.current).toBe("");
  rmSync(path);
  writeFileSync(path, "newer");
  expect(files.current).toBe("newer");
});
