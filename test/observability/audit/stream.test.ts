/** Pipes that are read slowly or never, and devices that accept nothing. */
import { afterAll, expect, test } from "bun:test";
import { closeSync, constants, mkdtempSync, openSync, readFileSync, readSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { openAuditTrail } from "../../../src/observability/audit/mod.ts";
import { StreamOutput } from "../../../src/observability/audit/stream.ts";
import { parseRotation } from "../../../src/observability/log/mod.ts";
import { systemClock } from "../../../src/io/system/mod.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-audit-"));
afterAll(() => rmSync(directory, { recursive: true }));

const settings = (target: string) => ({ target, isStrict: false, rotation: parseRotation("{}") });

test("a pipe gets every line in order, however slowly it is read, and nothing else waits", async () => {
  const path = join(directory, "pipe");
  expect(Bun.spawnSync(["mkfifo", path]).exitCode).toBe(0);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const output = StreamOutput.open(path, systemClock);
  const lines = utf8("0123456789\n".repeat(50_000));
  const written = output.append(lines);
  let received = 0;
  let turns = 0;
  const buffer = Buffer.alloc(100_000);
  while (received < lines.length) {
    await new Promise((resolve) => setTimeout(resolve, 1));
    turns++;
    try {
      const count = readSync(reader, buffer);
      expect(buffer.subarray(0, count).equals(lines.subarray(received, received + count))).toBe(true);
      received += count;
    } catch (error) {
      expect((error as NodeJS.ErrnoException).code).toBe("EAGAIN");
    }
  }
  await written;
  expect(turns).toBeGreaterThan(5);
  await output.close();
  closeSync(reader);
});

test("a pipe that has no reader, and a directory, are refused by name", async () => {
  const path = join(directory, "unread");
  Bun.spawnSync(["mkfifo", path]);
  const log = new RecordingLog();
  for (const target of [path, directory]) {
    await expect(openAuditTrail(settings(target), systemClock, log)).rejects.toThrow(
      `cannot open the audit log ${target}`,
    );
  }
});

testWith([LINUX], "a device that is full fails, and says so", async () => {
  const log = new RecordingLog();
  const trail = await openAuditTrail(settings("/dev/full"), systemClock, log);
  trail.write('"a":1');
  await trail.stop(200);
  expect(log.with("cannot write the audit log")).toHaveLength(1);
  expect(trail.isFailing).toBe(true);
});

test("a new file is made, with its directory", async () => {
  const path = join(directory, "new", "audit.log");
  const trail = await openAuditTrail(settings(path), systemClock, new RecordingLog());
  trail.write('"a":1');
  await trail.stop(1000);
  expect(readFileSync(path, "utf8")).toMatch(/^\{"ts":"[^"]+","a":1\}\n$/);
});
