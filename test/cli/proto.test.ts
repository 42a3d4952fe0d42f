import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runTool, type ToolRun } from "./tool.ts";

let directory: string;
beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), "keelson-proto-"))));
afterEach(() => rmSync(directory, { recursive: true }));

const proto = (...args: string[]): Promise<ToolRun> => runTool(["proto", ...args], { program: "keelson" });
const read = (...path: string[]): string => readFileSync(join(...path), "utf8");
const LOCK = "v3lockpb/lock.proto";

test("it writes the API's files as they are in proto/, and can be run again", async () => {
  const target = join(directory, "new/api");
  const { code, out } = await proto(target);
  const names = globSync("**/*.proto", { cwd: target });
  expect([code, out]).toEqual([0, `Wrote ${names.length} .proto files to ${target}\n`]);
  expect(names).toContain("keelson/v1/inspect.proto");
  expect(names.join()).not.toMatch(/raft|grpc/);
  for (const name of names) expect(read(target, name)).toBe(read("proto", name));
  expect((await proto(target)).out).toEndWith(`; ${names.length} already up to date\n`);
});

test("a file with other contents stops it before it writes, unless forced", async () => {
  mkdirSync(join(directory, "v3lockpb"));
  writeFileSync(join(directory, LOCK), "mine");
  const { code, error } = await proto(directory);
  expect(code).toBe(1);
  expect(error).toMatch(/--force.*lock\.proto/s);
  expect([readdirSync(directory), read(directory, LOCK)]).toEqual([["v3lockpb"], "mine"]);
  expect((await proto(directory, "--force")).code).toBe(0);
  expect(read(directory, LOCK)).toBe(read("proto", LOCK));
});

test("--force replaces a link, and not the file behind it", async () => {
  mkdirSync(join(directory, "v3lockpb"));
  writeFileSync(join(directory, "other"), "mine");
  symlinkSync("../other", join(directory, LOCK));
  await proto(directory, "--force");
  expect([read(directory, LOCK), read(directory, "other")]).toEqual([read("proto", LOCK), "mine"]);
});

test("a path of the wrong kind is named, and nothing is written", async () => {
  const folder = join(directory, "v3lockpb");
  writeFileSync(folder, "");
  for (const target of [directory, folder]) {
    expect((await proto(target, "--force")).error).toContain(`${folder} is not a directory`);
  }
  rmSync(folder);
  mkdirSync(join(directory, LOCK), { recursive: true });
  expect((await proto(directory, "--force")).error).toContain(`${LOCK} is a directory`);
  expect(readdirSync(directory)).toEqual(["v3lockpb"]);
});

test("it needs exactly one directory", async () => {
  for (const args of [[], [""], [directory, directory]]) expect((await proto(...args)).code).not.toBe(0);
});
