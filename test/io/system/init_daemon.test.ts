import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { notifyInitDaemon } from "../../../src/io/system/mod.ts";
import { received } from "./datagrams.ts";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

testWith([LINUX], "a socket gets what it is told, whether it is a file or an abstract name", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-notify-"));
  try {
    for (const socket of [join(directory, "socket"), `@keelson-${process.pid}`]) {
      expect(await received(socket, () => notifyInitDaemon(socket, "READY=1"))).toBe("READY=1");
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("where nobody asks there is nothing to tell", async () => {
  await notifyInitDaemon("", "READY=1");
});

testWith([LINUX], "a socket that is not there, or cannot be, is told with the system's number", async () => {
  await expect(notifyInitDaemon("/nowhere/socket", "READY=1")).rejects.toThrow(
    "cannot write to /nowhere/socket: errno 2",
  );
  await expect(notifyInitDaemon("@keelson-nobody-listens", "READY=1")).rejects.toThrow("errno 111");
  await expect(notifyInitDaemon(`/${"x".repeat(120)}`, "READY=1")).rejects.toThrow("errno 22");
});
