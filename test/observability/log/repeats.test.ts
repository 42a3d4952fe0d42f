import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openLog } from "../../../src/observability/log/mod.ts";
import { Repeats } from "../../../src/base/repeats.ts";
import { REPEATS_BURST, REPEATS_INTERVAL_MS } from "../../../src/observability/log/logger.ts";

test("after a burst a message is written once per interval, with the number of lines that were suppressed", () => {
  const repeats = new Repeats(REPEATS_INTERVAL_MS, REPEATS_BURST);
  const admitted = Array.from({ length: 1000 }, () => repeats.admit("m", 0)).filter((count) => count !== undefined);
  expect(admitted).toEqual(Array(REPEATS_BURST).fill(0));
  expect(repeats.admit("other", 0)).toBe(0);
  expect(repeats.admit("m", REPEATS_INTERVAL_MS)).toBe(1000 - REPEATS_BURST);
  expect(repeats.admit("m", REPEATS_INTERVAL_MS)).toBeUndefined();
});

test("the server log limits repeated warnings", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-repeats-"));
  const path = join(directory, "log");
  const log = openLog({ level: "info", format: "json", outputs: [path] });
  for (let i = 0; i < 3 * REPEATS_BURST; i++) log.warn("again");
  await log.close();
  const lineCount = readFileSync(path, "utf8").trimEnd().split("\n").length;
  rmSync(directory, { recursive: true });
  expect(lineCount).toBeWithin(REPEATS_BURST, 2 * REPEATS_BURST);
});
