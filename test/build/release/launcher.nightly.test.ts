/** `npx @keelson/server`, on Node, with a script in the place of the executable. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeLauncher } from "../../../src/build/release/npm.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-launcher-"));
const launcher = join(directory, "launcher.js");
const platform = join(directory, `node_modules/@keelson/server-linux-${process.arch}`);

beforeAll(async () => {
  writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
  await writeLauncher(launcher);
});
afterAll(() => rmSync(directory, { recursive: true }));

function start(...args: string[]) {
  return Bun.spawn(["node", launcher, ...args], { stdout: "pipe", stderr: "pipe" });
}

test("where npm has left out the executable, the launcher says so", async () => {
  const child = start();
  expect(await new Response(child.stderr).text()).toContain("there is no package @keelson/server-linux-");
  expect(await child.exited).toBe(1);
});

test("the executable gets arguments and signals, and its exit code is the launcher's", async () => {
  mkdirSync(platform, { recursive: true });
  writeFileSync(join(platform, "package.json"), "{}");
  const script = '#!/bin/sh\ntrap "exit 7" TERM\necho "$@"\nwhile :; do sleep 0.05; done\n';
  writeFileSync(join(platform, "keelson"), script, { mode: 0o755 });
  const child = start("put", "a b", "c");
  const reader = child.stdout.getReader();
  expect(new TextDecoder().decode((await reader.read()).value)).toBe("put a b c\n");
  child.kill("SIGTERM");
  expect(await child.exited).toBe(7);
});
