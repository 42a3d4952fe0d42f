import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemDisk } from "../../../src/io/system/mod.ts";
import { IncarnationFile } from "../../../src/member/mod.ts";
import { runTool } from "../tool.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-resolve-"));
mkdirSync(join(directory, "member"));
afterAll(() => rmSync(directory, { recursive: true }));

function resolve(...flags: string[]) {
  return runTool(["resolve", ...flags], { program: "keelson" });
}

test.each([
  ["either --discard or --keep", ["--data-dir", directory]],
  ["either --discard or --keep", ["--data-dir", directory, "--keep", "--discard"]],
  ["is not held", ["--data-dir", directory, "--discard"]],
  ["there is no member in", ["--data-dir", join(directory, "other"), "--discard"]],
  ["data-dir", ["--discard"]],
])("it is refused with: %s", async (message, flags) => {
  const { code, error } = await resolve(...flags);
  expect([code > 0, error]).toEqual([true, expect.stringContaining(message)]);
});

test.each([["keep", "discard"], ["discard", "keep"]] as const)(
  "--%s is replaced by --%s, which applies once",
  async (first, last) => {
    const file = await IncarnationFile.open(systemDisk, directory, "c1");
    await file.update(() => ({ supersededBy: `held before --${first}` }));
    for (const flag of [first, last]) expect((await resolve("--data-dir", directory, `--${flag}`)).code).toBe(0);
    expect([await file.takeResolution(), await file.takeResolution()]).toEqual([last, undefined]);
  },
);
