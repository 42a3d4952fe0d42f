import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { openLog } from "../../src/observability/log/mod.ts";
import { runUntilEnd } from "../../src/server/signals.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-fatal-"));
afterAll(() => rmSync(directory, { recursive: true }));

test("a failure is the last line of a log file, and repeats no line of a background write", async () => {
  const path = join(directory, "server.log");
  const log = openLog({ level: "info", format: "json", outputs: [path] });
  log.info("earlier");
  // The background write begins at the end of this iteration of the event loop.
  await setImmediate();
  const server = { failure: Promise.resolve(new Error("no disk")), stop: () => Promise.resolve() };
  expect(await runUntilEnd(server, log, new Promise(() => {}))).toBe(1);
  await log.close();
  const lines = readFileSync(path, "utf8").trimEnd().split("\n");
  expect(lines.map((line) => JSON.parse(line).msg)).toEqual(["earlier", "the server cannot continue"]);
});
