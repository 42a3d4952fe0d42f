/** No command line that asks for work ends with 0 without it. */

import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { findTool } from "../../src/cli/tools.ts";
import type { Command } from "../../src/terminal/command_line/mod.ts";
import { runTool } from "./tool.ts";
import recorded from "./utl/recorded.json";

/** The paths of the commands that have no work of their own. */
function groupsOf(command: Command, path: readonly string[] = []): (readonly string[])[] {
  const below = (command.subcommands ?? []).flatMap((next) => groupsOf(next, [...path, next.name]));
  if (command.run !== undefined) return below;
  expect(command.subcommands?.length).toBeGreaterThan(0);
  return [path, ...below];
}

for (const program of ["etcdctl", "etcdutl", "keelson"] as const) {
  test(`every group of ${program} refuses a command that it does not have`, async () => {
    for (const path of groupsOf(findTool(program, ["help"])!)) {
      const lines = [[...path, "bogus"], ["help", ...path, "bogus"]];
      if (path.length > 0 || program !== "keelson") lines.push([...path, "--", "bogus"], [...path, ""]);
      for (const args of lines) {
        expect({ args, ...await runTool(args, { program }) })
          .toMatchObject({ args, code: 1, out: "", error: expect.stringContaining("unknown command") });
      }
    }
  });
}

test("an abbreviation of config says how to call it", async () => {
  expect(await runTool(["confi"], { program: "keelson" }))
    .toMatchObject({ code: 128, error: expect.stringContaining('"keelson config"') });
});

test("etcdctl checks and restores a snapshot, with the flags where 3.5 took them", async () => {
  const root = mkdtempSync(join(tmpdir(), "ctl-"));
  const file = join(root, "saved.db");
  const target = join(root, "restored");
  const etcdctl = (...args: string[]) => runTool(args, { program: "etcdctl", environment: { ETCDCTL_API: "3" } });
  try {
    writeFileSync(file, gunzipSync(Buffer.from(recorded.snapshot, "base64")));
    expect(await etcdctl("--write-out=table", "snapshot", "status", file))
      .toEqual(await runTool(["snapshot", "status", file, "-w", "table"]));
    expect((await etcdctl("--endpoints", "127.0.0.1:1", "--data-dir", target, "snapshot", "restore", file)).code).toBe(
      0,
    );
    expect(existsSync(join(target, "member/snap/db"))).toBe(true);
    writeFileSync(file, "damaged");
    expect((await etcdctl("snapshot", "status", file)).code).toBe(1);
  } finally {
    rmSync(root, { recursive: true });
  }
});
